import { FORMS } from '../../embedding/forms.mjs'
import { measure, SETTINGS } from '../../embedding/measure.mjs'
import { labelOf, requireServers } from '../../stores/stores.mjs'

export default {
  setUpSeconds: 40,
  roundSeconds: 73,
  settings: SETTINGS,
  smoke: { seconds: 0.1, warmUpSeconds: 0.1, stallMs: 100 },
  columns: { p50Ms: 'p50, ms', p99Ms: 'p99, ms', longestMs: 'longest, ms' },
  method: ({ seconds, perSecond, warmUpSeconds, valueBytes, stallMs, perSecondInStall }) =>
    `After ${warmUpSeconds} s of continuous writes, the systems take turns. Under each load, the caller starts up to
    ${perSecond} writes of ${valueBytes} B a second for ${seconds} s. In the last rows it starts up to ${perSecondInStall}
    a second, while a further client stalls for ${stallMs / 1_000} s.`,
  async *warmRounds(settings) {
    requireServers(Object.values(FORMS))
    for await (const round of measure(Object.values(FORMS), settings))
      yield round.map(([situation, form, figures]) => [`${situation}: ${labelOf(form)}`, figures])
  },
}
