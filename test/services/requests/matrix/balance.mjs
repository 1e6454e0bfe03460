// One bad worker among good ones, and failures for which no worker is to blame.
import { TopicBus } from 'tutti/bus'
import {
  anyOf,
  burst,
  group,
  hangs,
  hangsUntilAborted,
  join,
  part,
  percent,
  poisson,
  random,
  row,
  serial,
  sim,
  stream,
  takes,
  throws,
  timed,
  times,
  to,
  within,
} from './kit.mjs'

const oneBad = (name, text, bad, { healthy = 4, ms = 50, perSecond, seconds, callers, timeoutMs, stepMs }) =>
  row(name, text, async () => {
    let isBad = false
    const handler = bad()
    const g = await group(
      [(...args) => (isBad ? handler(...args) : sim.sleep(ms)), ...times(healthy, () => takes(ms))],
      { callers },
    )
    await burst(30 * g.callers.length, to(g))
    isBad = true
    return { calls: await stream(perSecond, seconds, to(g, within(timeoutMs)), stepMs) }
  })

const failsFor = share => () => () => random() < share && throws()
oneBad('broken', '1 of 5 throws, 500/s', () => throws, { perSecond: 500, seconds: 5, stepMs: 10 })
oneBad('broken-1/s', '1 of 5 throws, 1/s', () => throws, { perSecond: 1, seconds: 150 })
oneBad('broken-callers', '1 of 5 throws, 6 callers', () => throws, {
  perSecond: 120,
  seconds: 20,
  callers: 6,
  stepMs: 25,
})

row('broken-burst', '1 of 5 throws, a burst of 5,000', async () => ({
  calls: await burst(5_000, to(await group([throws, ...times(4, () => takes(50))]))),
}))
oneBad('mostly', '1 of 5 answers at once, and throws for 75 %', failsFor(0.75), {
  ms: 100,
  perSecond: 200,
  seconds: 10,
  stepMs: 20,
})
oneBad('mostly-busy', 'the same with handlers of 2 s', failsFor(0.75), {
  ms: 2_000,
  perSecond: 200,
  seconds: 20,
  stepMs: 50,
})
oneBad('partly', 'the same with 40 %', failsFor(0.4), { ms: 100, perSecond: 200, seconds: 10, stepMs: 20 })

const three = { healthy: 2, ms: 200, perSecond: 100, seconds: 45, timeoutMs: 1_000, stepMs: 50 }
oneBad('late', '1 of 3 answers too late', () => takes(1_200), three)
oneBad('hung', '1 of 3 hangs', () => hangs, three)
oneBad('hung-signal', '1 of 3 hangs until its signal', () => hangsUntilAborted, three)
oneBad('late-1/s', '1 of 3 answers too late, 1/s', () => takes(1_200), {
  ...three,
  perSecond: 1,
  seconds: 150,
  stepMs: 1_000,
})
oneBad('hung-1/s', '1 of 3 hangs, 1/s', () => hangs, { ...three, perSecond: 1, seconds: 150, stepMs: 1_000 })
oneBad('hung-5/s', '1 of 3 hangs, 5/s, handlers of 0.9 s', () => hangs, {
  ...three,
  ms: 900,
  perSecond: 5,
  seconds: 100,
  stepMs: 200,
})

row('hung-topics', '1 of 2 hangs, with 30 topics', async () => {
  const { callers, workers } = await group([undefined, undefined])
  for (let i = 0; i < 30; i++)
    for (const [w, bus] of workers.entries()) bus.respond(`x${i}`, w ? () => {} : hangsUntilAborted)
  await sim.run(300)
  return { calls: await stream(2, 30, i => callers[0].request(`x${i % 30}`, i, { timeoutMs: 300 })) }
})

const ordinary = (name, share, text, slowestMs) =>
  row(name, `${percent(share)} ordinary errors${text}`, async () => ({
    calls: await stream(500, 5, to(await group(times(5, i => serial(i ? 5 : slowestMs, share))))),
  }))
ordinary('errors', 0.3, '', 5)
ordinary('errors-slow', 0.3, ', one slow worker', 50)
ordinary('errors-60', 0.6, '', 5)
ordinary('errors-60-slow', 0.6, ', one slow worker', 50)
ordinary('all-fail', 1, ', one slow worker', 50)

row('errors-jobs', '30 % ordinary errors, 1,000 jobs with openRequestsMax 1', async () => {
  const g = await group(
    times(4, () => serial(100, 0.3)),
    { options: { openRequestsMax: 1 } },
  )
  return { calls: await burst(1_000, to(g, within(Infinity))) }
})

row('long-polls', 'long polls at 2 of 3 workers', async () => {
  const g = await group(times(3, () => serial(5)))
  for (const bus of g.workers.slice(1)) bus.respond('poll', hangs)
  times(200, () => timed(g.callers[0].request('poll', 0, { timeoutMs: Infinity })))
  await sim.run(300)
  return { calls: await stream(400, 3, to(g)) }
})

row('turns', 'responders come and go, one call at a time', async () => {
  const counts = [0, 0, 0]
  const handlerAt = w => i => {
    counts[w]++
    for (const pattern of [`session.${i}`, `x.${i}`]) g.workers[w].respond(pattern, () => {})
  }
  const g = await group(times(3, handlerAt))
  return { calls: await stream(20, 4.5, to(g)), shares: counts }
})

oneBad('hung-fast', '1 of 3 hangs, 1,000/s', () => hangs, {
  healthy: 2,
  ms: 100,
  perSecond: 1_000,
  seconds: 6,
  timeoutMs: 300,
  stepMs: 10,
})
oneBad('hung-of-2', '1 of 2 hangs', () => hangs, { ...three, healthy: 1 })
oneBad('broken-of-2', '1 of 2 throws', () => throws, { ...three, healthy: 1, seconds: 20 })

row('hung-and-errors', '1 of 2 hangs, the other throws for 5 s and is then repaired', async () => {
  const g = await group([hangs, () => (g.age() < 5_000 ? throws() : sim.sleep(20))])
  return { calls: part(await poisson(50, 30, to(g, within(2_000))), 0.2, 1) }
})

row('hung-errors', '70 % ordinary errors, and 1 of 3 hangs', async () => {
  const good = () => sim.sleep(50).then(() => random() < 0.7 && throws())
  const calls = await poisson(10, 90, to(await group([hangs, good, good]), within(500)))
  return { calls, note: `${calls.filter(({ error }) => error?.code === 'ERR_TUTTI_TIMEOUT').length} timeouts` }
})

row('unequal', 'workers of unequal speed, 6 callers, a short timeout', async () => ({
  calls: await poisson(
    75,
    30,
    anyOf(
      await group(
        [20, 30, 100].map(ms => serial(ms)),
        { callers: 6 },
      ),
      within(400),
    ),
  ),
}))
row('bad-key', 'one key fails everywhere and is tried three times, 80 % busy', async () => {
  const failingForOneKey = work => i => (i % 5 ? work() : throws())
  const g = await group(times(3, () => failingForOneKey(serial(30))))
  const request = to(g, within(1_000))
  return {
    calls: await poisson(100, 20, i =>
      request(i)
        .catch(() => request(i))
        .catch(() => request(i)),
    ),
  }
})

row('rare-hung', '1 of 3 hangs, 20 callers that each send every 10 s', async () => ({
  calls: await poisson(2, 100, anyOf(await group([hangs, takes(50), takes(50)], { callers: 20 }), within(1_000))),
}))
row('short-lived', '60 callers send one request each to 5 workers', async () => {
  const counts = times(5, () => 0)
  await group(
    times(5, w => () => void counts[w]++),
    { callers: 0 },
  )
  const calls = []
  for (let i = 0; i < 60; i++) {
    const member = await join(`c${i}`)
    calls.push(await sim.until(timed(new TopicBus(member).request('x', i))))
    await sim.until(member.leave())
  }
  return { calls, shares: counts }
})

row(
  'wildcard-hung',
  'a wildcard responder hangs, beside exact ones for half of the topics, which are counted',
  async () => {
    const { callers, workers } = await group([undefined, undefined, undefined])
    workers[0].respond('t.*', hangs)
    for (const bus of workers.slice(1)) bus.respond('t.a', takes(200))
    await sim.run(300)
    const calls = await stream(40, 30, i => callers[0].request(i % 2 ? 't.b' : 't.a', i, { timeoutMs: 300 }))
    return { calls: calls.filter((_, i) => i % 2 === 0) }
  },
)
