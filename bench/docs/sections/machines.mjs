import { alternate, callStep, snapshotStep, WARM_UP_TURNS, withMachines } from '../../machines/measure.mjs'

async function measure(members, { count, turns, orders, results }) {
  const heap = async () => (await members[1].ask(['heap'])).megabytes
  await callStep(members, 'id', results)()
  const fullMegabytes = await heap()
  const [plainMs, idMs] = await alternate(turns, [callStep(members, 'plain', count), callStep(members, 'id', count)])
  await callStep(members, 'id', 9 * results - (turns + WARM_UP_TURNS) * count)()
  const growth = (await heap()) - fullMegabytes
  const [publishMs] = await alternate(turns, [callStep(members, 'publish', count)])
  const [snapshotMs] = await alternate(turns, [await snapshotStep(members, orders)])
  return [
    ['plain `send`', { perSecond: (1_000 * count) / plainMs }],
    ['`send` with `id` and `reply`', { perSecond: (1_000 * count) / idMs, relative: plainMs / idMs, growth }],
    ['`bus.publish`', { perSecond: (1_000 * count) / publishMs }],
    ['objects in a snapshot', { perSecond: (1_000 * orders) / snapshotMs }],
  ]
}

export default {
  roundSeconds: 35,
  settings: { count: 25_000, turns: 6, orders: 50_000, results: 100_000 },
  smoke: { count: 300, turns: 1, orders: 100, results: 300 },
  columns: { perSecond: 'per second', relative: 'relative to a plain `send`', growth: 'growth of memory, MB' },
  method: ({ count, turns, orders }) =>
    `One of three processes has 300 calls in flight. Each row takes ${turns} turns of ${count.toLocaleString('en-US')}
    calls, or of opening a state with ${orders.toLocaleString('en-US')} objects. Memory is the heap and the buffers of
    another process, compared after \`resultsMax\` results and after ten times as many.`,
  async *round(settings) {
    yield* await withMachines(members => measure(members, settings))
  },
}
