import { BROKER_NAMES, brokerVersion, whyNoBroker } from '../../../build/bench/feed/brokers.js'
import { measureFeed } from '../../../build/bench/feed/run.js'
import { measureShuffled } from '../../../build/bench/harness/shuffled.js'

const CASES = [
  ...['bare UDP', 'tutti', 'NATS', 'Redis'].map(system => ({ system, rate: 1_000 })),
  ...['tutti', 'NATS'].map(system => ({ system, rate: 100 })),
]
/** Between the two periods, the processes report the first one. */
const PAUSE_SECONDS = 1

export default {
  roundSeconds: 255,
  // A shorter first period would depend on whether it includes V8's optimizations, or a major collection.
  settings: { bytes: 100, firstSeconds: 30, laterSeconds: 10 },
  smoke: { firstSeconds: 0.5, laterSeconds: 0.5 },
  columns: {
    totalMicros: 'CPU of all processes, µs',
    subscriberMicros: 'CPU of a subscriber, µs',
    p50Ms: 'p50, ms',
    p99Ms: 'p99, ms',
  },
  method: ({ bytes, firstSeconds, laterSeconds }) =>
    `Messages have ${bytes} B. New processes are measured for ${firstSeconds} s from their first message on, and then for
    another ${laterSeconds} s. The servers are ${BROKER_NAMES.map(name => `${name} ${brokerVersion(name)}`).join(' and ')}.`,
  async *round({ bytes, firstSeconds, laterSeconds }) {
    for (const name of BROKER_NAMES) {
      const obstacle = whyNoBroker(name)
      if (obstacle !== undefined) throw new Error(`${name}: ${obstacle}`)
    }
    const periods = [
      { warmUpSeconds: 0, seconds: firstSeconds },
      { warmUpSeconds: firstSeconds + PAUSE_SECONDS, seconds: laterSeconds },
    ]
    const costs = await measureShuffled(CASES, each => measureFeed(each, { bytes }, periods))
    for (const [i, { system, rate }] of CASES.entries()) {
      const label = `${system}, ${rate.toLocaleString('en-US')} messages/s`
      yield [`${label}, first ${firstSeconds} s`, costs[i][0]]
      yield [`${label}, after ${firstSeconds} s`, costs[i][1]]
    }
  },
}
