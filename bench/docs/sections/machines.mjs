import { buildRelease, THIS_BUILD } from '../../builds.mjs'
import { withMembers } from '../../entries/measure.mjs'

const MEMBER = new URL('../../machines/member.mjs', import.meta.url)
const RELEASE_0_3 = '9a62310'

/** Returns the mean time of each step, which take turns after a warm-up. */
async function alternate(turns, steps) {
  const sums = steps.map(() => 0)
  for (let turn = -2; turn < turns; turn++) {
    for (const [i, step] of steps.entries()) {
      const { ms } = await step()
      if (turn >= 0) sums[i] += ms
    }
  }
  return sums.map(sum => sum / turns)
}

async function compare(now, before, { count, turns, orders, results }) {
  const calls =
    ([first], call, times = count) =>
    () =>
      first.ask(['repeat', { call, count: times }])
  const rate = (ms, otherMs) => ({ perSecond: (1_000 * count) / ms, relative: otherMs / ms })
  const heap = async () => (await now[1].ask(['heap'])).megabytes
  await calls(now, 'id', results)()
  const fullMegabytes = await heap()
  const [plain, old, id] = await alternate(turns, [calls(now, 'plain'), calls(before, 'plain'), calls(now, 'id')])
  await calls(now, 'id', 9 * results - (turns + 2) * count)()
  const rows = [
    [
      '`send` with `id` and `reply`, against a plain one',
      { ...rate(id, plain), growth: (await heap()) - fullMegabytes },
    ],
    ['plain `send`, against 0.3', rate(plain, old)],
  ]
  for (const [call, label] of Object.entries({ set: '`map.set`', publish: '`bus.publish`' }))
    rows.push([`${label}, against 0.3`, rate(...(await alternate(turns, [calls(now, call), calls(before, call)])))])
  for (const [first] of [now, before]) await first.ask(['book', { orders, keeps: true }])
  const [ms, oldMs] = await alternate(
    turns,
    [now, before].map(members => () => members[1].ask(['book', { orders: 0 }])),
  )
  return [...rows, ['objects in a snapshot, against 0.3', { perSecond: (1_000 * orders) / ms, relative: oldMs / ms }]]
}

export default {
  roundSeconds: 40,
  settings: { count: 25_000, turns: 6, orders: 50_000, results: 100_000 },
  smoke: { count: 300, turns: 1, orders: 100, results: 300 },
  columns: { perSecond: 'per second', relative: 'relative rate', growth: 'growth of memory, MB' },
  method: ({ count, turns, orders }) =>
    `One of three processes has 300 calls in flight. The two sides of a row alternate for ${turns} turns of ${count.toLocaleString('en-US')} calls, or of opening a state with ${orders.toLocaleString('en-US')} objects. The heap and the buffers of another one are compared after \`resultsMax\` results and after ten times as many.`,
  async *round(settings) {
    const release = await buildRelease(RELEASE_0_3)
    yield* await withMembers(
      THIS_BUILD,
      now => withMembers(release, before => compare(now, before, settings), MEMBER),
      MEMBER,
    )
  },
}
