import { AsyncLocalStorage } from 'node:async_hooks'
import { TopicBus } from 'tutti/bus'
import { beforeEach, describe, expect, test } from 'vitest'
import { World } from '../../setup/world.js'

let sim: World
beforeEach(() => {
  sim = new World({ seed: 7 })
})

const times = <T>(length: number, each: (i: number) => T) => Array.from({ length }, (_, i) => each(i))
const outcomeOf = (call: Promise<unknown>) => call.catch(({ code }) => code)

/** The caller a, and the workers b and c. `serve` opens a responder whose handler replies with the worker's name. */
async function shop() {
  const [a, b, c] = await Promise.all([...'abc'].map(name => sim.member(name, { expect: 3 })))
  const caller = new TopicBus(a)
  const ran: unknown[] = []
  const serve = (group = b, runningMax = 1, ms = 100) => {
    const handler = (data: unknown) => {
      ran.push(data)
      return sim.sleep(ms).then(() => group.self.name)
    }
    return new TopicBus(group).respond('x', handler, { runningMax })
  }
  /** Resolves once the requests have reached a worker. */
  const send = async (count: number, optionsOf = (_: number) => ({})) => {
    await sim.run(300)
    const outcomes = Promise.all(times(count, i => outcomeOf(caller.request('x', i, optionsOf(i)))))
    await sim.run(10)
    return () => sim.until(outcomes)
  }
  return {
    a,
    b,
    c,
    caller,
    ran,
    serve,
    send,
    statsAtB: () => b.stats().requests.find(({ pattern }) => pattern === 'x'),
  }
}

test.each([0, -1, 1.5, Number.NaN, '2', null])('cannot be %s', async runningMax => {
  const bus = new TopicBus(await sim.member('a'))
  expect(() => bus.respond('x', () => {}, { runningMax })).toThrow(/^runningMax must be a whole number/)
})

test('further requests wait in order, and are counted', async () => {
  const { b, ran, serve, send, statsAtB } = await shop()
  serve(b, 2)
  const outcomes = await send(10)
  expect(statsAtB()).toMatchObject({ running: 2, queued: 8 })
  expect(await outcomes()).toEqual(times(10, () => 'b'))
  expect(ran).toEqual(times(10, i => i))
  expect(statsAtB()).toMatchObject({ running: 0, queued: 0, handled: { replied: 10 } })
})

test('a request that is given up leaves the queue at once, and never runs', async () => {
  const { ran, serve, send, statsAtB } = await shop()
  serve()
  const outcomes = await send(4, i => [{}, { timeoutMs: 30 }, { signal: sim.timeout(40) }, {}][i])
  await sim.run(50)
  expect(statsAtB()).toMatchObject({ queued: 1, handled: { 'given-up': 2 } })
  expect(await outcomes()).toEqual(['b', 'ERR_TUTTI_TIMEOUT', 'ERR_TUTTI_ABORTED', 'b'])
  expect(ran).toEqual([0, 3])
})

test('the requests of a caller that has crashed never run', async () => {
  const { b, ran, serve, send, statsAtB } = await shop()
  serve(b, 1, 1_500)
  await send(5)
  sim.crash('a')
  await sim.run(4_000)
  expect([ran, statsAtB()]).toMatchObject([[0], { running: 0, queued: 0 }])
})

test('only the excess of an overload fails', { tags: 'slow' }, async () => {
  const { b, caller, serve } = await shop()
  serve(b, 2)
  const calls = []
  for (let i = 0; i < 500; i++, await sim.run(40)) calls.push(outcomeOf(caller.request('x', i, { timeoutMs: 1_000 })))
  const failures = (await sim.until(Promise.all(calls))).slice(250, 450).filter(outcome => outcome !== 'b')
  expect(failures.length / 200).toBeCloseTo(0.2, 1)
})

test('a long wait is reported at the worker', async () => {
  const { serve, send } = await shop()
  serve()
  const outcomes = await send(30)
  await sim.run(1_500)
  expect(sim.waits.b).toBeUndefined()
  await outcomes()
  expect(sim.waits.b).toMatchObject({
    call: 'request',
    reason: 'requests',
    remedy: expect.stringContaining('runningMax'),
  })
})

test('a handler that has waited runs in the context of `respond`', async () => {
  const { b, send } = await shop()
  const [storage, seen] = [new AsyncLocalStorage(), new Set()]
  const handler = (data: unknown) => {
    seen.add(storage.getStore())
    storage.enterWith(data)
    return sim.sleep(10)
  }
  storage.run('respond', () => new TopicBus(b).respond('x', handler, { runningMax: 1 }))
  await (await send(5))()
  storage.disable()
  expect([...seen]).toEqual(['respond'])
})

describe.each(['closes', 'leaves'])('if the worker %s', how => {
  const stop = (group, responder) => (how === 'closes' ? responder.close() : group.leave())

  test('its queue goes to another responder', async () => {
    const { b, c, ran, serve, send } = await shop()
    const responder = serve()
    const outcomes = await send(20)
    serve(c, 20)
    const fromMs = sim.nowMs
    await sim.until(stop(b, responder))
    expect(sim.nowMs - fromMs).toBeLessThan(400)
    expect((await outcomes()).join('')).toMatch(/^b{1,3}c+$/)
    expect(ran).toEqual(times(20, i => i))
  })

  test('it finishes its queue if there is no other', async () => {
    const { b, serve, send } = await shop()
    const responder = serve()
    const outcomes = await send(15)
    await sim.until(stop(b, responder))
    expect(await outcomes()).toEqual(times(15, () => 'b'))
  })

  test('a responder that opens later takes the rest', async () => {
    const { b, c, serve, send } = await shop()
    const responder = serve()
    const outcomes = await send(15)
    void sim.sleep(500).then(() => serve(c, 20))
    await sim.until(stop(b, responder))
    expect((await outcomes()).join('')).toMatch(/^b{5,8}c+$/)
  })

  test('together with the only other one, each finishes its own queue', async () => {
    const { b, c, serve, send } = await shop()
    const responders = [serve(), serve(c)]
    const outcomes = await send(20)
    await sim.until(Promise.all([b, c].map((group, i) => stop(group, responders[i]))))
    expect((await outcomes()).sort().join('')).toBe('b'.repeat(10) + 'c'.repeat(10))
  })
})

test('requests that have not begun when the time of `leave` is up go to the next worker', async () => {
  const { b, c, ran, serve, send } = await shop()
  serve(b, 1, 700)
  const outcomes = await send(12)
  await sim.until(b.leave())
  serve(c, 20)
  expect(await outcomes()).toEqual([...times(7, () => 'b'), 'ERR_TUTTI_FATE_UNKNOWN', ...times(4, () => 'c')])
  expect(ran).toEqual(times(12, i => i))
})
