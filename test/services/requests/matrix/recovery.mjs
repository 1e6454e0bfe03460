// Workers that fail for a while. The figures cover the calls after the repair.
import {
  anyOf,
  burst,
  group,
  hangs,
  hangsUntilAborted,
  percent,
  poisson,
  random,
  row,
  serial,
  sim,
  stream,
  takes,
  throws,
  times,
  to,
  within,
} from './kit.mjs'

/** The note says when the worker had 80 % of its share again. */
const heals = (name, text, bad, { perSecond, seconds, callers, good = () => takes(50), isAllBad = false, stepMs }) =>
  row(name, text, async () => {
    const served = []
    const handlers = times(3, w => {
      const handler = good()
      return (i, request) => {
        if ((w === 0 || isAllBad) && g.age() > 1_000 && g.age() < (w === 0 ? 6_000 : 5_500)) return bad(i, request)
        served[i] = w
        return handler()
      }
    })
    const g = await group(handlers, { callers })
    const all = await stream(perSecond, seconds, to(g, within(1_000)), stepMs)
    const first = 6 * perSecond
    let at = first
    while (at < all.length && served.slice(at, at + 30).filter(w => w === 0).length < 8) at++
    return {
      calls: all.slice(first),
      note: `back after ${at < all.length ? '' : 'over '}${((at - first) / perSecond).toFixed(1)} s`,
    }
  })
heals('heal-throws', '1 of 3 throws for 5 s', throws, { perSecond: 100, seconds: 20, stepMs: 20 })
heals('heal-hung', '1 of 3 hangs for 5 s', hangs, { perSecond: 60, seconds: 40, stepMs: 50 })
heals('heal-late', '1 of 3 is late for 5 s', takes(1_500), { perSecond: 60, seconds: 40, stepMs: 50 })
heals('heal-1/s', '1 of 3 throws for 5 s, 1/s', throws, { perSecond: 1, seconds: 100 })
heals('heal-all', 'all throw for 5 s, 75 % busy', throws, {
  perSecond: 150,
  seconds: 14,
  good: () => serial(15),
  isAllBad: true,
})
heals('heal-all-hung', 'all hang for 5 s, 75 % busy', hangsUntilAborted, {
  perSecond: 75,
  seconds: 25,
  good: () => serial(30),
  isAllBad: true,
})
heals('heal-callers', '1 of 3 throws for 5 s, 8 callers, 75 % busy', throws, {
  perSecond: 75,
  seconds: 25,
  callers: 8,
  good: () => serial(30),
})

const blip = (name, text, bad, { workers = 2, ms, perSecond, callers, timeoutMs, seconds = 40, badMs = 3_000 }) =>
  row(name, text, async () => {
    const handlers = times(workers, w => {
      const work = serial(ms)
      return () => (w === 0 && g.age() > 2_000 && g.age() < 2_000 + badMs ? bad(2_000 + badMs - g.age()) : work())
    })
    const g = await group(handlers, { callers })
    const fromMs = sim.nowMs + 2_000 + badMs
    const all = await poisson(perSecond, seconds, anyOf(g, within(timeoutMs)))
    const calls = all.filter(({ atMs }) => atMs > fromMs)
    const slowUntilMs = calls.findLast(({ tookMs }) => tookMs > 300)?.atMs ?? fromMs
    return {
      calls,
      note: `slow for ${((slowUntilMs - fromMs) / 1_000).toFixed(1)} s, ${all.filter(({ error }) => error).length} failures in all`,
    }
  })

const stalls = ms => sim.sleep(ms)
blip('stall-callers', '1 of 2 stalls for 3 s, 20 callers, 65 % busy', stalls, {
  ms: 40,
  perSecond: 32,
  callers: 20,
  timeoutMs: 1_000,
})
blip('stall-one', '1 of 2 stalls for 3 s, 65 % busy', stalls, { ms: 20, perSecond: 65, timeoutMs: 1_000 })
blip('blip-of-2', '1 of 2 throws for 3 s, 65 % busy', throws, { ms: 20, perSecond: 65, timeoutMs: 1_000 })
blip('blip-default', '1 of 2 throws for 10 s, 65 % busy, default timeout', throws, {
  ms: 20,
  perSecond: 65,
  badMs: 10_000,
  seconds: 50,
})
blip('blip-callers', '1 of 2 throws for 10 s, 10 callers, 65 % busy', throws, {
  ms: 20,
  perSecond: 65,
  callers: 10,
  timeoutMs: 2_000,
  badMs: 10_000,
})

const rolling = (name, text, cold) =>
  row(name, `3 workers are replaced in turn, 70 % busy, and ${text} for 2 s`, async () => {
    const g = await group(
      times(6, () => undefined),
      { callers: 2 },
    )
    const old = times(3, w => g.workers[w].respond('x', serial(20)))
    await sim.run(300)
    for (const w of [0, 1, 2])
      sim.at(sim.nowMs + 3_000 + 6_000 * w, () => {
        const [work, warmAtMs] = [serial(20), sim.nowMs + 2_000]
        g.workers[3 + w].respond('x', () => (sim.nowMs < warmAtMs ? cold(warmAtMs - sim.nowMs) : work()))
        void old[w].close()
      })
    return { calls: await poisson(105, 30, anyOf(g, within(1_000))) }
  })
rolling('roll-throws', 'the new ones throw', throws)
rolling('roll-cold', 'the new ones stall', stalls)

row('batch-then-calls', '1 of 2 throws during a batch, and is repaired before the calls begin, 65 % busy', async () => {
  let isBad = true
  const work = serial(20)
  const g = await group([() => (isBad ? throws() : work()), serial(20)])
  await burst(600, to(g))
  isBad = false
  await sim.run(5_000)
  return { calls: await poisson(65, 30, to(g, within(2_000))) }
})

/** The answers of the nearer worker arrive first, so for a moment it seems to fail alone. */
const invalidBatch = (name, share) =>
  row(name, `both workers reject ${percent(share)} of a batch, before the calls begin, 75 % busy`, async () => {
    let isBatch = true
    const handlers = times(2, () => {
      const work = serial(1_000)
      return () => (isBatch ? random() < share && throws() : work())
    })
    const g = await group(handlers)
    sim.impair({ delayMs: [1, 1] }, { from: 'm2', to: 'm0' })
    await burst(200, to(g))
    isBatch = false
    await sim.run(1_000)
    return { calls: await stream(1.5, 24, to(g, within(5_000))) }
  })
invalidBatch('invalid-batch', 1)
invalidBatch('invalid-half', 0.5)

const lowLimit = (name, text, outagesMs) =>
  row(name, `${text}, openRequestsMax 1, 80 % busy`, async () => {
    const handlers = outagesMs.map(ms => () => (g.age() > 2_000 && g.age() < 2_000 + ms ? throws() : sim.sleep(100)))
    const g = await group(handlers, { options: { openRequestsMax: 1 } })
    const calls = await stream(16, 32, to(g, within(2_000)))
    return { calls: calls.slice(16 * 4) }
  })
lowLimit('blip-limit', '1 of 2 throws for 1 s', [1_000, 0])
lowLimit('blip-limit-all', 'both throw, and one for 1 s longer', [1_500, 500])

row('broken-jobs', '1 of 2 throws for good, 100 jobs of 5 s with openRequestsMax 1', async () => {
  const g = await group([throws, takes(5_000)], { options: { openRequestsMax: 1 } })
  return { calls: await burst(100, to(g, within(Infinity))) }
})
