// More requests than the workers can take. The figures leave out the onset and the end, unless a row says otherwise.
import {
  abortAfter,
  group,
  inLoops,
  kept,
  part,
  poisson,
  random,
  row,
  serial,
  sim,
  stream,
  takes,
  times,
  to,
  within,
} from './kit.mjs'

const overload = (name, text, handler, perSecond, seconds, options) =>
  row(name, `17 % overload, ${text}`, async () => ({
    calls: part(await stream(perSecond, seconds, to(await group([handler()]), options), 200), 0.65, 0.85),
  }))
overload('over-3s', 'handlers of 3 s', () => takes(3_000), 100, 80)
overload('over-6s', 'handlers of 6 s', () => takes(6_000), 50, 80)
overload('over-serial', 'one at a time', () => serial(11.7), 100, 100)
overload(
  'over-abort',
  'plain aborts after 5 s',
  () => takes(3_000),
  100,
  45,
  () => abortAfter(5_000),
)
overload(
  'over-mixed',
  'a third with a short timeout',
  () => takes(3_000),
  100,
  60,
  i => ({ timeoutMs: i % 3 ? 10_000 : 5_000 }),
)

row('over-onset', '17 % overload, the whole of 40 s', async () => ({
  calls: await stream(100, 40, to(await group([takes(3_000)]), within(5_000)), 200),
}))
row('over-tiers', '17 % overload of a second tier, which gets the signal', async () => {
  const g = await group([undefined, undefined], { callers: 5 })
  const [front, back] = g.workers
  back.respond('y', takes(3_000))
  front.respond('x', (data, { signal }) => front.request('y', data, { signal }))
  return { calls: part(await stream(100, 45, to(g, within(5_000)), 200), 0.65, 0.85) }
})

/** A store that handles 20 requests a second gets 24, from `callers` members or from the handlers of one. */
const pool = (name, text, { callers = 1, isNested = false, limit, runningMax }) =>
  row(name, `a store with a pool, 20 % overload, ${text}`, async () => {
    const g = await group([undefined, undefined], { callers, options: limit ? { openRequestsMax: limit } : {} })
    const [gateway, store] = g.workers
    store.respond('x', serial(50), runningMax ? { runningMax } : {})
    const save = to(g, within(2_000))
    g.callers[0].respond('order', save)
    return { calls: part(await stream(24, 60, isNested ? i => gateway.request('order', i) : save), 0.6, 0.9) }
  })
pool('pool-limit', 'openRequestsMax 10', { limit: 10 })
pool('pool-nested', 'openRequestsMax 10, called by handlers', { limit: 10, isNested: true })
pool('pool-callers', 'openRequestsMax 10 at 6 callers', { limit: 10, callers: 6 })
pool('pool-run-nested', 'runningMax 10, called by handlers', { runningMax: 10, isNested: true })
pool('pool-run-callers', 'runningMax 10, 6 callers', { runningMax: 10, callers: 6 })

row('many-over', '20 % overload of 4 workers, random arrivals and times', async () => {
  const g = await group(
    times(4, () => () => sim.sleep(-200 * Math.log(1 - random()))),
    { options: { openRequestsMax: 5 } },
  )
  const calls = part(await poisson(120, 40, to(g, within(2_000))), 0.3, 0.9)
  const took = calls
    .filter(({ error }) => !error)
    .map(({ tookMs }) => tookMs)
    .sort((a, b) => a - b)
  return { calls, note: `median ${took[took.length >> 1].toFixed(0)} ms` }
})

row(
  'limit-loops',
  'openRequestsMax 2, 20 loops that await each reply, and four running requests are aborted',
  async () => {
    const users = []
    const handler = i => {
      if (i >= 30 && i < 34) users[i].abort()
      return sim.sleep(100)
    }
    const optionsOf = i => {
      users[i] = new AbortController()
      return { signal: users[i].signal }
    }
    return { calls: kept(await inLoops(to(await group([handler], { options: { openRequestsMax: 2 } }), optionsOf))) }
  },
)
