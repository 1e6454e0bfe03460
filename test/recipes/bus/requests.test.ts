import { AsyncLocalStorage } from 'node:async_hooks'
import { type Group, type JoinOptions, openGroup } from 'tutti'
import { TopicBus } from 'tutti/bus'
import { leader } from 'tutti/leader'
import { beforeEach, describe, expect, test } from 'vitest'
import { ByzantineWorld } from '../../setup/byzantine-world.js'
import { World } from '../../setup/world.js'
import { allowWarnings } from '../../warnings/warnings.js'

let sim: World
beforeEach(() => {
  sim = new World({ seed: 7 })
})

const NEVER = () => new Promise(() => {})
const outcomeOf = (reply: Promise<unknown>) => reply.catch(error => error.code)
const times = <T>(length: number, each: (i: number) => T) => Array.from({ length }, (_, i) => each(i))
const all = (replies: Promise<unknown>[]) => sim.until(Promise.all(replies.map(outcomeOf)))

function tally(values: unknown[]) {
  const counts = {}
  for (const value of values) counts[`${value}`] = (counts[`${value}`] ?? 0) + 1
  return counts
}

async function busesOf(names: string, options: JoinOptions = {}) {
  const groups: Group[] = []
  for (const name of names) groups.push(await sim.member(name, options))
  await sim.runUntil(() => groups.every(({ view }) => view.members.length === names.length))
  return { groups, buses: groups.map(group => new TopicBus(group)) }
}

describe('a request', () => {
  test('carries values, and names its topic and caller', async () => {
    const [a, b] = (await busesOf('ab')).buses
    b.respond('price.*', (data, { topic, from }) => ({ data, topic, from: from.name }))
    const data = new Map([[1n, new Date(5)]])
    expect(await sim.until(a.request('price.pear', data))).toEqual({ data, topic: 'price.pear', from: 'a' })
    expect(await sim.until(b.request('price.fig'))).toEqual({ data: undefined, topic: 'price.fig', from: 'b' })
  })

  test('reaches neither a subscriber nor a bus with another name', async () => {
    const { groups, buses } = await busesOf('ab')
    const seen: unknown[] = []
    buses[1].subscribe('>', { callback: message => seen.push(message) })
    new TopicBus(groups[1], 'other').respond('>', data => seen.push(data))
    expect(await all([buses[0].request('x', 1, { timeoutMs: 500 })])).toEqual(['ERR_TUTTI_NO_LISTENER'])
    expect(seen).toEqual([])
  })

  test('waits for a responder, and says so only if it will not fail soon', async () => {
    const [a, b] = (await busesOf('ab')).buses
    const replies = [a.request('x'), a.request('y', 1, { timeoutMs: Number.POSITIVE_INFINITY })].map(outcomeOf)
    await sim.run(9_900)
    expect(sim.waits.a).toBeUndefined()
    await sim.run(1_000)
    expect(sim.waits.a).toMatchObject({ call: 'request', reason: 'responder', remedy: expect.stringContaining("'y'") })
    b.respond('*', () => 'at last')
    expect(await all(replies)).toEqual(['ERR_TUTTI_NO_LISTENER', 'at last'])
  })

  test('can be made and answered while the member is joining', async () => {
    const { groups } = await busesOf('a')
    const [b, c] = [...'bc'].map(name => new TopicBus(sim.start('orders', sim.optionsOf(name), openGroup)))
    b.respond('x', () => 'b')
    expect(await all([c.request('x'), new TopicBus(groups[0]).request('x')])).toEqual(['b', 'b'])
  })

  test('runs its handler in the asynchronous context of `respond`', async () => {
    const [a, b] = (await busesOf('ab')).buses
    const storage = new AsyncLocalStorage()
    storage.run('responder', () => b.respond('x', () => storage.getStore()))
    expect(await sim.until(storage.run('caller', () => a.request('x')))).toBe('responder')
    storage.disable()
  })
})

describe('the load', () => {
  test('of a first burst is spread evenly, whatever the patterns, and also to the caller itself', async () => {
    const { buses } = await busesOf('abc')
    for (const [i, pattern] of ['price.pear', 'price.*', '>'].entries()) buses[i].respond(pattern, () => 'abc'[i])
    await sim.run(10)
    expect(tally(await all(times(90, () => buses[0].request('price.pear'))))).toEqual({ a: 30, b: 30, c: 30 })
  })

  test('of a member that has just joined is sent at once, and spread evenly', async () => {
    const { buses } = await busesOf('abc')
    for (const [i, bus] of buses.entries()) bus.respond('x', () => 'abc'[i])
    const client = new TopicBus(await sim.member('client', { voter: false }))
    const startMs = sim.nowMs
    expect(tally(await all(times(90, () => client.request('x'))))).toEqual({ a: 30, b: 30, c: 30 })
    expect(sim.nowMs - startMs).toBeLessThan(20)
  })

  test('of a member that has just joined also reaches a worker whose announcement is late', async () => {
    const { buses } = await busesOf('abc')
    const work = (name: string) => () => sim.sleep(200).then(() => name)
    for (const [i, bus] of buses.slice(0, 2).entries()) bus.respond('x', work('abc'[i]), { runningMax: 1 })
    const client = new TopicBus(await sim.member('client', { voter: false }))
    const replies = times(30, () => client.request('x'))
    await sim.run(20)
    buses[2].respond('x', work('c'), { runningMax: 1 })
    expect(tally(await all(replies))).toEqual({ a: 10, b: 10, c: 10 })
  })

  test('of a member that has just joined is not held back if that would use up its timeout', async () => {
    const [worker] = (await busesOf('ab')).buses
    worker.respond('x', () => sim.sleep(450).then(() => 'a'))
    const client = new TopicBus(await sim.member('client', { voter: false }))
    expect(tally(await all(times(20, () => client.request('x', null, { timeoutMs: 500 }))))).toEqual({ a: 20 })
  })

  test('avoids a responder whose handler hangs, even after the timeout', async () => {
    const [a, b, c] = (await busesOf('abc')).buses
    b.respond('x', NEVER)
    c.respond('x', () => 'c')
    await sim.run(200)
    const outcomes = []
    for (let i = 0; i < 20; i++) outcomes.push(...(await all([a.request('x', i, { timeoutMs: 300 })])))
    expect(tally(outcomes)).toEqual({ c: 19, ERR_TUTTI_TIMEOUT: 1 })
  })

  test('is limited to 256 open requests for each responder, and the rest report that they wait', async () => {
    const [a, b] = (await busesOf('ab')).buses
    const held: (() => void)[] = []
    b.respond('poll', i => new Promise(resolve => held.push(() => resolve(i))))
    b.respond('health', () => 'ok')
    const polls = times(600, i => a.request('poll', i))
    expect(await sim.until(a.request('health'), 200)).toBe('ok')
    await sim.run(3_000)
    expect(held).toHaveLength(256)
    expect(sim.waits.a).toMatchObject({ call: 'request', reason: 'requests', members: ['b'] })
    for (let i = 0; i < 600; i++) {
      await sim.runUntil(() => held.length > i)
      held[i]()
    }
    expect(await all(polls)).toEqual(times(600, i => i))
  })

  test('of two services that ask each other back does not deadlock', async () => {
    const [a, b] = (await busesOf('ab')).buses
    a.respond('a', depth => (depth === 0 ? 'done' : a.request('b', depth - 1)))
    b.respond('b', depth => b.request('a', depth))
    expect(tally(await all(times(600, () => a.request('b', 2))))).toEqual({ done: 600 })
  })
})

describe('a request rejects', () => {
  test.each([
    [
      Object.assign(new RangeError('sold out'), { code: 'EMPTY' }),
      { name: 'RangeError', message: 'sold out', code: 'EMPTY' },
    ],
    ['just text', { name: 'Error', message: 'just text' }],
    [undefined, { name: 'Error', message: 'undefined' }],
  ])('with what its handler threw: %s', async (thrown, cause) => {
    const [a, b] = (await busesOf('ab')).buses
    b.respond('x', () => Promise.reject(thrown))
    await expect(sim.until(a.request('x'))).rejects.toMatchObject({ code: 'ERR_TUTTI_ANSWER', cause })
  })

  test("with ERR_TUTTI_ANSWER if a nested request finds nobody, or the reply can't be encoded", async () => {
    const [a, b] = (await busesOf('ab')).buses
    b.respond('nested', () => b.request('nobody', 0, { timeoutMs: 50 }))
    b.respond('function', () => () => {})
    const errors = await sim.until(Promise.all(['nested', 'function'].map(topic => a.request(topic).catch(e => e))))
    expect(errors).toMatchObject([
      { code: 'ERR_TUTTI_ANSWER', cause: { code: 'ERR_TUTTI_NO_LISTENER' } },
      { code: 'ERR_TUTTI_ANSWER', message: expect.stringContaining('cannot encode') },
    ])
  })

  test('at its timeout or signal, and names the member', async () => {
    const [a, b] = (await busesOf('ab')).buses
    b.respond('x', NEVER)
    const startMs = sim.nowMs
    const replies = [{ timeoutMs: 700 }, { signal: sim.timeout(500) }].map(how => a.request('x', 0, how).catch(e => e))
    const message = expect.stringContaining("the request to 'x' has had no reply from b")
    expect(await sim.until(Promise.all(replies))).toMatchObject([
      { code: 'ERR_TUTTI_TIMEOUT', message },
      { code: 'ERR_TUTTI_ABORTED', message },
    ])
    expect(sim.nowMs - startMs).toBeCloseTo(700, -1)
  })

  test('without running if it was still queued when its signal or timeout ended the earlier ones', async () => {
    const [a, b] = (await busesOf('ab')).buses
    let runs = 0
    b.respond('x', () => new Promise(() => runs++))
    for (const how of [{ signal: sim.timeout(500) }, { timeoutMs: 500 }])
      await all(times(300, () => a.request('x', 0, how)))
    await sim.run(100)
    expect(runs).toBe(2 * 256)
  })

  test('if its responder crashes, and does not go to another one', async () => {
    const { buses } = await busesOf('abc')
    const ran: string[] = []
    for (const i of [1, 2])
      buses[i].respond('x', () => {
        ran.push('abc'[i])
        return NEVER()
      })
    const reply = outcomeOf(buses[0].request('x'))
    await sim.runUntil(() => ran.length > 0)
    sim.crash(ran[0])
    expect(await sim.until(reply)).toBe('ERR_TUTTI_FATE_UNKNOWN')
    expect(ran).toHaveLength(1)
  })

  test('once its bus is closed or its member has left, unless it has been sent', async () => {
    const { groups, buses } = await busesOf('abc')
    const [a, b, c] = buses
    b.respond('slow', () => sim.sleep(500).then(() => 'late'))
    const replies = [a.request('slow'), a.request('nobody'), c.request('nobody')].map(outcomeOf)
    await sim.run(300)
    a.close()
    void groups[2].leave()
    expect(await all([...replies, a.request('slow')])).toEqual(['late', ...times(3, () => 'ERR_TUTTI_LEFT')])
    expect(() => a.respond('x', () => {})).toThrow('this bus is closed')
  })

  test('with wrong arguments', async () => {
    const [bus] = (await busesOf('a')).buses
    const wrong: [() => unknown, string][] = [
      [() => bus.request('price.*'), 'wildcard'],
      [() => bus.request(7 as never), 'topic'],
      [() => bus.request('x', () => {}), 'cannot encode'],
      [() => bus.request('x', new Uint8Array(2 ** 25)), 'is over the maximum'],
      [() => bus.request('x', 1, { timeout: 5 } as never), 'unknown option timeout'],
      [() => bus.request('x', 1, { timeoutMs: -1 }), 'timeoutMs'],
      [() => bus.respond('>.x', () => {}), '>'],
      [() => bus.respond('x', 'text' as never), 'function'],
    ]
    for (const [call, text] of wrong) await expect((async () => call())(), text).rejects.toThrow(text)
  })

  test('in a Byzantine group', { tags: 'slow' }, async () => {
    const world = new ByzantineWorld()
    const [{ group }] = await world.startAll()
    const bus = new TopicBus(group)
    await expect(bus.request('x')).rejects.toMatchObject({ code: 'ERR_TUTTI_UNSUPPORTED' })
    expect(() => bus.respond('x', () => {})).toThrow('requests by topic')
  })
})

describe('a responder that stops', () => {
  test.each(['close', 'signal', 'bus.close', 'leave'])('through %s fails no request', async how => {
    const { groups, buses } = await busesOf('abc')
    const stop = new AbortController()
    const ran: unknown[] = []
    const handler = (name: string) => async (i: unknown) => {
      ran.push(i)
      await sim.sleep(20)
      return name
    }
    const responder = buses[1].respond('x', handler('b'), { signal: stop.signal })
    buses[2].respond('x', handler('c'))
    await all([buses[0].request('x', -1)])
    const replies = times(2_000, i => sim.sleep(i / 20).then(() => buses[0].request('x', i)))
    await sim.run(50)
    const ways = { close: responder.close, signal: () => stop.abort(), 'bus.close': () => buses[1].close() }
    void (ways[how] ?? (() => groups[1].leave()))()
    expect(Object.keys(tally(await all(replies))).sort()).toEqual(['b', 'c'])
    expect([ran.length, new Set(ran).size]).toEqual([2_001, 2_001])
    await responder.closed
  })

  test('holds up `leave` for 5 s at most', async () => {
    const { groups, buses } = await busesOf('abc')
    buses[1].respond('x', NEVER)
    const reply = outcomeOf(buses[0].request('x'))
    await sim.run(300)
    const startMs = sim.nowMs
    await sim.until(groups[1].leave())
    expect(sim.nowMs - startMs).toBeCloseTo(5_000, -3)
    expect(await sim.until(reply)).toBe('ERR_TUTTI_FATE_UNKNOWN')
  })

  test('as the leader hands its requests to the next leader, without overlap', async () => {
    const { groups, buses } = await busesOf('abc', { quorumMin: 1 })
    const log: string[] = []
    const handler = (name: string) => async () => {
      log.push(name)
      await sim.sleep(30)
      log.push(name)
    }
    for (const i of [1, 2])
      void leader(groups[i], 'x', ({ signal }) => buses[i].respond('x', handler('abc'[i]), { signal }).closed)
    await all([buses[0].request('x')])
    const replies = times(200, i => sim.sleep(i).then(() => buses[0].request('x')))
    await sim.run(100)
    void groups['abc'.indexOf(log[0])].leave()
    expect(tally(await all(replies))).toEqual({ undefined: 200 })
    expect(log.join('')).toMatch(/^(b+c+|c+b+)$/)
  })
})

describe('the rest of the group', () => {
  test('logs nothing', { tags: 'slow' }, async () => {
    const { groups, buses } = await busesOf('abc', { log: { dir: 'log' } })
    const indexes: unknown[] = []
    groups[2].on('message', ({ index }) => indexes.push(index))
    await sim.until(groups[0].send('', { safe: true }))
    const responder = buses[1].respond('x', () => 1)
    await all(times(10, () => buses[0].request('x')))
    await responder.close()
    await sim.until(groups[0].send('', { safe: true }))
    await sim.run(100)
    expect(indexes[1] - indexes[0]).toBe(1)
  })

  test('need not be reachable by unicast', async () => {
    const { groups, buses } = await busesOf('abcd')
    for (const name of 'bc') sim.cut(name, 'd', { unicastOnly: true })
    buses[1].respond('x', () => 'b')
    expect(await all([buses[2].request('x')])).toEqual(['b'])
    await sim.run(20_000)
    expect(groups[0].view.members).toHaveLength(4)
    await sim.until(groups[1].leave(), 1_000)
  })

  test('is not contacted for its responders to other topics', async () => {
    const { groups, buses } = await busesOf('abcd')
    sim.cut('c', 'd', { unicastOnly: true })
    buses[1].respond('shop.price.*', () => 'b')
    for (let i = 0; i < 200; i++) buses[3].respond(`shop.stock.${i}.*`, () => 'd')
    new TopicBus(groups[3], 'other').respond('>', () => 'other')
    await sim.run(200)
    expect(await all([buses[2].request('shop.price.pear'), buses[0].request('shop.stock.150.x')])).toEqual(['b', 'd'])
    await sim.until(groups[2].leave(), 1_000)
  })

  test('is found at once when it begins to respond to a further topic', async () => {
    const [a, b, c] = (await busesOf('abc')).buses
    b.respond('x.y', () => 'b')
    c.respond('z', () => 'c')
    await all([a.request('x.y')])
    await sim.run(5_000)
    for (const pattern of ['x.y', '*.y']) {
      const responder = c.respond(pattern, () => 'c')
      await sim.run(10)
      expect(tally(await all(times(10, () => a.request('x.y'))))).toEqual({ b: 5, c: 5 })
      await responder.close()
    }
  })

  test('shares a first burst to each topic, and a member that is slow to answer holds up no other topic', async () => {
    const [a, b, c, d] = (await busesOf('abcd')).buses
    for (const pattern of ['x', 'y']) b.respond(pattern, () => 'b')
    c.respond('y', () => 'c')
    d.respond('z', () => 'd')
    sim.cut('a', 'd', { unicastOnly: true })
    await all([a.request('x')])
    void outcomeOf(a.request('z'))
    const replies = [a.request('x'), ...times(10, () => a.request('y'))]
    expect(tally(await sim.until(Promise.all(replies), 20))).toEqual({ b: 6, c: 5 })
  })

  test('finds the responders again after an exclusion', { tags: 'slow' }, async () => {
    allowWarnings('TUTTI_EXCLUDED')
    const { groups, buses } = await busesOf('abc')
    for (const i of [0, 2]) buses[i].respond('abc'[i], () => 'abc'[i])
    const both = () => all([buses[0].request('c'), buses[2].request('a')])
    expect(await both()).toEqual(['c', 'a'])
    const heal = sim.partition(['c'])
    await sim.runUntil(() => groups[0].view.members.length === 2)
    heal()
    await sim.runUntil(() => groups.every(({ view }) => view.members.length === 3 && view.id === groups[0].view.id))
    expect(await both()).toEqual(['c', 'a'])
  })

  test('loses nothing when a group that has only had requests gives way in a merge', { tags: 'slow' }, async () => {
    const heal = sim.partition(['x'])
    const [{ groups }, { buses }] = [await busesOf('ab'), await busesOf('x')]
    await sim.until(groups[0].on('message', () => {}).send('history'))
    groups[1].on('message', () => {})
    buses[0].respond('x', () => 'x')
    await all([buses[0].request('x')])
    heal()
    await sim.runUntil(() => groups[0].view.members.length === 3)
    expect(await all([new TopicBus(groups[0]).request('x')])).toEqual(['x'])
    expect(sim.warnings).toEqual([])
  })
})
