import { measure, SETTINGS } from '../../stores/measure.mjs'
import { labelOf, requireServers, STORES } from '../../stores/stores.mjs'

export default {
  setUpSeconds: 106,
  roundSeconds: 9,
  settings: SETTINGS,
  smoke: { seconds: 0.1, warmUpSeconds: 0.1 },
  columns: {
    p50Ms: 'one at a time: p50, ms',
    p99Ms: 'p99, ms',
    writesPerSecond: `${SETTINGS.inFlight} in flight: writes/s`,
  },
  method: ({ seconds, warmUpSeconds, valueBytes }) =>
    `Values have ${valueBytes} B. After a warm-up of ${warmUpSeconds} s for each workload, the stores take turns,
    ${seconds} s for each workload and round.`,
  async *warmRounds(settings) {
    requireServers(Object.values(STORES))
    for await (const round of measure(Object.values(STORES), settings))
      yield round.map(([store, figures]) => [labelOf(store), figures])
  },
}
