import type { Violation } from '../../../src/sim/checkers/index.js'
import type { Simulation } from '../../../src/sim/simulation.js'
import type { TraceLine } from '../../../src/sim/trace.js'
import { ambush } from '../../cluster/ambush.js'
import { SimCluster } from '../../cluster/cluster.js'
import { congest } from '../../congestion.js'
import type { LastFaults } from '../../last-faults.js'
import type { RunAccount } from '../../workload.js'
import { Actor } from './actor.js'
import type { Fault, LARGE_GROUP_FAULT_KINDS } from './faults.js'
import { type Figures, figuresOf } from './figures.js'
import { shrink, strikeRanks } from './large-group-faults.js'
import { SimOperator } from './operator.js'
import type { Schedule } from './schedule.js'

/** The result of one schedule. */
export interface Run {
  readonly seed: number
  /** A hash of the run. It is the same for the same seed, options and program. */
  readonly hash: string
  /** The guarantees that the run has broken. */
  readonly violations: readonly Violation[]
  /** Present if there are violations. */
  readonly lastFaults?: LastFaults
  readonly trace: readonly TraceLine[]
  readonly figures: Figures
}

/** How long after the end of the schedule a member may still be busy before the run counts as stuck. */
const GRACE_MS = 30_000
/** Time for the last messages of such a member to arrive. */
const DRAIN_MS = 5_000
/** How long a group may need after the last fault, the operator's wait included. A short schedule ends before that. */
const RECOVERY_MS = 12_000

/** The longest packet that a path with the fault 'small-packets' passes. */
const SMALL_BYTES = 1_300

/** Plays a schedule and checks its trace. */
export async function runSchedule(schedule: Schedule): Promise<Run> {
  const { lines: _, ...run } = await playSchedule(schedule)
  return run
}

/** Like `runSchedule`, and also gives the lines of the run. */
export async function playSchedule(schedule: Schedule): Promise<Run & RunAccount> {
  const options = { ...schedule, hasFurtherVoters: schedule.members.length > (schedule.servers ?? Infinity) }
  const cluster: SimCluster<Actor> = new SimCluster(schedule.seed, options, {
    group: 'simulated',
    hosts: schedule.members.map(({ name }) => name),
    run: process => actors.find(({ name }) => name === process.host)!.run(process),
  })
  const { sim } = cluster
  const actors = schedule.members.map(member => new Actor(cluster, member, schedule))
  const healedAtMs = Math.max(0, ...schedule.faults.map(fault => fault.untilMs))
  const operator = new SimOperator(cluster, actors, () => sim.nowMs >= healedAtMs)
  let sequencerKills = 0
  const onKill = (): void => {
    sequencerKills++
  }
  for (const { kind, atMs } of schedule.faults)
    if (kind === 'rolling-restart') sim.at(atMs, () => cluster.switchConfirm())
  for (const fault of schedule.faults) strike(sim, fault, actors, onKill)
  for (const { name, joinsAtMs } of schedule.members) sim.at(joinsAtMs, () => cluster.start([name]))
  const isDone = () => actors.every(({ doing, failure }) => doing === null || failure !== null)
  const check = () => [...sim.check(), ...operator.violations, ...disagreements(schedule, actors)]
  let failure = await sim
    .run(schedule.durationMs)
    .then(() => sim.runUntil(isDone, GRACE_MS))
    .then(() => (sim.nowMs > schedule.durationMs ? sim.run(DRAIN_MS) : undefined))
    .then(() => null, String)
  let violations = check()
  // The second check reads the whole trace again, so it can only clear what was late.
  if (violations.length > 0 && failure === null && sim.nowMs < healedAtMs + RECOVERY_MS) {
    failure = await sim.run(healedAtMs + RECOVERY_MS - sim.nowMs).then(() => null, String)
    if (failure === null) violations = check()
  }
  for (const { name, unfinished, failure: own } of actors)
    if (unfinished) violations.unshift({ checker: 'progress', process: name, what: `${unfinished}: ${own ?? failure}` })
  const figures = figuresOf(sim, actors)
  figures.reforms = operator.reforms
  figures.sequencerKills = sequencerKills
  return {
    seed: schedule.seed,
    hash: sim.hash,
    violations,
    trace: sim.trace,
    figures,
    ...cluster.account(violations, 'trace'),
  }
}

/** @param onKill  called when a sequencer is killed by an order ambush */
function strike(sim: Simulation, fault: Fault, actors: readonly Actor[], onKill: () => void): void {
  sim.at(fault.atMs, () => {
    const actor = 'member' in fault ? actors.find(({ name }) => name === fault.member) : undefined
    if (fault.kind === 'crash') actor!.crash({ ...fault, backAtMs: fault.untilMs })
    else if (fault.kind === 'ambush' || fault.kind === 'order-ambush') layAmbush(sim, fault, actors, onKill)
    else if (fault.kind === 'rolling-restart') restart(sim, fault, actors)
    else if ('place' in fault) strikeRanks(sim, fault, actors)
    else if (fault.kind === 'shrink') shrink(sim, fault, actors)
    else if (fault.kind === 'pause' || fault.kind === 'suspend' || fault.kind === 'move') {
      if (actor!.isRunning) disturb(sim, fault)
    } else if (fault.kind === 'all-send') sim.faults.strike('all members send at once')
    else sim.at(fault.untilMs, begin(sim, fault))
  })
}

function disturb(
  sim: Simulation,
  { kind, member, atMs, untilMs }: Fault & { kind: 'pause' | 'suspend' | 'move' },
): void {
  if (kind === 'move') sim.move(member)
  else if (kind === 'suspend') sim.suspend(member, untilMs - atMs)
  else sim.pause(member, untilMs - atMs)
}

/** Restarts one member after another, each as soon as the previous one has joined. */
function restart(sim: Simulation, fault: Fault & { kind: 'rolling-restart' }, actors: readonly Actor[]): void {
  const names = [...fault.members]
  const next = (): void => {
    const name = names.shift()
    if (name === undefined || sim.nowMs >= fault.untilMs) return
    const actor = actors.find(each => each.name === name)!
    if (!actor.stays || !actor.isRunning) return next()
    actor.restart(fault.awayMs, next)
  }
  next()
}

type Ambush = Fault & { kind: 'ambush' | 'order-ambush' }

const OF_SEQUENCER: ReadonlySet<string> = new Set(['total', 'order', 'ordered'])

function layAmbush(sim: Simulation, { step, untilMs }: Ambush, actors: readonly Actor[], onKill: () => void): void {
  const end = ambush(sim, step, name => {
    if (OF_SEQUENCER.has(step)) onKill()
    actors.find(actor => actor.name === name)?.crash({ backAtMs: untilMs, isSilent: false })
  })
  sim.at(untilMs, end)
}

function begin(
  sim: Simulation,
  fault: Exclude<
    Fault,
    | { kind: 'pause' | 'suspend' | 'move' | 'crash' | 'rolling-restart' | 'ambush' | 'order-ambush' }
    | { kind: (typeof LARGE_GROUP_FAULT_KINDS)[number] }
  >,
): () => void {
  if ('link' in fault) return congest(sim, fault)
  switch (fault.kind) {
    case 'loss':
    case 'duplicate':
    case 'reorder':
    case 'corrupt':
      return sim.impair({ [fault.kind]: fault.probability }, { to: fault.to })
    case 'delay':
      return sim.impair({ delayMs: fault.delayMs }, { to: fault.to })
    case 'cut':
      return sim.cut(fault.from, fault.to)
    case 'multicast-cut':
      return sim.cut(fault.from, fault.to, { multicastOnly: true })
    case 'partition':
    case 'reject':
      return sim[fault.kind](...fault.sides)
    case 'small-packets':
      return sim.impair({ bytesMax: SMALL_BYTES }, { from: fault.from, to: fault.to })
    case 'outsider':
      return sim.intrude()
  }
}

/** Checks that all members that stay are in one view at the end, even if their applications do not read views. */
function disagreements(schedule: Schedule, actors: readonly Actor[]): Violation[] {
  const staying = schedule.members.filter(member => member.leavesAtMs === Infinity).map(member => member.name)
  const violations: Violation[] = []
  const expected = [...staying].sort().join(' ')
  for (const process of staying) {
    const group = actors.find(({ name }) => name === process)?.group
    const members = group?.view.members.map(member => member.name)
    const found = members?.sort().join(' ') ?? 'nobody'
    if (found === expected) continue
    violations.push({ checker: 'agreement', process, what: `ended in a view of ${found} instead of ${expected}` })
  }
  return violations
}
