import type { Order } from 'tutti'
import type { Latency } from '../harness/figures.js'
import { runTutti } from '../harness/throughput.js'
import { failoverMs } from './failover.js'
import { idleLatency } from './latency.js'

export interface QuickResult {
  readonly members: number
  readonly bytes: number
  /** What each member delivers to a `message` listener while all send. */
  readonly messagesPerSecond: Readonly<Record<Order, number>>
  readonly latency: Latency
  readonly failoverMs: number
}

const SHAPE = { members: 3, senders: 3, bytes: 1_000, trains: true }
const PERIODS = { warmUpSeconds: 3, seconds: 2 }
const SAMPLES = 2_000

/** A first look at this machine, in five runs. @param onRun  called before each */
export async function runQuick(onRun: (what: string) => void = () => {}): Promise<QuickResult> {
  const { members, bytes } = SHAPE
  const rateIn = async (order: Order): Promise<number> => {
    onRun(`throughput in ${order === 'fifo' ? 'FIFO' : order} order`)
    return (await runTutti(SHAPE, { order, safe: false, api: 'message' }, PERIODS)).messagesPerSecond
  }
  const messagesPerSecond = { fifo: await rateIn('fifo'), causal: await rateIn('causal'), total: await rateIn('total') }
  onRun('latency')
  const latency = await idleLatency(members, SAMPLES)
  onRun('failover')
  return { members, bytes, messagesPerSecond, latency, failoverMs: await failoverMs(members) }
}
