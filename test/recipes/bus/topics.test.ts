import type { Group, JoinOptions } from 'tutti'
import { type Subscription, TopicBus, type TopicMessage } from 'tutti/bus'
import type { Simulation } from 'tutti/sim'
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest'
import { TOPICS_MACHINE } from '../../../src/services/machines/topics.js'
import { ValueReader } from '../../../src/services/msgpack/reader.js'
import { ByzantineWorld } from '../../setup/byzantine-world.js'
import { membersOf, newWorld } from '../../setup/world.js'
import { allowWarnings, guardedLogger } from '../../warnings/warnings.js'

let sim: Simulation
beforeEach(() => {
  sim = newWorld()
})
afterEach(() => vi.restoreAllMocks())

const RETAIN = { retain: true }
const FAST = { order: 'fifo', safe: false } as const
const PADDING = 'x'.repeat(200)
const QUIET = { logger: guardedLogger() }

const textOf = ({ topic, data, retained }: TopicMessage): string => `${topic}=${data}${retained ? ' (retained)' : ''}`

/** Reads a subscription into a log, which ends with 'end' or the code of an error. */
function read(subscription: Subscription, log: string[] = []): string[] {
  const loop = async () => {
    for await (const message of subscription) log.push(textOf(message))
  }
  loop().then(
    () => log.push('end'),
    error => log.push(error.code),
  )
  return log
}

async function busesOf(names: string, options: JoinOptions = {}) {
  const groups = await membersOf(sim, [...names], options)
  return { groups, buses: groups.map(group => new TopicBus(group)) }
}

const join = (name: string, options: JoinOptions = {}): Promise<Group> =>
  sim.join('orders', { packetBytes: 512, name, ...options })

async function retainedAt(bus: TopicBus): Promise<string[]> {
  using subscription = bus.subscribe('>')
  const log = read(subscription)
  await sim.run(200)
  return [...log]
}

describe('a subscription', () => {
  test('gets the topics of its pattern with their publisher, from the call on', { tags: 'slow' }, async () => {
    const { groups, buses } = await busesOf('ab')
    const logs = ['q.*', 'q.>', '*.a.*', 'q.a', '>'].map(pattern => read(buses[1].subscribe(pattern)))
    const first = buses[1].subscribe('q.*').next()
    await sim.until(Promise.all(['q', 'q.a', 'q.a.b', 'q..a', 'q.*'].map((topic, i) => buses[0].publish(topic, i))))
    await sim.run(50)
    expect(logs.map(String)).toEqual([
      'q.a=1,q.*=4',
      'q.a=1,q.a.b=2,q..a=3,q.*=4',
      'q.a.b=2',
      'q.a=1',
      'q=0,q.a=1,q.a.b=2,q..a=3,q.*=4',
    ])
    expect((await first).value).toEqual({ topic: 'q.a', data: 1, from: groups[0].self, retained: false })
  })

  test('gets long topics, and data of its own', async () => {
    const { buses } = await busesOf('a')
    const topics = [31, 32, 255, 256].flatMap(length => ['a', 'b'].map(last => `ü.${last.padStart(length - 3, 'x')}`))
    const [one, other] = [buses[0].subscribe('ü.*'), buses[0].subscribe('>')]
    for (const topic of [...topics, ...topics]) {
      await sim.until(buses[0].publish(topic, { at: new Date(1), bytes: Buffer.from('x') }))
      const [first, second] = await sim.until(Promise.all([one.next(), other.next()]))
      expect(first.value).toMatchObject({ topic, data: { at: new Date(1) } })
      first.value.data.bytes.fill(0)
      expect(String(second.value.data.bytes)).toBe('x')
    }
  })

  test('ends by a loop, by disposal, by its signal, with its bus and with its member', { tags: 'slow' }, async () => {
    const { groups, buses } = await busesOf('ab')
    const abort = new AbortController()
    const [left, disposed] = [buses[0].subscribe('x'), buses[0].subscribe('x')]
    const logs = [disposed, buses[0].subscribe('x', { signal: abort.signal }), buses[0].subscribe('x')].map(each =>
      read(each),
    )
    const unread = buses[1].subscribe('x', { highWaterMark: 1 })
    for (const data of [1, 2, 3]) await sim.until(buses[0].publish('x', data))
    for await (const _ of left) break
    disposed[Symbol.dispose]()
    abort.abort()
    buses[0].close()
    await sim.until(groups[1].leave())
    logs.push(read(unread), read(left))
    await sim.run(10)
    const all = ['x=1', 'x=2', 'x=3']
    expect(logs).toEqual([[...all, 'end'], [...all, 'ERR_TUTTI_ABORTED'], [...all, 'end'], [...all, 'end'], ['end']])
    expect(() => buses[0].subscribe('x')).toThrow('this bus is closed')
  })

  test('may begin while the member is joining, and throws if that fails', async () => {
    allowWarnings('ERR_TUTTI_OPTION')
    const bus = new TopicBus(join('a'))
    const log = read(bus.subscribe('*'))
    await sim.until(Promise.all([bus.publish('x', 1, RETAIN), bus.publish('y', 2), bus.publish('z', 3, RETAIN)]))
    await sim.run(10)
    expect(log).toEqual(['x=1', 'y=2', 'z=3'])
    await expect(new TopicBus(Promise.reject(new Error('no route'))).subscribe('x').next()).rejects.toThrow('no route')
  })

  test('of one bus continues when another one of that name closes', async () => {
    const { groups, buses } = await busesOf('a')
    const other = new TopicBus(groups[0])
    const log = read(other.subscribe('x'))
    const published = buses[0].publish('x', 1, RETAIN)
    buses[0].close()
    await sim.until(Promise.all([published, other.publish('x', 2)]))
    await sim.run(10)
    expect(log.sort()).toEqual(['x=1', 'x=2'])
  })

  test('leaves other topics undecoded, and counts malformed messages', { tags: 'slow' }, async () => {
    const { groups, buses } = await busesOf('ab')
    const log = read(buses[1].subscribe('x'))
    await sim.run(100)
    const decoded = vi.spyOn(ValueReader.prototype, 'readAll')
    await sim.until(buses[0].publish('y', 1))
    await sim.run(10)
    expect(decoded).not.toHaveBeenCalled()
    for (const bytes of [[0x92, 0xa1, 0x78, 0xc1], [0x92, 0xa5, 0x78], [1]])
      await sim.until(groups[0].channel('bus').send(Uint8Array.from(bytes)))
    await sim.until(buses[0].publish('x', 2))
    await sim.run(10)
    expect([log, groups[1].stats().dropped.message]).toEqual([['x=2'], 3])
  })
})

describe('beyond highWaterMark', () => {
  /** Publishes until `count` calls have resolved. */
  function flood(bus: TopicBus, count: number, options: object) {
    const progress = { count: 0 }
    const loop = async () => {
      for (; progress.count < count; progress.count++) await bus.publish('x', PADDING, options)
    }
    return Object.assign(progress, { done: loop() })
  }

  test.each([
    ['plain', FAST],
    ['retained', { retain: true, safe: false }],
  ])(
    "'wait' slows the publisher of %s messages, names the member, and loses nothing",
    { tags: 'slow' },
    async (_, options) => {
      const { groups, buses } = await busesOf('ab')
      const blocked: unknown[] = []
      groups[0].on('blocked', (...event) => blocked.push(event))
      const subscription = buses[1].subscribe('x', { highWaterMark: 10 })
      await sim.run(100)
      const progress = flood(buses[0], 1_000, options)
      await sim.run(2_000)
      expect(progress.count).toBeLessThan(200)
      expect(blocked).toEqual([['window', ['b']]])
      const log = read(subscription)
      await sim.until(progress.done)
      await sim.runUntil(() => log.length === 1_000)
      expect(subscription.dropped).toBe(0)
    },
  )

  test('a subscription that closes frees the publishers', { tags: 'slow' }, async () => {
    const { buses } = await busesOf('ab')
    const subscription = buses[1].subscribe('x', { highWaterMark: 1 })
    const progress = flood(buses[0], 300, FAST)
    await sim.run(500)
    subscription.close()
    await sim.until(progress.done)
  })

  test('without a quorum, a loop of queued messages lets the member run, and any other one waits', {
    tags: 'slow',
  }, async () => {
    const { buses } = await busesOf('abc', QUIET)
    sim.partition(['c'])
    await sim.runUntil(() => !buses[2].hasQuorum)
    await sim.run(1_000)
    const [safe, fast] = [{ queue: true }, FAST].map(options => flood(buses[2], 200, options))
    for (let i = 0; i < 1_000; i++) await undefined
    expect(safe.count).toBe(0)
    await sim.until(safe.done, 100)
    expect(fast.count).toBeLessThan(200)
  })

  test('a loop can await its own publications', { tags: 'slow' }, async () => {
    const { buses } = await busesOf('ab')
    let count = 0
    const echo = async () => {
      for await (const _ of buses[1].subscribe('x', { highWaterMark: 2 })) {
        await buses[1].publish('y', PADDING, count % 2 ? RETAIN : FAST)
        if (++count === 250) break
      }
    }
    await sim.until(Promise.all([echo(), flood(buses[0], 250, FAST).done]))
  })

  test("'drop-oldest' and 'latest' slow nobody, and count what they drop", { tags: 'slow' }, async () => {
    const { buses } = await busesOf('ab')
    const [oldest, latest] = (['drop-oldest', 'latest'] as const).map(overflow =>
      buses[1].subscribe('*', { overflow, highWaterMark: 3 }),
    )
    const first = oldest.next()
    await sim.run(100)
    await sim.until(buses[0].publish('quiet', 0))
    await sim.until(flood(buses[0], 500, FAST).done)
    for (const [i, topic] of [...'xyxx'].entries()) await sim.until(buses[0].publish(topic, i, FAST))
    await sim.run(50)
    const logs = [read(oldest), read(latest)]
    await sim.run(10)
    expect([(await first).value.topic, ...logs.map(String)]).toEqual(['quiet', 'y=1,x=2,x=3', 'quiet=0,x=3,y=1'])
    expect([oldest.dropped, latest.dropped]).toEqual([501, 502])
  })

  test.each(['drop-oldest', 'latest'] as const)(
    "'%s' drops nothing of a burst for a reader that keeps up",
    async overflow => {
      const { buses } = await busesOf('ab')
      const subscription = buses[1].subscribe('x', { overflow, highWaterMark: 2 })
      const log = read(subscription)
      await sim.run(100)
      for (let i = 0; i < 200; i++) void buses[0].publish('x', i, FAST)
      await sim.run(100)
      expect([log.length, subscription.dropped]).toEqual([200, 0])
    },
  )
})

describe('a retained value', () => {
  test('reaches later subscriptions and members, also when its publisher has gone', { tags: 'slow' }, async () => {
    const [a] = await membersOf(sim, ['a', 'b'])
    const bus = new TopicBus(a)
    const calls = [
      ['x', 1],
      ['y', 2],
      ['z', 3],
      ['x', 4],
    ] as const
    await sim.until(
      Promise.all([
        ...calls.map(([topic, data]) => bus.publish(topic, data, RETAIN)),
        bus.publish('x', 5),
        bus.clear('z'),
      ]),
    )
    expect(await retainedAt(bus)).toEqual(['y=2 (retained)', 'x=4 (retained)'])
    await sim.until(a.leave())
    const late = new TopicBus(await join('c'))
    expect((await sim.until(late.subscribe('x').next())).value).toMatchObject({
      data: 4,
      from: { name: 'a' },
      retained: true,
    })
    expect(await retainedAt(late)).toEqual(['y=2 (retained)', 'x=4 (retained)'])
  })

  test('reaches the callbacks of a member that has no copy', async () => {
    const { buses } = await busesOf('a')
    const log: unknown[] = []
    new TopicBus(await join('b', { voter: false })).subscribe('x', data => log.push(data))
    await sim.until(Promise.all([1, 2, 3, 4].map(i => buses[0].publish('x', i, { retain: i % 2 === 1 }))))
    await sim.run(10)
    expect(log).toEqual([1, 2, 3, 4])
  })

  test('is not repeated if its message is still unread when a subscription begins', async () => {
    const { buses } = await busesOf('ab')
    const slow = buses[1].subscribe('>', { highWaterMark: 1 })
    for (const [topic, data] of [
      ['x', 1],
      ['y', 2],
      ['y', 3],
    ] as const)
      await sim.until(buses[0].publish(topic, data, RETAIN))
    await sim.run(10)
    const log = read(buses[1].subscribe('>'))
    await sim.run(10)
    slow.close()
    await sim.run(10)
    expect(log).toEqual(['x=1 (retained)', 'y=2', 'y=3'])
  })

  test("keeps its place among the publisher's messages through a view change", { tags: 'slow' }, async () => {
    const { buses } = await busesOf('ab')
    const log = read(buses[1].subscribe('x'))
    const joining = join('c')
    let count = 0
    for (; count < 200; count += 2) {
      void buses[0].publish('x', count, RETAIN)
      void buses[0].publish('x', count + 1)
      await sim.run(0.5)
    }
    await joining
    await sim.runUntil(() => log.length === count)
    expect(log).toEqual(Array.from({ length: count }, (_, i) => `x=${i}`))
  })

  test("comes again after 'missed', and a lost one does not undo a later one", { tags: 'slow' }, async () => {
    allowWarnings('TUTTI_EXCLUDED')
    const { groups, buses } = await busesOf('abc')
    const log = read(buses[2].subscribe('*'))
    buses[2].on('missed', () => log.push('missed'))
    await sim.until(buses[0].publish('x', 1, RETAIN))
    await sim.run(10)
    const heal = sim.partition(['c'])
    const queued = { ...RETAIN, queue: true }
    await sim.until(buses[2].publish('own', 1, queued))
    await sim.runUntil(() => groups[0].view.members.length === 2)
    await sim.until(Promise.all([buses[2].publish('own', 2, queued), buses[0].publish('x', 2, RETAIN)]))
    heal()
    await sim.runUntil(() => log.includes('own=2'))
    await sim.run(100)
    expect(log).toEqual(['x=1', 'missed', 'x=2 (retained)', 'own=2'])
  })

  test("of the side that continues reaches both sides after a merge, and both emit 'missed'", async () => {
    allowWarnings('TUTTI_STATE_DISCARDED')
    const { groups, buses } = await busesOf('ab', { ...QUIET, partition: 'continue' })
    const logs = buses.map(bus => read(bus.subscribe('x')))
    await sim.run(100)
    const heal = sim.partition(['a'], ['b'])
    await sim.runUntil(() => groups.every(({ view }) => view.members.length === 1))
    await sim.until(Promise.all(buses.map((bus, i) => bus.publish('x', i, RETAIN))))
    const gaps = [0, 0]
    for (const [i, bus] of buses.entries()) bus.on('missed', () => gaps[i]++)
    heal()
    await sim.runUntil(() => groups.every(({ view }) => view.members.length === 2))
    await sim.run(200)
    const [value] = await retainedAt(buses[0])
    expect(logs.map(log => log.at(-1))).toEqual([value, value])
    expect(gaps).toEqual([1, 1])
  })

  test('survives a checkpoint by members without a bus, and a power cut', async () => {
    const options = { log: { dir: 'log' }, state: { snapshot: () => '', restore() {} } }
    const server = await join('a', options)
    server.on('message', () => {})
    const bus = new TopicBus(await join('b', { voter: false }))
    await sim.until(bus.publish('x', 1, RETAIN))
    await sim.until(server.checkpoint())
    await sim.until(bus.publish('y', 2, RETAIN))
    for (const name of 'ab') sim.crash(name, { losesPower: true })
    await join('a', options)
    expect(await retainedAt(new TopicBus(await join('c', { voter: false })))).toEqual([
      'x=1 (retained)',
      'y=2 (retained)',
    ])
  })

  test('that is not safe holds up no later message if only the others have delivered it', {
    tags: 'slow',
  }, async () => {
    const { groups, buses } = await busesOf('abc', { ...QUIET, log: { dir: 'log' } })
    const log = read(buses[0].subscribe('x'))
    await sim.until(buses[2].publish('x', 1, RETAIN))
    await sim.run(20)
    const { packets } = sim.traffic
    const sent = buses[2].publish('x', 2, { retain: true, safe: false })
    await sim.runUntil(() => sim.traffic.packets > packets)
    const heal = sim.partition(['c'])
    await sim.runUntil(() => groups[0].view.members.length === 2)
    heal()
    await sim.until(sent)
    await sim.until(Promise.all([buses[2].publish('x', 3, RETAIN), buses[2].publish('x', 4)]))
    await sim.runUntil(() => log.length === 4)
    expect(log).toEqual(['x=1', 'x=2', 'x=3', 'x=4'])
  })

  test('is not sent once its signal has ended the wait', async () => {
    const { buses } = await busesOf('a')
    const abort = new AbortController()
    const published = buses[0].publish('x', 1, { retain: true, signal: abort.signal })
    abort.abort()
    await expect(published).rejects.toMatchObject({ code: 'ERR_TUTTI_ABORTED' })
    expect(await retainedAt(buses[0])).toEqual([])
  })

  test('has a snapshot that may be split anywhere', () => {
    const from = { name: 'a', incarnation: '1', endpoint: { address: '10.0.0.1', port: 1 }, voter: true }
    const values = new Map(
      ['a', 'b', 'c'].map(topic => [topic, { topic, value: new Uint8Array(40_000).fill(7), from }]),
    )
    const bytes = Buffer.concat([...TOPICS_MACHINE.snapshot!(values)])
    const decode = (whole: Buffer, size: number) => {
      const decoder = TOPICS_MACHINE.decoder!()
      for (let at = 0; at < whole.length; at += size) decoder.write(whole.subarray(at, at + size))
      return JSON.stringify([...decoder.end()].map(([key, { value, topic, from }]) => [key, topic, from, value.length]))
    }
    const expected = JSON.stringify(
      [...values].map(([key, { value, topic, from }]) => [key, topic, from, value.length]),
    )
    for (const size of [3, 50_000, bytes.length]) expect(decode(bytes, size)).toBe(expected)
    expect(() => decode(bytes.subarray(0, -1), 1_000)).toThrow('incomplete')
  })
})

test('a Byzantine group has subscriptions, and refuses retained values', { tags: 'slow' }, async () => {
  const world = new ByzantineWorld()
  const [a, b] = (await world.startAll()).map(({ group }) => new TopicBus(group))
  const subscription = b.subscribe('q.*', { highWaterMark: 1 })
  await world.until(Promise.all([1, 2, 3].map(i => a.publish('q.a', i))))
  const log = read(subscription)
  await world.run(50)
  expect(log).toEqual(['q.a=1', 'q.a=2', 'q.a=3'])
  for (const call of [a.publish('q.a', 1, RETAIN), a.clear('q.a')].map(each => each.catch(({ code }) => code)))
    expect(await call).toBe('ERR_TUTTI_UNSUPPORTED')
})

describe('mistakes', () => {
  test('are rejected', { tags: 'slow' }, async () => {
    const [bus] = (await busesOf('a')).buses
    const wrong: [() => unknown, string][] = [
      [() => bus.subscribe('a.>.b'), "'>' must be the last token"],
      [() => bus.subscribe('a..b'), 'none of them empty'],
      [() => bus.subscribe(7 as never), 'a pattern must be a string'],
      [() => bus.subscribe('a', { overflow: 'drop' as never }), "overflow must be 'wait'"],
      [() => bus.subscribe('a', { highWaterMark: 0 }), 'highWaterMark must be'],
      [() => bus.subscribe('a', { highWatermark: 1 } as never), 'did you mean highWaterMark'],
      [() => bus.subscribe('a', { signal: AbortSignal.abort() }), 'cancelled'],
      [() => bus.publish('a', 1, { retain: true, order: 'fifo' }), "retained value must be 'total'"],
      [() => bus.publish('a.*', 1, RETAIN), 'cannot have a wildcard'],
      [() => bus.publish('a', 1, { order: 'any' as never }), 'order must be'],
      [() => bus.publish('a', 1, { retain: 1 as never }), 'retain must be'],
      [() => bus.publish('a', 1, { safe: false, lost() {} }), 'lost needs a safe message'],
      [() => bus.publish('a', () => {}, RETAIN), 'cannot encode'],
      [() => sim.until(bus.publish('a', new Uint8Array(2 ** 25), RETAIN)), 'is over the maximum'],
      [() => bus.clear('a.>'), 'cannot have a wildcard'],
      [() => bus.clear('a', RETAIN as never), 'unknown option retain'],
    ]
    for (const [call, text] of wrong) await expect((async () => call())(), text).rejects.toThrow(text)
  })

  test('with a plain function are refused', async () => {
    const [bus] = (await busesOf('a')).buses
    for (const pattern of ['q.*', 'q.>', '*.a'])
      expect(() => bus.subscribe(pattern, () => {})).toThrow(`bus.subscribe('${pattern}', { callback:`)
    expect(() => bus.subscribe('q.a*', () => {})).not.toThrow()
  })
})

test('a wildcard matches an empty token, which a retained topic still cannot have', async () => {
  const [shop, audit] = (await busesOf('ab')).buses
  const logs = ['>', 'orders.>', 'orders.*.new', 'orders.*', 'orders.eu.>'].map(pattern =>
    read(audit.subscribe(pattern)),
  )
  await sim.run(100)
  for (const topic of ['orders..new', 'orders.']) await sim.until(shop.publish(topic, 1))
  await sim.run(100)
  const [middle, end] = ['orders..new=1', 'orders.=1']
  expect(logs).toEqual([[middle, end], [middle, end], [middle], [end], []])
  await expect(shop.publish('orders..new', 1, RETAIN)).rejects.toThrow('none of them empty')
})

test('the option `callback` gets what a loop would, one message at a time, and survives its errors', async () => {
  const { groups, buses } = await busesOf('ab')
  const log: string[] = []
  groups[1].on('error', error => log.push(error.cause.message))
  await sim.until(buses[0].publish('q.a', 0, RETAIN))
  const subscription = buses[1].subscribe('q.*', {
    async callback(message) {
      log.push(textOf(message))
      await sim.sleep(10)
      if (message.data === 1) throw new Error('wrong')
      log.push('done')
    },
  })
  await sim.until(Promise.all([1, 2].map(i => buses[0].publish('q.b', i))))
  await sim.run(200)
  subscription.close()
  await sim.until(buses[0].publish('q.b', 3))
  await sim.run(50)
  expect(log).toEqual(['q.a=0 (retained)', 'done', 'q.b=1', 'wrong', 'q.b=2', 'done'])
})
