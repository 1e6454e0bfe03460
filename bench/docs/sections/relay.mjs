import { measure, SETTINGS, SYSTEMS } from '../../relay/measure.mjs'
import { labelOf, requireServers } from '../../stores/stores.mjs'

export default {
  setUpSeconds: 85,
  roundSeconds: 12,
  settings: SETTINGS,
  smoke: { seconds: 0.1, warmUpSeconds: 0.2 },
  columns: { p50Ms: '200 B: p50, ms', p99Ms: 'p99, ms', largeP50Ms: '10 kB: p50, ms', largeP99Ms: 'p99, ms' },
  method: ({ seconds, warmUpSeconds }) =>
    `After a warm-up of ${warmUpSeconds} s, the systems take turns, ${seconds} s for each size and round.`,
  async *warmRounds(settings) {
    requireServers(SYSTEMS)
    for await (const round of measure(SYSTEMS, settings))
      yield round.map(([system, figures]) => [
        `${labelOf(system)}, ${system.isEncrypted ? 'encrypted' : 'in plain text'}`,
        figures,
      ])
  },
}
