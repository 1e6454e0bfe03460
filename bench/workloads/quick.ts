import type { Order } from 'tutti'
import { type Latency, mediansOf } from '../harness/figures.js'
import { PUBLISHED_PERIODS, PUBLISHED_SHAPE, rates, sampleRun } from '../harness/throughput.js'
import { failoverMs } from './failover.js'
import { idleLatency } from './latency.js'

export interface QuickResult {
  readonly members: number
  readonly bytes: number
  /** What each member delivers to a `message` listener while all send: the median of three periods. */
  readonly messagesPerSecond: Readonly<Record<Order, number>>
  readonly megabytesPerSecond: Readonly<Record<Order, number>>
  /** The messages per second in the slowest and the fastest period. */
  readonly spread: Readonly<Record<Order, { readonly min: number; readonly max: number }>>
  /** Whether the members make their system calls through koffi. */
  readonly isNative: boolean
  readonly latency: Latency
  readonly failoverMs: number
}

const PERIODS = 3
const SAMPLES = 2_000

/** A first look at this machine, in five runs. @param onRun  called before each */
export async function runQuick(onRun: (what: string) => void = () => {}): Promise<QuickResult> {
  const { members, bytes } = PUBLISHED_SHAPE
  const measure = (order: Order): Promise<Throughput> => {
    onRun(`throughput in ${order === 'fifo' ? 'FIFO' : order} order`)
    return throughputIn(order)
  }
  const [fifo, causal, total] = [await measure('fifo'), await measure('causal'), await measure('total')]
  const byOrder = <Key extends keyof Throughput>(key: Key): Record<Order, Throughput[Key]> => ({
    fifo: fifo[key],
    causal: causal[key],
    total: total[key],
  })
  onRun('latency')
  const latency = await idleLatency(members, SAMPLES)
  onRun('failover')
  return {
    members,
    bytes,
    messagesPerSecond: byOrder('messagesPerSecond'),
    megabytesPerSecond: byOrder('megabytesPerSecond'),
    spread: byOrder('spread'),
    isNative: fifo.isNative,
    latency,
    failoverMs: await failoverMs(members),
  }
}

interface Throughput {
  readonly messagesPerSecond: number
  readonly megabytesPerSecond: number
  readonly spread: QuickResult['spread'][Order]
  readonly isNative: boolean
}

async function throughputIn(order: Order): Promise<Throughput> {
  const way = { order, safe: false, program: 'message' } as const
  const samples = await sampleRun(PUBLISHED_SHAPE, way, PUBLISHED_PERIODS, PERIODS)
  const periods = samples.slice(1).map((after, i) => rates(PUBLISHED_SHAPE, samples[i], after))
  const perSecond = periods.map(({ messagesPerSecond }) => messagesPerSecond)
  const spread = { min: Math.min(...perSecond), max: Math.max(...perSecond) }
  return { ...mediansOf(periods), spread, isNative: samples[0].every(({ isNative }) => isNative) }
}
