// How requests by topic share their responders, and what happens when those are overloaded, slow or broken.
import type { Group } from 'tutti'
import { type BusOptions, TopicBus } from 'tutti/bus'
import { beforeEach, describe, expect, test } from 'vitest'
import { SeededRandom } from '../../../src/sim/random.js'
import { World } from '../../setup/world.js'

let sim: World
beforeEach(() => {
  sim = new World({ seed: 7 })
})

const NEVER = () => new Promise(() => {})
const BROKEN = () => {
  throw new Error('no database')
}
const times = <T>(length: number, each: (i: number) => T) => Array.from({ length }, (_, i) => each(i))

async function busesOf(names: string, options: BusOptions = {}) {
  const groups: Group[] = []
  for (const name of names) groups.push(await sim.member(name))
  await sim.runUntil(() => groups.every(({ view }) => view.members.length === names.length))
  await sim.run(200)
  return groups.map(group => new TopicBus(group, options))
}

function timed(reply: Promise<unknown>) {
  const startMs = sim.nowMs
  const ended = (outcome: object) => ({ ...outcome, tookMs: sim.nowMs - startMs })
  return reply.then(
    value => ended({ value }),
    error => ended({ error }),
  )
}

const burst = (count: number, request: (i: number) => Promise<unknown>) =>
  sim.until(Promise.all(times(count, i => timed(request(i)))))

/** Makes requests at a steady rate, whatever becomes of them. */
async function stream(
  perSecond: number,
  ms: number,
  request: (i: number) => Promise<unknown>,
  stepMs = 1_000 / perSecond,
) {
  const outcomes = []
  for (let atMs = stepMs; atMs <= ms; atMs += stepMs) {
    while (outcomes.length < (perSecond * atMs) / 1_000) outcomes.push(timed(request(outcomes.length)))
    await sim.run(stepMs)
    sim.trace.length = 0
  }
  return sim.until(Promise.all(outcomes))
}

const failedShare = outcomes => outcomes.filter(({ error }) => error).length / outcomes.length
const p99Ms = outcomes => outcomes.map(({ tookMs }) => tookMs).sort((a, b) => b - a)[Math.floor(outcomes.length / 100)]

/** A handler that works on one request at a time. */
function oneAtATime(ms: number, finish = () => {}) {
  let freeAtMs = 0
  return async () => {
    freeAtMs = Math.max(freeAtMs, sim.nowMs) + ms
    await sim.sleep(freeAtMs - sim.nowMs)
    return finish()
  }
}

describe('17 % more requests than the responder can take', () => {
  test.each([
    ['handlers of 3 s', 100, 80_000, () => () => sim.sleep(3_000)],
    ['handlers of 6 s', 50, 80_000, () => () => sim.sleep(6_000)],
    ['a worker that handles one at a time', 100, 100_000, () => oneAtATime(11.7)],
  ])('fail in proportion with %s', { tags: 'slow' }, async (_, perSecond, ms, handler) => {
    const [a, b] = await busesOf('ab')
    b.respond('x', handler())
    const outcomes = await stream(perSecond, ms, () => a.request('x'), 200)
    expect(failedShare(outcomes.slice(-25 * perSecond, -10 * perSecond))).toBeLessThan(0.22)
  })

  test.each([
    ['timeoutMs', () => ({ timeoutMs: 500 })],
    ['a signal that times out', () => ({ signal: sim.timeout(500) })],
  ])('fail in proportion under a lower limit and %s', async (_, options) => {
    const [a, b] = await busesOf('ab', { openRequestsMax: 8 })
    b.respond('x', () => sim.sleep(93))
    const outcomes = await stream(100, 5_000, () => a.request('x', 0, options()), 20)
    expect(failedShare(outcomes.slice(-200))).toBeLessThan(0.22)
  })

  test('all succeed with a higher limit', { tags: 'slow' }, async () => {
    const [a, b] = await busesOf('ab', { openRequestsMax: Number.POSITIVE_INFINITY })
    b.respond('x', () => sim.sleep(3_000))
    const outcomes = await stream(100, 10_000, () => a.request('x'), 200)
    expect([failedShare(outcomes), p99Ms(outcomes)]).toEqual([0, expect.closeTo(3_000, -1)])
  })
})

describe('the queue behind the limit', () => {
  /** A responder with one place, whose handler takes 100 ms. */
  async function narrow() {
    const [a, b, c] = await busesOf('abc', { openRequestsMax: 1 })
    const ran: unknown[] = []
    const handler = (data: unknown) => {
      ran.push(data)
      return sim.sleep(100)
    }
    b.respond('x', handler)
    await sim.until(a.request('x'))
    ran.length = 0
    return { a, c, ran, handler }
  }

  test('keeps the order and the limit in a burst of 10,000', { tags: 'slow' }, async () => {
    const [a, b] = await busesOf('ab')
    const ran: unknown[] = []
    let [running, most] = [0, 0]
    b.respond('x', async i => {
      ran.push(i)
      most = Math.max(most, ++running)
      await sim.sleep(200)
      running--
    })
    expect(failedShare(await burst(10_000, i => a.request('x', i)))).toBe(0)
    expect([most, ran]).toEqual([256, times(10_000, i => i)])
  })

  /** Twice as many requests as the responder can take. */
  const overload = (a: TopicBus, ms: number) => stream(20, ms, i => a.request('x', i, { timeoutMs: 420 }))

  test('keeps its order after one timeout', async () => {
    const { a, ran } = await narrow()
    await burst(5, i => a.request('x', i, { timeoutMs: i === 1 ? 50 : 5_000 }))
    expect(ran).toEqual([0, 2, 3, 4])
  })

  test('sends the newest first once several were sent in vain, until it is empty', async () => {
    const { a, ran } = await narrow()
    const outcomes = (await overload(a, 3_000)).slice(30, 50)
    expect(failedShare(outcomes)).toBe(0.5)
    expect(p99Ms(outcomes.filter(({ error }) => !error))).toBeLessThan(160)
    ran.length = 0
    await burst(6, i => a.request('x', i))
    expect(ran).toEqual([0, 1, 2, 3, 4, 5])
  })

  test('keeps its order after an abort, and after the timeout of a request without a responder', async () => {
    const { a, ran } = await narrow()
    const cancel = new AbortController()
    void sim.sleep(50).then(() => cancel.abort())
    void timed(a.request('nobody', 0, { timeoutMs: 50 }))
    await burst(4, i => a.request('x', i, i === 1 ? { signal: cancel.signal } : {}))
    expect(ran).toEqual([0, 2, 3])
  })

  test('neither reorders nor starves the requests without a timeout', async () => {
    const { a, ran } = await narrow()
    const flood = (ms: number) => stream(20, ms, () => a.request('x', 'flood', { timeoutMs: 400 }))
    const patient = times(3, i => sim.sleep(700 + 10 * i).then(() => a.request('x', i, { timeoutMs: Infinity })))
    await flood(3_000)
    await sim.until(Promise.all(patient))
    expect(ran.slice(0, 20).filter(data => data !== 'flood')).toEqual([0, 1, 2])
  })

  test('gives a new responder the newest requests of an overload', async () => {
    const { a, c, handler } = await narrow()
    const first = new Promise(resolve => sim.at(sim.nowMs + 2_010, () => c.respond('x', i => resolve(i) ?? handler(i))))
    await overload(a, 3_000)
    // The requests from 32 to 40 wait by then, but the first of them are about to time out.
    expect(await first).toBeGreaterThan(37)
  })

  test('says that a request was not sent, and names the option', async () => {
    const { a, ran } = await narrow()
    const [, { error }] = await burst(2, i => a.request('x', i, { timeoutMs: i === 1 ? 50 : 5_000 }))
    expect(error.code).toBe('ERR_TUTTI_TIMEOUT')
    expect(error.message).toMatch(/has not been sent.*No handler has run.*openRequestsMax, which is 1$/)
    expect(ran).toEqual([0])
  })
})

describe('openRequestsMax', () => {
  test.each([0, -1, 1.5, Number.NaN, '512', null])('cannot be %s', async openRequestsMax => {
    const group = await sim.member('a')
    expect(() => new TopicBus(group, { openRequestsMax })).toThrow(/^openRequestsMax must be a whole number/)
  })

  test.each([
    [1, 1],
    [4, 256],
    [1_000, 10],
  ])('lets two services ask each other back with the limits %i and %i', async (...limits) => {
    const groups = [await sim.member('a'), await sim.member('b')]
    const buses = groups.map((group, i) => new TopicBus(group, { openRequestsMax: limits[i] }))
    for (const [i, bus] of buses.entries()) bus.respond(`${i}`, depth => depth && bus.request(`${1 - i}`, depth - 1))
    const count = 2 * Math.max(...limits) + 20
    expect(failedShare(await burst(count, i => buses[i % 2].request(`${1 - (i % 2)}`, 2)))).toBe(0)
  })
})

describe('a broken worker among five', () => {
  async function gatewayOfFive() {
    const [gateway, broken, ...healthy] = await busesOf('abcdef')
    for (const bus of healthy) bus.respond('x', () => sim.sleep(50))
    const responder = broken.respond('x', BROKEN)
    await sim.run(100)
    return { gateway, broken, responder }
  }

  test('fails few requests of a stream', async () => {
    const { gateway } = await gatewayOfFive()
    expect(failedShare(await stream(500, 2_000, () => gateway.request('x'), 10))).toBeLessThan(0.025)
  })

  test('fails less than its share of a burst of 5,000', { tags: 'slow' }, async () => {
    const { gateway } = await gatewayOfFive()
    expect(failedShare(await burst(5_000, () => gateway.request('x')))).toBeLessThan(0.16)
  })
})

describe('a worker that fails', () => {
  test('gets its share again within seconds of its repair', async () => {
    const [a, b, c] = await busesOf('abc')
    let isBroken = true
    b.respond('x', () => (isBroken ? BROKEN() : sim.sleep(10).then(() => 'b')))
    c.respond('x', () => sim.sleep(10))
    await stream(100, 1_000, () => a.request('x'))
    isBroken = false
    await stream(100, 8_000, () => a.request('x'), 20)
    expect((await burst(20, () => a.request('x'))).filter(({ value }) => value === 'b')).toHaveLength(10)
  })

  test('does not slow a burst down if all others fail too', async () => {
    const [a, ...workers] = await busesOf('abc', { openRequestsMax: 8 })
    for (const bus of workers) bus.respond('x', BROKEN)
    expect(p99Ms(await burst(300, () => a.request('x')))).toBeLessThan(200)
  })

  test('is still tried while the only other one hangs, and so found once it works', { tags: 'slow' }, async () => {
    const [a, b, c] = await busesOf('abc', { openRequestsMax: 8 })
    const repairedAtMs = sim.nowMs + 10_000
    b.respond('x', () => sim.nowMs < repairedAtMs && BROKEN())
    c.respond('x', NEVER)
    const outcomes = await stream(10, 25_000, () => a.request('x', 0, { timeoutMs: 2_000 }))
    expect(failedShare(outcomes.slice(-100))).toBe(0)
  })

  test.each([
    ['equal workers', 5, 8],
    ['one slow worker', 50, 55],
  ])('for 30 % of ordinary requests is not avoided among %s', { tags: 'slow' }, async (_, slowestMs, limitMs) => {
    const [gateway, ...workers] = await busesOf('abcdef')
    const random = new SeededRandom(1)
    for (const [i, bus] of workers.entries())
      bus.respond(
        'x',
        oneAtATime(i === 0 ? slowestMs : 5, () => random.chance(0.3) && BROKEN()),
      )
    await sim.run(100)
    expect(p99Ms(await stream(500, 4_000, () => gateway.request('x')))).toBeLessThan(limitMs)
  })
})

describe('the balance', () => {
  test('of one topic ignores the long polls of another', async () => {
    const [gateway, ...workers] = await busesOf('abcd')
    for (const bus of workers) bus.respond('x', oneAtATime(5))
    for (const bus of workers.slice(1)) bus.respond('poll', NEVER)
    times(200, () => timed(gateway.request('poll', 0, { timeoutMs: Infinity })))
    await sim.run(100)
    expect(p99Ms(await stream(400, 1_000, () => gateway.request('x')))).toBeLessThan(10)
  })

  test.each([
    ['hang', NEVER],
    [
      'hang until their signal is aborted',
      (_, { signal }) => new Promise((_, no) => (signal.onabort = () => no(signal.reason))),
    ],
  ])('loses one request to a member whose 30 handlers %s', async (_, hang) => {
    const [a, b, c] = await busesOf('abc')
    for (let i = 0; i < 30; i++) b.respond(`x${i}`, hang)
    for (let i = 0; i < 30; i++) c.respond(`x${i}`, () => {})
    await sim.run(100)
    const outcomes = []
    for (let i = 0; i < 60; i++) {
      outcomes.push(...(await burst(1, () => a.request(`x${i % 30}`, 0, { timeoutMs: 300 }))))
      await sim.run(5)
    }
    expect(failedShare(outcomes)).toBe(1 / 60)
  })

  test.each([
    ['reply', () => sim.sleep(200)],
    ['failure', (_, { signal }) => sim.sleep(200).then(() => signal.throwIfAborted())],
  ])('recovers as soon as the requests that were given up get their %s', async (_, handler) => {
    const [a, b, c] = await busesOf('abc')
    b.respond('x', (isSlow, request) => (isSlow ? handler(isSlow, request) : sim.sleep(5).then(() => 'b')))
    await burst(50, () => a.request('x', true, { timeoutMs: 150 }))
    c.respond('x', () => sim.sleep(5))
    await sim.run(300)
    expect((await burst(21, () => a.request('x'))).filter(({ value }) => value === 'b').length).toBeGreaterThan(9)
  })

  test('does not flood a new worker if users cancel 5 % of their requests', { tags: 'slow' }, async () => {
    const [gateway, ...workers] = await busesOf('abcd')
    const request = (i: number) => gateway.request('x', i, i % 20 === 0 ? { signal: sim.timeout(3) } : {})
    for (const bus of workers.slice(1)) bus.respond('x', oneAtATime(6))
    await stream(300, 8_000, request)
    workers[0].respond('x', oneAtATime(6))
    expect(p99Ms(await stream(300, 2_000, request))).toBeLessThan(15)
  })

  test('forgets a request without an answer after 30 s', { tags: 'slow' }, async () => {
    const [a, b, c] = await busesOf('abc')
    b.respond('x', hangs => (hangs ? NEVER() : 'b'))
    await burst(1, () => a.request('x', true, { timeoutMs: 300 }))
    c.respond('x', () => 'c')
    const inTurn = async () => [await sim.until(a.request('x')), await sim.until(a.request('x'))].sort()
    await sim.run(29_000)
    expect(await inTurn()).toEqual(['c', 'c'])
    await sim.run(1_000)
    expect(await inTurn()).toEqual(['b', 'c'])
  })
})
