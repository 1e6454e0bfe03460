// Requests to one responder keep their order, unless it is overloaded.
import {
  abortAfter,
  burst,
  group,
  inOrder,
  join,
  kept,
  poisson,
  random,
  row,
  sim,
  stream,
  timed,
  times,
  to,
} from './kit.mjs'

let shared
const order = (name, text, options) =>
  row(name, `a burst of 10,000${text}`, async () => {
    const seen = inOrder(200)
    const calls = await burst(10_000, to(await group([seen.handler]), options))
    return { calls, reordered: seen.reordered }
  })
order('order', '')
order('order-cancel', ', 5 % are aborted within 8 s', () => (random() < 0.05 ? abortAfter(8_000 * random()) : {}))

order('order-mass', ', a quarter share a signal that aborts', i => {
  if (i === 0) shared = abortAfter(500)
  return i % 4 === 3 ? shared : {}
})

// Order, while calls keep coming.
row('order-one', 'openRequestsMax 1, 90 % busy, users cancel 20 %', async () => {
  const seen = inOrder(100)
  const g = await group([seen.handler], { options: { openRequestsMax: 1 } })
  const calls = await poisson(
    9,
    120,
    to(g, () => (random() < 0.2 ? abortAfter(300 * random()) : {})),
  )
  return { calls: kept(calls), reordered: seen.reordered }
})

row('order-two-jobs', 'two jobs of 1,000 requests share a responder, and the first is cancelled', async () => {
  const seen = inOrder(1_000)
  const { callers } = await group([seen.handler])
  const first = abortAfter(1_500)
  times(1_000, i => timed(callers[0].request('x', i, first)))
  await sim.run(1_200)
  return { calls: await burst(1_000, i => callers[0].request('x', 1_000 + i)), reordered: seen.reordered }
})

row('order-ask', '`ask` with a backlog, and half are aborted', async () => {
  const seen = inOrder(1_000)
  const [a, b] = await Promise.all(['a', 'b'].map(name => join(name, 2)))
  b.on('request', request => void seen.handler(Number(request.data)).then(() => request.reply('')))
  const calls = await stream(500, 5, i => a.ask('b', `${i}`, i % 2 ? abortAfter(2_000 * random()) : {}), 20)
  return { calls: kept(calls), reordered: seen.reordered }
})
