import { latencyOf, mean } from '../harness/figures.js'
import { Forked } from '../harness/forked.js'
import { freeGroup } from '../harness/ports.js'
import { inRounds, type Medians, type Rounds } from '../harness/rounds.js'
import { type Durations, type ProcessUsage, scheduleFrom, usageDuring } from '../harness/usage.js'
import { machineClock } from '../links/real/schedule.js'
import { BrokerProcess } from './brokers.js'
import { type FeedSystem, SUBSCRIBERS } from './clients.js'
import type { FeedProcessSettings, FeedUsage } from './process.js'

export interface FeedCase {
  readonly system: FeedSystem
  /** Messages per second. */
  readonly rate: number
}

export interface FeedOptions extends Durations, Rounds<FeedCase> {
  /** The size of a message, at least 8. */
  readonly bytes: number
  /** The directory of the build that the system `baseline` runs. */
  readonly baseline?: string
}

/** CPU times are per message. */
export interface FeedCost {
  /** What the slower subscriber got. */
  readonly messagesPerSecond: number
  /** The publisher, both subscribers, and the broker if there is one. */
  readonly totalMicros: number
  readonly publisherMicros: number
  /** The average subscriber. */
  readonly subscriberMicros: number
  /** From the publisher's call to the listeners of both subscribers. */
  readonly p50Ms: number
  readonly p99Ms: number
}

export type FeedResult = Medians<FeedCase, FeedCost>

/** A member binds the port of its group, and one of those after it. */
const GROUP_PORTS = 2 + SUBSCRIBERS

/** Measures one publisher and two subscribers on loopback. */
export function runFeed(cases: readonly FeedCase[], options: FeedOptions): Promise<FeedResult[]> {
  return inRounds(cases, options, async each => (await measureFeed(each, options, [options]))[0])
}

/** Measures the same processes in each of the successive `windows`. Every warm-up counts from the first message. */
export async function measureFeed(
  { system, rate }: FeedCase,
  { bytes, baseline }: Pick<FeedOptions, 'bytes' | 'baseline'>,
  windows: readonly Durations[],
): Promise<FeedCost[]> {
  const broker = system === 'NATS' || system === 'Redis' ? await BrokerProcess.start(system) : undefined
  const { group, port } = freeGroup(GROUP_PORTS)
  const common = { system, group, port: broker?.port ?? port, baseline, rate, bytes }
  const clients = Array.from({ length: 1 + SUBSCRIBERS }, (_, i) => {
    return new Forked<FeedUsage>('../feed/process.js', {
      ...common,
      isPublisher: i === 0,
    } satisfies FeedProcessSettings)
  })
  try {
    await Promise.all(clients.map(client => client.next()))
    const startMs = machineClock.now()
    const costs: FeedCost[] = []
    for (const window of windows) {
      const schedule = scheduleFrom(startMs, window)
      const [readings, brokerUsage] = await Promise.all([
        Promise.all(clients.map(client => client.ask(schedule, schedule.untilMs - schedule.startMs))),
        broker && usageDuring(schedule, noMessages, () => broker.cpuMicros),
      ])
      if (readings.some(({ messages }) => messages === 0))
        throw new Error(`a subscriber of ${system} got no message in ${window.seconds} s`)
      costs.push(feedCostOf(readings, brokerUsage))
    }
    return costs
  } finally {
    await Promise.all(clients.map(client => client.stop()))
    broker?.remove()
  }
}

const noMessages = (): number => 0

export function feedCostOf([publisher, ...subscribers]: readonly FeedUsage[], broker?: ProcessUsage): FeedCost {
  const microsOf = ({ cpuMicros, ms }: ProcessUsage): number => cpuMicros / ms / (publisher.messages / publisher.ms)
  const subscriberMicros = mean(subscribers.map(microsOf))
  const { p50Ms, p99Ms } = latencyOf(Float64Array.from(subscribers.flatMap(({ latenciesMs }) => latenciesMs)))
  return {
    messagesPerSecond: Math.min(...subscribers.map(({ messages, ms }) => (1_000 * messages) / ms)),
    totalMicros: microsOf(publisher) + subscribers.length * subscriberMicros + (broker ? microsOf(broker) : 0),
    publisherMicros: microsOf(publisher),
    subscriberMicros,
    p50Ms,
    p99Ms,
  }
}
