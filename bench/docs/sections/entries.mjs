import { expireTogether, rateOf, withMembers } from '../../entries/measure.mjs'

export default {
  roundSeconds: 20,
  settings: { seconds: 1.5, entries: 100_000, fillMs: 7_000 },
  smoke: { seconds: 0.1, entries: 1_000, fillMs: 2_000 },
  columns: {
    perSecond: 'calls/s',
    percent: '% of `set`',
    goneMs: 'all gone after, ms',
    stallMs: 'longest stall, ms',
    exclusions: 'exclusions',
  },
  method: ({ seconds }) =>
    `Three processes. Each rate is measured for ${seconds} s, and each counter is checked against its calls.`,
  async *round({ seconds, entries, fillMs }) {
    yield* await withMembers(async members => {
      const update = await rateOf(members, 'update', 1, seconds)
      const set = await rateOf([members[0]], 'set', 300, seconds)
      const increment = await rateOf([members[0]], 'increment', 300, seconds)
      return [
        ['`increment` of one key, 300 in flight', { perSecond: increment, percent: (100 * increment) / set }],
        ['`update` of one key by three members, one at a time each', { perSecond: update }],
        [`${entries.toLocaleString('en-US')} entries expire together`, await expireTogether(members, entries, fillMs)],
      ]
    })
  },
}
