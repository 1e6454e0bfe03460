import { measure, SETTINGS, SYSTEMS } from '../../requests/measure.mjs'
import { labelOf, requireServers } from '../../stores/stores.mjs'

export default {
  setUpSeconds: 28,
  roundSeconds: 12,
  settings: SETTINGS,
  smoke: { seconds: 0.1, warmUpSeconds: 0.2 },
  columns: { p50Ms: 'one at a time: p50, ms', p99Ms: 'p99, ms', perSecond: '100 in flight: requests/s' },
  method: ({ seconds, warmUpSeconds }) =>
    `After a warm-up of ${warmUpSeconds} s, the systems take turns, ${seconds} s for each load and round.`,
  async *warmRounds(settings) {
    requireServers(SYSTEMS)
    for await (const round of measure(SYSTEMS, settings))
      yield round.map(([system, figures]) => [labelOf(system), figures])
  },
}
