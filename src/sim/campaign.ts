import { checkers } from './checkers/index.js'
import { FIGURES, type Figures } from './figures.js'
import { type Run, runSchedule } from './run.js'
import { type ScheduleOptions, scheduleOf } from './schedule.js'
import { traceText } from './trace.js'
import { seedsFrom, type Workload } from './workload.js'

/** The results of many seeds. */
export interface Campaign {
  readonly runs: number
  /** The hash of each run, in the order of the seeds. */
  readonly hashes: readonly string[]
  /** Runs that broke a promise, without their traces: these would fill the memory, and a run can be replayed. */
  readonly failed: readonly Omit<Run, 'trace'>[]
  /** Summed over all runs. */
  readonly figures: Figures
}

/** Runs `count` schedules from the seeds `first`, `first` + 1, ...; `report` is called after each. */
export async function runCampaign(
  first: number,
  count: number,
  options: ScheduleOptions = {},
  report: (run: Run) => void = () => {},
): Promise<Campaign> {
  const failed: Omit<Run, 'trace'>[] = []
  const hashes: string[] = []
  const figures = Object.fromEntries(FIGURES.map(name => [name, 0])) as Figures
  for (const seed of seedsFrom(first, count)) {
    const run = await runSchedule(scheduleOf(seed, options))
    for (const name of FIGURES) figures[name] += run.figures[name]
    hashes.push(run.hash)
    const { trace: _, ...rest } = run
    if (run.violations.length > 0) failed.push(rest)
    report(run)
  }
  return { runs: count, hashes, failed, figures }
}

/** Members send messages of all kinds. The lines of a run are a trace that `parseTrace` reads. */
export function messageWorkload(options: ScheduleOptions = {}): Workload {
  return {
    guarantees: checkers.map(checker => checker.name),
    async run(seed) {
      const { hash, violations, figures, trace } = await runSchedule(scheduleOf(seed, options))
      const ordered = Object.fromEntries(FIGURES.map(name => [name, figures[name]]))
      return { seed, hash, violations, figures: ordered, lines: () => trace.map(line => traceText(line)) }
    },
  }
}

/** The command that plays one run again. */
export function replayOf(seed: number, options: ScheduleOptions = {}): string {
  const { members, seconds, messages, orders } = options
  const faults = typeof options.faults === 'object' ? options.faults.join(',') : options.faults
  const flags = { members, seconds, messages, faults, orders: orders?.join(','), 'voters-max': options.votersMax }
  const given = Object.entries(flags).filter(([, value]) => value !== undefined)
  return [
    `tutti sim --seed ${seed}`,
    ...given.map(([name, value]) => `--${name} ${value}`),
    ...(options.sealed ? ['--sealed'] : []),
    ...(options.congested === undefined ? [] : [options.congested ? '--congested' : '--no-congested']),
  ].join(' ')
}
