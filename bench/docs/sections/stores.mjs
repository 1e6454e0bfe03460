import { measure, SETTINGS } from '../../stores/measure.mjs'
import { labelOf, requireServers, STORES } from '../../stores/stores.mjs'

export default {
  // The warm-up takes most of the time, so one round takes several samples.
  rounds: 1,
  roundSeconds: 85,
  settings: SETTINGS,
  smoke: { samples: 1, seconds: 0.1, warmUpSeconds: 0.1 },
  columns: {
    p50Ms: 'one at a time: p50, ms',
    p99Ms: 'p99, ms',
    writesPerSecond: `${SETTINGS.inFlight} in flight: writes/s`,
  },
  method: ({ samples, seconds, warmUpSeconds, valueBytes }) =>
    `Values have ${valueBytes} B. After a warm-up of ${warmUpSeconds} s for each workload, the stores take turns for ${samples} samples of ${seconds} s.`,
  async *round(settings) {
    requireServers(Object.values(STORES))
    for await (const [store, figures] of measure(Object.values(STORES), settings)) yield [labelOf(store), figures]
  },
}
