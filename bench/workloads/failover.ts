import { setTimeout as sleep } from 'node:timers/promises'
import { rejectUnknownOptions } from '../../src/base/unknown-options.js'
import { Ensemble } from '../harness/ensemble.js'
import { type Spread, spreadOf } from '../harness/figures.js'
import { freeGroup } from '../harness/ports.js'

export interface FailoverOptions {
  /** Size of the group before a member fails or joins. Default 4. */
  readonly members?: number
  /** Default 10. */
  readonly repetitions?: number
  /** Called after each measurement. */
  readonly onRun?: (event: Failover['event'], viewMs: number) => void
}

/** Effects of one kind of event on a group with steady traffic. */
export interface Failover {
  readonly event:
    | 'kill -9 of a member'
    | 'kill -9 of the coordinator'
    | 'SIGSTOP of a member'
    | 'one joins'
    | 'ten join at once'
  /** Time from the event until the last member has the new view. */
  readonly viewMs: Spread
  /** Time until all members have a view in which the new members are voters. */
  readonly votersMs?: Spread
  /** Longest time between two deliveries at any member. */
  readonly gapMs: Spread
  /** Number of views that the event caused. */
  readonly views: Spread
  readonly runs: readonly Run[]
}

interface Run {
  readonly viewMs: number
  readonly votersMs?: number
  readonly gapMs: number
  readonly views: number
}

export interface FailoverResult {
  readonly members: number
  readonly repetitions: number
  /** Longest time between two deliveries without any event: the pauses that the machine itself causes. */
  readonly quietGapMs: Spread
  readonly failovers: readonly Failover[]
  /** Number of exclusions of members that were alive. */
  readonly falseExclusions: number
}

const QUIET_MS = 500
/** How long gaps are measured after a new view, until traffic flows again. */
const AFTER_MS = 150
const CROWD = 10

/** Failover and joins. Each repetition starts a new group and goes through all kinds of events. */
export async function runW4(options: FailoverOptions = {}): Promise<FailoverResult> {
  rejectUnknownOptions('runW4', options, new Set(['members', 'repetitions', 'onRun']))
  const { members = 4, repetitions = 10, onRun } = options
  const runs = new Map<Failover['event'], Run[]>()
  const quiet: number[] = []
  let falseExclusions = 0
  for (let i = 0; i < repetitions; i++) {
    const ensemble = new Ensemble({ ...freeGroup(), interface: '127.0.0.1' })
    const note = (event: Failover['event'], run: Run) => {
      runs.set(event, [...(runs.get(event) ?? []), run])
      onRun?.(event, run.viewMs)
    }
    try {
      quiet.push(await assemble(ensemble, members))
      note('kill -9 of a member', await fail(ensemble, juniorOf(ensemble), 'SIGKILL'))
      note('one joins', await join(ensemble, 1))
      note('kill -9 of the coordinator', await fail(ensemble, ensemble.seniority[0], 'SIGKILL'))
      await join(ensemble, 1)
      note('SIGSTOP of a member', await fail(ensemble, juniorOf(ensemble), 'SIGSTOP'))
      await join(ensemble, 1)
      note('ten join at once', await join(ensemble, CROWD))
      falseExclusions += ensemble.exclusions
    } finally {
      await ensemble.stop()
    }
  }
  const failovers = [...runs].map(([event, all]) => summarize(event, all))
  return { members, repetitions, quietGapMs: spreadOf(quiet), failovers, falseExclusions }
}

/** The time from the crash of the coordinator until all others have the new view. */
export async function failoverMs(members: number): Promise<number> {
  const ensemble = new Ensemble({ ...freeGroup(), interface: '127.0.0.1' })
  try {
    await assemble(ensemble, members)
    return (await fail(ensemble, ensemble.seniority[0], 'SIGKILL')).viewMs
  } finally {
    await ensemble.stop()
  }
}

/** Starts a group whose members all send. Returns the longest gap without any event. */
async function assemble(ensemble: Ensemble, members: number): Promise<number> {
  const names = await ensemble.start(members, members)
  ensemble.join(names)
  await ensemble.lastIn(names, names, true, 0)
  await sleep(QUIET_MS)
  await ensemble.longestGapMs(names)
  await sleep(QUIET_MS)
  return ensemble.longestGapMs(names)
}

/** The youngest member. Its failure changes neither the coordinator nor the next in line. */
const juniorOf = (ensemble: Ensemble): string => ensemble.seniority.at(-1)!

async function fail(ensemble: Ensemble, name: string, signal: 'SIGKILL' | 'SIGSTOP'): Promise<Run> {
  const survivors = ensemble.names.filter(other => other !== name)
  const before = ensemble.viewsOf(survivors[0])
  await ensemble.longestGapMs(survivors)
  const startMs = ensemble.nowMs
  ensemble.signal(name, signal)
  const viewMs = (await ensemble.lastIn(survivors, survivors, true, startMs)) - startMs
  await sleep(AFTER_MS)
  const gapMs = await ensemble.longestGapMs(survivors)
  const views = ensemble.viewsOf(survivors[0]) - before
  await ensemble.drop(name)
  return { viewMs, gapMs, views }
}

async function join(ensemble: Ensemble, count: number): Promise<Run> {
  const old = ensemble.names
  const joiners = await ensemble.start(count, 1)
  const all = [...old, ...joiners]
  const before = ensemble.viewsOf(old[0])
  await ensemble.longestGapMs(old)
  const startMs = ensemble.nowMs
  ensemble.join(joiners)
  const viewMs = (await ensemble.lastIn(all, all, false, startMs)) - startMs
  const votersMs = (await ensemble.lastIn(all, all, true, startMs)) - startMs
  await sleep(AFTER_MS)
  const gapMs = await ensemble.longestGapMs(old)
  return { viewMs, votersMs, gapMs, views: ensemble.viewsOf(old[0]) - before }
}

function summarize(event: Failover['event'], runs: readonly Run[]): Failover {
  const voters = runs.map(({ votersMs }) => votersMs).filter(ms => ms !== undefined)
  return {
    event,
    viewMs: spreadOf(runs.map(({ viewMs }) => viewMs)),
    ...(voters.length > 0 ? { votersMs: spreadOf(voters) } : {}),
    gapMs: spreadOf(runs.map(({ gapMs }) => gapMs)),
    views: spreadOf(runs.map(({ views }) => views)),
    runs,
  }
}
