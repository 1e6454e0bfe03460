import { BROKER_NAMES, brokerVersion, runFeed, whyNoBroker } from 'tutti/bench'

// Each run needs its whole warm-up, so the low rate has only the README's rows.
const CASES = [
  ...['tutti', 'bare UDP', 'NATS', 'Redis'].map(system => ({ system, rate: 1_000 })),
  ...['tutti', 'NATS'].map(system => ({ system, rate: 100 })),
]

export default {
  roundSeconds: 54,
  settings: { bytes: 100, warmUpSeconds: 6, seconds: 2.5 },
  smoke: { warmUpSeconds: 0.2, seconds: 0.5 },
  columns: {
    totalMicros: 'CPU of all processes, µs',
    subscriberMicros: 'CPU of a subscriber, µs',
    p50Ms: 'p50, ms',
    p99Ms: 'p99, ms',
  },
  method: ({ bytes, warmUpSeconds, seconds }) =>
    `Messages have ${bytes} B. Each run lasts ${seconds} s after a warm-up of ${warmUpSeconds} s. The servers are
    ${BROKER_NAMES.map(name => `${name} ${brokerVersion(name)}`).join(' and ')}.`,
  async *round(settings) {
    for (const name of BROKER_NAMES) {
      const obstacle = whyNoBroker(name)
      if (obstacle !== undefined) throw new Error(`${name}: ${obstacle}`)
    }
    for (const { system, rate, ...cost } of await runFeed(CASES, { ...settings, repetitions: 1 }))
      yield [`${system}, ${rate.toLocaleString('en-US')} messages/s`, cost]
  },
}
