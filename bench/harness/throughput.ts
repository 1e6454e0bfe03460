import { setTimeout as sleep } from 'node:timers/promises'
import type { Stats } from 'tutti'
import { runCeiling } from '../ceiling/ceiling.js'
import { mediansOf, type ThroughputFigures } from './figures.js'
import { Forked } from './forked.js'
import { freeGroup } from './ports.js'
import type { RunSettings, Sample, Shape, Way } from './settings.js'

/** After this time at full rate, V8 has optimized the code of four members on two cores, and their rate is steady. */
export const PLATEAU_SECONDS = 10

/** The group and the periods of the published throughput table. */
export const PUBLISHED_SHAPE: Shape = { members: 4, senders: 4, bytes: 1_000, trains: true }
export const PUBLISHED_PERIODS = { warmUpSeconds: PLATEAU_SECONDS, seconds: 2 } satisfies Periods

export interface Periods {
  /** Duration of the measurement, after the warm-up. Default 5. */
  readonly seconds?: number
  /**
   * Duration of the warm-up. Default 3, because on two processors, four processes need this long to compile their code.
   */
  readonly warmUpSeconds?: number
}

export interface ThroughputOptions extends Periods {
  /** Number of rounds. The ceiling and each way of sending run once in each round. Default 3. */
  readonly repetitions?: number
  /** If false, each system call moves only one packet, also in the ceiling. Default true. */
  readonly trains?: boolean
  /** Called after each run. */
  readonly onRun?: (program: string, figures: ThroughputFigures) => void
}

/** Throughput with one delivery guarantee at one message size. */
export interface WorkloadResult extends Shape, Way {
  readonly workload: 'W1' | 'W2' | 'one to one'
  /** Medians of all runs. */
  readonly tutti: ThroughputFigures
  readonly ceiling: ThroughputFigures
  /** Messages per second relative to the ceiling. */
  readonly ratio: number
  /** CPU time for one delivery relative to the ceiling. */
  readonly cpuRatio: number
  /** Messages per second relative to plain FIFO order in the same rounds. */
  readonly ofFifo: number
  readonly runs: { readonly tutti: readonly ThroughputFigures[]; readonly ceiling: readonly ThroughputFigures[] }
  /** Counters of every member in the last run. */
  readonly stats: readonly Stats[]
}

/** Hosts of the members, where they do not use the loopback interface. */
export interface Hosts {
  readonly interface: string
  /** Program and arguments that start a command on host `i`. */
  launcher(i: number): readonly string[]
}

export const nameOf = ({ order, safe }: Way): string => `${order}${safe ? ', safe' : ''}`

/**
 * Runs the ceiling and all `ways` in turn. The speed of a shared machine changes from minute to minute, so that only
 * ratios between neighbouring runs are stable.
 */
export async function runInTurn(
  workload: WorkloadResult['workload'],
  shape: Omit<Shape, 'trains'>,
  ways: readonly Way[],
  options: ThroughputOptions,
): Promise<WorkloadResult[]> {
  const { seconds = 5, warmUpSeconds = 3, repetitions = 3, trains = true, onRun } = options
  const ceilings: ThroughputFigures[] = []
  const runs = ways.map((): (ThroughputFigures & { readonly stats: readonly Stats[] })[] => [])
  for (let i = 0; i < repetitions; i++) {
    ceilings.push(figuresOf(await runCeiling({ ...shape, trains, seconds, warmUpSeconds })))
    onRun?.('ceiling', ceilings[i])
    for (const [w, way] of ways.entries()) {
      runs[w].push(await runTutti({ ...shape, trains }, way, { seconds, warmUpSeconds }))
      onRun?.(nameOf(way), runs[w][i])
    }
  }
  const ceiling = mediansOf(ceilings)
  return ways.map((way, w) => {
    const fifo = mediansOf(runs[ways.findIndex(({ order, safe }) => order === 'fifo' && !safe)])
    const tutti = mediansOf(runs[w])
    return {
      workload,
      ...shape,
      trains,
      ...way,
      tutti,
      ceiling,
      ratio: tutti.messagesPerSecond / ceiling.messagesPerSecond,
      cpuRatio: tutti.cpuMicrosPerMessage / ceiling.cpuMicrosPerMessage,
      ofFifo: tutti.messagesPerSecond / fifo.messagesPerSecond,
      runs: { tutti: runs[w].map(figuresOf), ceiling: ceilings },
      stats: runs[w][repetitions - 1].stats,
    }
  })
}

/** One run: all senders send as fast as flow control permits. */
export async function runTutti(
  shape: Shape,
  way: Way,
  periods: Periods,
  hosts?: Hosts,
): Promise<ThroughputFigures & { readonly stats: readonly Stats[] }> {
  const [before, after] = await sampleRun(shape, way, periods, 1, hosts)
  return { ...rates(shape, before, after), stats: after.map(sample => sample.stats) }
}

/** The samples of all members after the warm-up, and after each of `count` periods. */
export async function sampleRun(
  shape: Shape,
  way: Way,
  { seconds = 5, warmUpSeconds = 3 }: Periods,
  count: number,
  hosts?: Hosts,
): Promise<Sample[][]> {
  const members = forkMembers(shape, way, hosts)
  try {
    await Promise.all(members.map(member => member.next()))
    for (const member of members) member.tell('send')
    const samples: Sample[][] = []
    for (let i = 0; i <= count; i++) {
      await sleep((i === 0 ? warmUpSeconds : seconds) * 1000)
      samples.push(await Promise.all(members.map(member => member.ask('sample'))))
    }
    return samples
  } finally {
    await Promise.all(members.map(member => member.stop()))
  }
}

/** Starts the processes of a group. Each sends a sample once it has joined. */
export function forkMembers(shape: Shape, way: Way, hosts?: Hosts): Forked<Sample>[] {
  const settings: RunSettings = {
    ...shape,
    ...way,
    ...freeGroup(shape.members),
    interface: hosts?.interface ?? '127.0.0.1',
  }
  return Array.from(
    { length: shape.members },
    (_, rank) => new Forked<Sample>('member.js', { ...settings, rank }, hosts?.launcher(rank)),
  )
}

type Counted = Pick<Sample, 'atMs' | 'messages' | 'bytes' | 'cpuMicros'>

/** Figures of the time between two samples of every member. The samples of the senders come first. */
export function rates(
  { members, senders }: { readonly members: number; readonly senders: number },
  before: readonly Counted[],
  after: readonly Counted[],
): ThroughputFigures {
  // Rates are those of the members that only receive, or of all members if all of them send.
  const receivers = [...after.keys()].filter(rank => senders === members || rank >= senders)
  const rate = (counter: (sample: Counted) => number) =>
    receivers.reduce(
      (sum, i) => sum + ((counter(after[i]) - counter(before[i])) * 1000) / (after[i].atMs - before[i].atMs),
      0,
    ) / receivers.length
  const total = (counter: (sample: Counted) => number) =>
    after.reduce((sum, sample, i) => sum + counter(sample) - counter(before[i]), 0)
  return {
    messagesPerSecond: rate(sample => sample.messages),
    megabytesPerSecond: rate(sample => sample.bytes) / 1e6,
    cpuMicrosPerMessage: total(sample => sample.cpuMicros) / total(sample => sample.messages),
  }
}

export function figuresOf({
  messagesPerSecond,
  megabytesPerSecond,
  cpuMicrosPerMessage,
}: ThroughputFigures): ThroughputFigures {
  return { messagesPerSecond, megabytesPerSecond, cpuMicrosPerMessage }
}
