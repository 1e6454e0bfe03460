// Workers that limit their load with `runningMax`.
import {
  abortAfter,
  burst,
  group,
  inLoops,
  inOrder,
  kept,
  poisson,
  random,
  row,
  sim,
  takes,
  timed,
  times,
  to,
} from './kit.mjs'

/** Only the first worker has the limit. */
async function limited(handlers, runningMax, options) {
  const g = await group(
    handlers.map(() => undefined),
    options,
  )
  g.responders = handlers.map((handler, w) => g.workers[w].respond('x', handler, w === 0 ? { runningMax } : {}))
  await sim.run(300)
  return g
}
row('run-order', 'runningMax 1, a burst of 100, and one is aborted', async () => {
  const seen = inOrder(20)
  const calls = await burst(
    100,
    to(await limited([seen.handler], 1), i => (i === 10 ? abortAfter(150) : {})),
  )
  return { calls: kept(calls), reordered: seen.reordered }
})

const loops = (name, text, timeoutMs) =>
  row(name, `runningMax 2, 20 loops that await each reply, one abort in all${text}`, async () => {
    const request = to(await limited([takes(100)], 2), i => (i === 30 ? abortAfter(50) : { timeoutMs }))
    return { calls: kept(await inLoops(request)) }
  })
loops('run-loops', '', 10_000)
loops('run-loops-inf', ', no timeout', Infinity)

row('run-cancel', 'runningMax 1, 95 % busy, users cancel 5 %', async () => ({
  calls: kept(
    await poisson(
      20,
      90,
      to(await limited([takes(50)], 1), () => (random() < 0.05 ? abortAfter(100) : { timeoutMs: 3_000 })),
    ),
  ),
}))
row('run-cached', 'runningMax 1, the first call fills a cache, 20 callers send 250 each', async () => {
  let cache
  const fill = async () => {
    await sim.sleep(1_000)
    cache = 1
  }
  return { calls: await burst(5_000, to(await limited([() => cache ?? fill()], 1, { callers: 20 }))) }
})

const closing = (name, text, close) =>
  row(name, `runningMax 1 beside an unlimited worker, a burst of 400, and ${text}`, async () => {
    const runs = times(400, () => 0)
    const handler = i => {
      runs[i]++
      return sim.sleep(100)
    }
    const g = await limited([handler, handler], 1)
    let tookMs
    sim.at(sim.nowMs + 500, async () => {
      tookMs = (await timed(close(g))).tookMs
    })
    const calls = await burst(400, to(g))
    await sim.run(30_000)
    return { calls, twice: runs.filter(count => count > 1).length, note: `closed in ${tookMs.toFixed(0)} ms` }
  })
closing('run-close', 'it closes', g => g.responders[0].close())
closing('run-leave', 'its member leaves', g => g.members[1].leave())

row('run-sole-close', 'runningMax 1, a burst of 20, and the only responder closes', async () => {
  const g = await limited([takes(100)], 1)
  sim.at(sim.nowMs + 500, () => void g.responders[0].close())
  return { calls: await burst(20, to(g)) }
})

row('run-nested', 'runningMax 2, and each handler makes one request to its own topic', async () => {
  const g = await limited([i => i >= 0 && sim.sleep(10).then(() => g.workers[0].request('x', -1))], 2)
  return { calls: await burst(2, to(g)) }
})

row('run-mixed', 'runningMax 2 beside an unlimited worker, 100/s', async () => ({
  calls: await poisson(100, 20, to(await limited([takes(200), takes(200)], 2))),
}))
