import { checkers } from '../../../src/sim/checkers/index.js'
import { FOUNDING_CHECKERS } from '../../cluster/founding-auditor.js'
import { runWorkload, type Verdict, type Workload } from '../../workload.js'
import { FIGURES, type Figures } from './figures.js'
import { playSchedule, type Run } from './run.js'
import { checkScheduleOptions, type ScheduleOptions, scheduleOf } from './schedule.js'

/** The results of many seeds. */
export interface Campaign {
  readonly runs: number
  /** The hash of each run, in the order of the seeds. */
  readonly hashes: readonly string[]
  /** The runs that broke a guarantee. Their traces are left out to save memory; replay a run to get its trace. */
  readonly failed: readonly Omit<Run, 'trace'>[]
  /** The counters, summed over all runs. */
  readonly figures: Figures
}

/** Runs `count` schedules with consecutive seeds, starting at `first`, and calls `report` after each. */
export async function runCampaign(
  first: number,
  count: number,
  options: ScheduleOptions = {},
  report: (run: Run) => void = () => {},
): Promise<Campaign> {
  const failed: Omit<Run, 'trace'>[] = []
  const { hashes, figures } = await runWorkload(messageWorkload(options), first, count, ({ lines: _, ...run }) => {
    const { trace: __, ...rest } = run
    if (run.violations.length > 0) failed.push(rest)
    report(run)
  })
  const none = Object.fromEntries(FIGURES.map(name => [name, 0])) as Figures
  return { runs: count, hashes, failed, figures: { ...none, ...figures } }
}

/** A workload in which members send messages of all kinds. The lines of a run are a trace that `parseTrace` reads. */
export function messageWorkload(options: ScheduleOptions = {}): Workload<Run & Verdict> {
  checkScheduleOptions(options)
  return {
    guarantees: [...checkers.map(checker => checker.name), ...Object.keys(FOUNDING_CHECKERS)],
    run: async seed => playSchedule(scheduleOf(seed, options)),
  }
}

/** Returns the command that replays one run. For a run with `release`, add `--release` and its directory. */
export function replayOf(seed: number, options: ScheduleOptions = {}): string {
  const { members, seconds, messages, orders, votersMax, servers, confirm, logs, congested } = options
  const faults = typeof options.faults === 'object' ? options.faults.join(',') : options.faults
  const flags = {
    members,
    seconds,
    messages,
    faults,
    orders: orders?.join(','),
    'voters-max': votersMax,
    servers,
    confirm,
  }
  const given = Object.entries(flags).filter(([, value]) => value !== undefined)
  return [
    `tutti sim --seed ${seed}`,
    ...given.map(([name, value]) => `--${name} ${value}`),
    ...(options.sealed ? ['--sealed'] : []),
    ...(options.peers ? ['--peers'] : []),
    ...Object.entries({ logs, congested }).flatMap(([name, is]) =>
      is === undefined ? [] : `--${is ? '' : 'no-'}${name}`,
    ),
  ].join(' ')
}
