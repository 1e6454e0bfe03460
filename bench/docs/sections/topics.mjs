import { labelOf, requireServers } from '../../stores/stores.mjs'
import { measure, SETTINGS, SYSTEMS } from '../../topics/measure.mjs'

export default {
  // Starting and warming up take much of the time, so one round takes several samples.
  rounds: 1,
  roundSeconds: 30,
  settings: SETTINGS,
  smoke: { samples: 1, seconds: 0.1, warmUpSeconds: 0.1 },
  columns: { one: 'one publisher: messages/s', all: 'three publishers: messages/s' },
  method: ({ samples, seconds, warmUpSeconds }) =>
    `After a warm-up of ${warmUpSeconds} s, the systems take turns for ${samples} samples of ${seconds} s.`,
  async *round(settings) {
    requireServers(SYSTEMS)
    for await (const [system, figures] of measure(SYSTEMS, settings)) yield [labelOf(system), figures]
  },
}
