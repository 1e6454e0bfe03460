import { labelOf, requireServers } from '../../stores/stores.mjs'
import { measure, SETTINGS, SYSTEMS } from '../../topics/measure.mjs'

export default {
  setUpSeconds: 25,
  roundSeconds: 5,
  settings: SETTINGS,
  smoke: { seconds: 0.1, warmUpSeconds: 0.1 },
  columns: { one: 'one publisher: messages/s', all: 'three publishers: messages/s' },
  method: ({ seconds, warmUpSeconds }) =>
    `After a warm-up of ${warmUpSeconds} s, the systems take turns, ${seconds} s for each column and round.`,
  async *warmRounds(settings) {
    requireServers(SYSTEMS)
    for await (const round of measure(SYSTEMS, settings))
      yield round.map(([system, figures]) => [labelOf(system), figures])
  },
}
