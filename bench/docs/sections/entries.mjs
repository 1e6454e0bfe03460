import { buildOf, expireTogether, rateOf, THIS_BUILD, withMembers } from '../../entries/measure.mjs'

const FIRST_RELEASE = 'ebd9a3f'

export default {
  roundSeconds: 35,
  settings: { seconds: 2, entries: 100_000, fillMs: 15_000 },
  smoke: { seconds: 0.1, entries: 1_000, fillMs: 2_000 },
  columns: {
    perSecond: 'calls/s',
    goneMs: 'all gone after, ms',
    stallMs: 'longest stall, ms',
    exclusions: 'exclusions',
  },
  method: ({ seconds }) =>
    `Three processes. Each rate is measured for ${seconds} s, and each counter is checked against its calls.`,
  async *round({ seconds, entries, fillMs }) {
    const update = async members => ({ perSecond: await rateOf(members, 'update', 1, seconds) })
    yield* await withMembers(THIS_BUILD, async members => [
      ['`set` of one key, 300 in flight', { perSecond: await rateOf([members[0]], 'set', 300, seconds) }],
      ['`increment` of one key, 300 in flight', { perSecond: await rateOf([members[0]], 'increment', 300, seconds) }],
      [`${entries.toLocaleString('en-US')} entries expire together`, await expireTogether(members, entries, fillMs)],
    ])
    yield ['`update` of one key by three members, one at a time each', await withMembers(THIS_BUILD, update)]
    yield [`the same with release 0.1 (${FIRST_RELEASE})`, await withMembers(await buildOf(FIRST_RELEASE), update)]
  },
}
