import { BROKER_NAMES, brokerVersion, whyNoBroker } from '../../../build/bench/feed/brokers.js'
import { measureFeed } from '../../../build/bench/feed/run.js'

// Each run needs its whole warm-up, so the low rate and the late window have only the rows that the summary compares.
const CASES = [
  { system: 'bare UDP', rate: 1_000 },
  ...['tutti', 'NATS', 'Redis'].map(system => ({ system, rate: 1_000, hasLateWindow: true })),
  ...['tutti', 'NATS'].map(system => ({ system, rate: 100 })),
]

export default {
  roundSeconds: 128,
  settings: { bytes: 100, earlySeconds: 6, lateSeconds: 30, seconds: 2.5 },
  smoke: { earlySeconds: 0.2, lateSeconds: 1, seconds: 0.5 },
  columns: {
    totalMicros: 'CPU of all processes, µs',
    subscriberMicros: 'CPU of a subscriber, µs',
    p50Ms: 'p50, ms',
    p99Ms: 'p99, ms',
  },
  method: ({ bytes, earlySeconds, lateSeconds, seconds }) =>
    `Messages have ${bytes} B. Each measurement lasts ${seconds} s. For new processes, it begins ${earlySeconds} s after
    the first message. The rows "after ${lateSeconds} s" measure the same processes again, later in the same feed. The servers are
    ${BROKER_NAMES.map(name => `${name} ${brokerVersion(name)}`).join(' and ')}.`,
  async *round({ bytes, earlySeconds, lateSeconds, seconds }) {
    for (const name of BROKER_NAMES) {
      const obstacle = whyNoBroker(name)
      if (obstacle !== undefined) throw new Error(`${name}: ${obstacle}`)
    }
    const [early, late] = [earlySeconds, lateSeconds].map(warmUpSeconds => ({ warmUpSeconds, seconds }))
    for (const { system, rate, hasLateWindow } of CASES) {
      const [earlyCost, lateCost] = await measureFeed(
        { system, rate },
        { bytes },
        hasLateWindow ? [early, late] : [early],
      )
      const label = `${system}, ${rate.toLocaleString('en-US')} messages/s`
      yield [`${label}, new processes`, earlyCost]
      if (hasLateWindow) yield [`${label}, after ${lateSeconds} s`, lateCost]
    }
  },
}
