import type { JoinOptions } from 'tutti'
import { type PublishOptions, type SubscribeOptions, TopicBus, type TopicMessage } from 'tutti/bus'
import { describe, expect, test } from 'vitest'
import { FORMS, type FormName } from '../../contract/forms.js'
import { OUTAGE_MS, Site } from '../../contract/site.js'
import { ByzantineWorld } from '../../setup/byzantine-world.js'
import { allowWarnings, FAULT_WARNINGS } from '../../warnings/warnings.js'

allowWarnings(...FAULT_WARNINGS, 'TUTTI_SLOW_READER')

const RETAIN = { retain: true }
const SLOW = { tags: 'slow' } as const
const SLOW_MEMBER = { afterMs: 3_000, then: 'exclude' } as const
const GAP = 'ERR_TUTTI_GAP'

const upTo = (end: number) => Array.from({ length: end }, (_, i) => i)

/** Notes the data, retained values in brackets, and then the code of the error. */
function collect(messages: AsyncIterable<Partial<TopicMessage>>): unknown[] {
  const got: unknown[] = []
  const read = async () => {
    for await (const each of messages) got.push(each.retained ? [each.data] : (each.data ?? each))
  }
  read().catch(error => got.push(error.code))
  return got
}

/** a publishes, and c subscribes. */
async function open(form: FormName, options: JoinOptions = {}) {
  const sim = new Site(FORMS[form], 1)
  const [a, b, c] = await sim.open(options)
  const [publisher, bus] = [new TopicBus(a), new TopicBus(c)]
  const publish = async (topic: string, data: unknown, how?: PublishOptions) => {
    await sim.until(publisher.publish(topic, data, how))
    await sim.run(50)
  }
  /** Stalls c until it is excluded, and lets it return. */
  const stall = async (meanwhile: () => Promise<unknown>, ms = OUTAGE_MS) => {
    await sim.run(300)
    sim.pause('c', ms)
    const ended = sim.sleep(ms)
    await sim.runUntil(() => a.view.members.every(({ name }) => name !== 'c'))
    await meanwhile()
    await sim.until(ended)
    await sim.untilWhole()
    await sim.run(1_000)
  }
  const read = (pattern: string, how?: SubscribeOptions) => collect(bus.subscribe(pattern, how))
  return { sim, a, b, c, publisher, bus, publish, stall, read }
}

describe.each(['logs', 'serve'] as const)('in the form %s', form => {
  test('every kind of reader gets the messages of a gap once and in order', form === 'logs' ? {} : SLOW, async () => {
    const { sim, bus, publish, stall, read } = await open(form)
    await publish('n', 0, RETAIN)
    const [loop, tight, other] = [read('*'), read('n', { highWaterMark: 1 }), read('other')]
    const iterator = collect(bus.graphql().asyncIterableIterator('n'))
    const [called, simple]: unknown[][] = [[], []]
    bus.subscribe('n', { callback: ({ data }) => sim.sleep(10).then(() => called.push(data)) })
    bus.subscribe('n', data => simple.push(data))
    await sim.run(500)
    let next = 1
    const publishSome = async () => {
      for (const retain of [false, true, false]) await publish('n', next++, { retain })
    }
    for (let round = 0; round < 2; round++) {
      await publishSome()
      await stall(publishSome)
    }
    await publishSome()
    const numbers = upTo(next).slice(1)
    expect([loop, tight]).toEqual([
      [[0], ...numbers],
      [[0], ...numbers],
    ])
    expect([called, simple, iterator, other]).toEqual([upTo(next), numbers, numbers, []])
    expect(sim.groups.c.stats()).toMatchObject({ exclusions: 2, subscriptions: [] })
  })

  test('a subscription that begins during the gap gets no retained value twice', SLOW, async () => {
    const { sim, a, publish, read } = await open(form)
    await publish('n', 0, RETAIN)
    sim.partition(['c'])
    await sim.runUntil(() => a.view.members.every(({ name }) => name !== 'c'))
    await sim.run(OUTAGE_MS)
    const got = read('n')
    for (const n of [1, 2, 3]) await publish('n', n, { retain: n < 3 })
    await sim.untilWhole()
    await publish('n', 4)
    await sim.run(1_000)
    // A server has the retained values at once, and a client must wait for them.
    expect(got).toEqual(form === 'logs' ? [[0], 1, 2, 3, 4] : [[2], 3, 4])
  })

  test('a hung subscription holds nobody up, and gets every message later', SLOW, async () => {
    const { sim, c, bus, publisher } = await open(form, { limits: { windowBytesMax: 16_384 } })
    const subscription = bus.subscribe('n', { highWaterMark: 5 })
    const steady: unknown[] = []
    bus.subscribe('n', ({ n }) => steady.push(n))
    await sim.run(300)
    for (let n = 0; n < 100; n++, await sim.run(100))
      await sim.until(publisher.publish('n', { n, padding: new Uint8Array(1_000) }))
    expect([c.stats().exclusions, steady]).toEqual([1, upTo(100)])
    const got = collect(subscription)
    await sim.until(publisher.publish('n', { n: 100 }))
    await sim.run(1_000)
    expect([got.map(({ n }) => n), subscription.dropped]).toEqual([upTo(101), 0])
  })

  test('a subscription continues through a power cut of all servers', SLOW, async () => {
    const { sim, publish } = await open(form)
    const got = collect(new TopicBus(await sim.join('orders', { name: 'x', voter: false })).subscribe('n'))
    await sim.run(500)
    await publish('n', 0)
    sim.partition(['x'])
    await publish('n', 1)
    sim.kill('abc', { losesPower: true })
    await sim.until(sim.boot('abc'))
    await sim.until(new TopicBus(sim.groups.a).publish('n', 2))
    sim.heal()
    await sim.run(3 * OUTAGE_MS)
    expect(got).toEqual([0, 1, 2])
  })
})

test('a slow loop that reads a long gap holds up no publisher and no other reader', SLOW, async () => {
  const { sim, a, c, bus, publisher, read } = await open('serve', { limits: { windowBytesMax: 16_384 } })
  const got: number[] = []
  bus.subscribe('n', { highWaterMark: 10, callback: ({ data }) => sim.sleep(50).then(() => got.push(data.n)) })
  const alarms = read('alarm')
  let next = 0
  const publish = () => publisher.publish('n', { n: next++, padding: new Uint8Array(4_000) })
  await sim.run(300)
  sim.partition(['c'])
  await sim.runUntil(() => a.view.members.every(({ name }) => name !== 'c'))
  await sim.until(Promise.all(upTo(200).map(publish)))
  await sim.untilWhole()
  await sim.until(publisher.publish('alarm', 1))
  await sim.run(200)
  expect(alarms).toEqual([1])
  let waitMsMax = 0
  for (; next < 450; await sim.run(100)) {
    const beganMs = sim.nowMs
    await sim.until(publish())
    waitMsMax = Math.max(waitMsMax, sim.nowMs - beganMs)
  }
  expect(waitMsMax).toBeLessThan(100)
  expect([got, c.stats().subscriptions]).toEqual([upTo(next), []])
})

test('a subscription that is still reading a gap continues through the next one', SLOW, async () => {
  const { sim, bus, publish, stall } = await open('logs')
  const subscription = bus.subscribe('n', { highWaterMark: 2 })
  let next = 0
  const publishSome = async () => {
    for (const retain of [false, true, false, false]) await publish('n', next++, { retain })
  }
  for (let round = 0; round < 2; round++) {
    await stall(publishSome)
    await publishSome()
  }
  const got = collect(subscription)
  await sim.run(500)
  await publishSome()
  expect(got).toEqual(upTo(next))
})

test('a subscription returns to the live messages although they never pause', SLOW, async () => {
  const { sim, c, publisher, stall, read } = await open('serve')
  const got = read('n')
  let [next, isOver] = [0, false]
  const flow = async () => {
    for (; !isOver; await sim.sleep(2)) void publisher.publish('n', next++, { safe: false })
  }
  await stall(async () => void flow())
  expect(c.stats().subscriptions).toEqual([])
  isOver = true
  await sim.run(500)
  expect(got).toEqual(upTo(next))
})

test('a subscription throws if the servers no longer have its gap', SLOW, async () => {
  allowWarnings('TUTTI_HISTORY_SHORT')
  const log = { dir: 'log', checkpointBytes: 20_000, keepBytes: 20_000 }
  const { publish, stall, read } = await open('logs', { log })
  const got = read('n')
  await publish('n', 0)
  await stall(async () => {
    await publish('n', 1)
    for (let i = 0; i < 50; i++) await publish('other', new Uint8Array(5_000))
  }, 2 * OUTAGE_MS)
  await publish('n', 2)
  expect(got).toEqual([0, GAP])
})

test.for(['servers', 'logs'] as const)(
  'a member that re-forms the group has no gap in the form %s',
  SLOW,
  async form => {
    const { sim, c, bus, publish, read } = await open(form)
    const got = read('n')
    await publish('n', 0)
    sim.kill('ab')
    await sim.run(OUTAGE_MS)
    await sim.until(Promise.resolve(c.reform()))
    await sim.run(OUTAGE_MS)
    await sim.until(Promise.all([sim.boot('a'), bus.publish('n', 1)]))
    await sim.run(1_000)
    expect(got).toEqual([0, 1])
  },
)

describe.each(['default', 'servers'] as const)('in the form %s', form => {
  test('only the readers of a missed plain message throw', form === 'servers' ? {} : SLOW, async () => {
    const { sim, bus, publish, stall, read } = await open(form)
    const [orders, prices, idle] = [read('orders.*'), read('prices.*'), read('idle')]
    const late = bus.subscribe('orders.*')
    const [missing, quiet] = ['orders.new', 'idle'].map(topic => collect(bus.graphql().asyncIterableIterator(topic)))
    await sim.run(300)
    await publish('orders.open', 0, RETAIN)
    for (const topic of ['orders.new', 'idle']) await publish(topic, 1)
    await stall(async () => {
      await publish('orders.new', 2)
      await publish('prices.acme', 3, RETAIN)
    })
    for (const topic of ['orders.new', 'prices.acme', 'idle']) await publish(topic, 4)
    const unread = collect(late)
    await sim.run(100)
    expect({ orders, unread, missing }).toEqual({ orders: [0, 1, GAP], unread: [0, 1, GAP], missing: [1, GAP] })
    expect({ prices, idle, quiet }).toEqual({ prices: [[3], 4], idle: [1, 4], quiet: [1, 4] })
  })

  test('a message right after the gap is no reason to throw', SLOW, async () => {
    const { a, publisher, stall, read } = await open(form)
    const got = read('n')
    await stall(async () => a.once('view', () => void publisher.publish('n', 1, { safe: false })))
    expect(got).toEqual([1])
  })

  test('a member without a bus can tell that only retained values were published', SLOW, async () => {
    const { publisher, publish, stall, read } = await open(form)
    const got = read('>')
    await stall(async () => {
      await publish('n', 1, RETAIN)
      publisher.close()
    })
    expect(got).toEqual([[1]])
  })

  test.for(['fifo', 'total'] as const)('an unsafe message in %s order counts', SLOW, async order => {
    const { sim, publisher, stall, read } = await open(form)
    const got = read('n')
    await sim.run(300)
    sim.partition(['c'])
    await sim.until(publisher.publish('n', 1, { order, safe: false }))
    await stall(async () => {})
    expect(got).toEqual([GAP])
  })
})

describe.each([1, 3])('with %i servers without logs', servers => {
  const names = [...'abc'.slice(0, servers)]

  /** The clients x and y have had a message, and go on running. */
  async function serve() {
    allowWarnings('TUTTI_POSSIBLE_LOSS')
    const sim = new Site(FORMS.servers, 1)
    const start = async () => {
      const groups = await Promise.all(names.map(name => sim.join('shop', { name, servers })))
      const buses = groups.map(group => new TopicBus(group))
      return { groups, bus: buses[0], got: buses.map(bus => collect(bus.subscribe('n'))) }
    }
    const first = await start()
    const clients = await Promise.all([...'xy'].map(name => sim.join('shop', { name, voter: false })))
    const atClients = clients.map(client => collect(new TopicBus(client).subscribe('n')))
    await sim.run(300)
    await sim.until(first.bus.publish('n', 0))
    await sim.run(300)
    const leave = () => sim.until(Promise.all(first.groups.map(group => group.leave())))
    /** Starts the servers again, and publishes once the clients are back. */
    const restart = async () => {
      const { groups, bus, got } = await start()
      sim.heal()
      await sim.runUntil(() => groups[0].view.members.length === servers + 2, 30_000)
      await sim.run(1_000)
      await sim.until(bus.publish('n', 2))
      await sim.run(300)
      return { atServers: got, atClients }
    }
    return { sim, first, leave, restart }
  }
  const atServers = names.map(() => [2])

  test.for(['left', 'been killed'])('nobody throws after they have %s and started again', SLOW, async how => {
    const { sim, leave, restart } = await serve()
    if (how === 'left') await leave()
    else for (const name of names) sim.crash(name)
    await sim.run(100)
    const whole = [0, 2]
    expect(await restart()).toEqual({ atServers, atClients: [whole, whole] })
  })

  test('only the client that was cut off before the restart throws', SLOW, async () => {
    const { sim, first, leave, restart } = await serve()
    sim.partition(['x'])
    await sim.runUntil(() => first.groups[0].view.members.length === servers + 1)
    await sim.until(first.bus.publish('n', 1))
    await leave()
    expect(await restart()).toEqual({
      atServers,
      atClients: [
        [0, GAP],
        [0, 1, 2],
      ],
    })
  })
})

test('a subscription does not throw for a message that is older than itself', SLOW, async () => {
  const { sim, a, c, publish, read } = await open('servers')
  const older = read('n')
  sim.pause('c', OUTAGE_MS)
  await sim.runUntil(() => a.view.members.length === 2)
  await publish('n', 1)
  const younger = Promise.withResolvers<unknown[]>()
  c.once('rejoining', () => younger.resolve(read('n')))
  await sim.run(OUTAGE_MS)
  await sim.untilWhole()
  await publish('n', 2)
  expect([older, await younger.promise]).toEqual([[GAP], [2]])
})

describe.each([
  { order: 'fifo', safe: false },
  { order: 'total', safe: false },
] as const)('an unsafe message in $order order', how => {
  test('is no reason to throw for a member that has it', SLOW, async () => {
    const { sim, publisher, publish, stall, read } = await open('servers')
    const [quiet, busy] = [read('quiet'), read('busy')]
    for (const topic of ['quiet', 'busy']) await publish(topic, 1, how)
    sim.partition(['c'])
    await sim.until(publisher.publish('busy', 2, how))
    await stall(async () => {})
    expect({ quiet, busy }).toEqual({ quiet: [1], busy: [1, GAP] })
  })

  test('is no reason to throw either if nobody has noted its topic', SLOW, async () => {
    const { sim, publisher, stall, read } = await open('servers')
    const got = read('n')
    await sim.until(Promise.all([...upTo(1_100), 'n'].map(topic => publisher.publish(`${topic}`, 1, how))))
    await stall(() => sim.until(publisher.publish('other', 2)))
    expect(got).toEqual([1])
  })

  test('of the member itself does not hide one that it lacks', SLOW, async () => {
    const { sim, publisher, bus, stall, read } = await open('servers')
    const got = read('n')
    await sim.run(300)
    sim.partition(['c'])
    await sim.until(Promise.all([publisher.publish('n', 1, how), bus.publish('n', 2, how)]))
    await stall(async () => {})
    expect(got.at(-1)).toBe(GAP)
  })
})

test(
  'after three sides have merged in turn, only the readers of what another side has published throw',
  SLOW,
  async () => {
    allowWarnings('TUTTI_STATE_DISCARDED')
    const { sim, a, b, c, publish } = await open('servers', { servers: undefined, partition: 'continue' })
    const buses = [a, b, c].map(group => new TopicBus(group))
    const got = buses.map(bus => [...'abc', 'idle'].map(topic => collect(bus.subscribe(topic))))
    await sim.run(300)
    await publish('idle', 0)
    sim.partition(['a'], ['b'], ['c'])
    await sim.runUntil(() => [a, b, c].every(({ view }) => view.members.length === 1))
    await sim.until(Promise.all(buses.map((bus, i) => bus.publish('abc'[i], 1))))
    sim.heal()
    sim.partition(['a'])
    await sim.runUntil(() => b.view.members.length === 2)
    await sim.run(1_000)
    await sim.untilWhole()
    await sim.run(1_000)
    expect(got).toEqual([
      [[1], [GAP], [GAP], [0]],
      [[GAP], [1], [GAP], [0]],
      [[GAP], [GAP], [1], [0]],
    ])
  },
)

test('a callback continues after the group has emitted the error', SLOW, async () => {
  const { c, bus, publish, stall } = await open('servers')
  const [called, simple, errors]: unknown[][] = [[], [], []]
  c.on('error', ({ code }) => errors.push(code))
  bus.subscribe('n', { callback: ({ data }) => void called.push(data) })
  bus.subscribe('n', data => simple.push(data))
  await stall(() => publish('n', 1))
  await publish('n', 2)
  expect({ called, simple, errors }).toEqual({ called: [2], simple: [2], errors: [GAP, GAP] })
})

test('a subscription throws if nobody has recorded the topics of its gap', SLOW, async () => {
  const { sim, publisher, stall, read } = await open('servers')
  const got = read('n')
  await stall(() => sim.until(Promise.all([...upTo(1_500), 'n'].map(topic => publisher.publish(`${topic}`, 1)))))
  expect(got).toEqual([GAP])
})

test('a hung subscription without logs throws after its unread messages', SLOW, async () => {
  allowWarnings('TUTTI_MESSAGES_DROPPED')
  const { sim, bus, publisher, publish } = await open('servers', {
    slowMember: SLOW_MEMBER,
    limits: { windowBytesMax: 16_384 },
  })
  const subscription = bus.subscribe('n', { highWaterMark: 1 })
  await sim.run(300)
  await publish('n', 0)
  for (let i = 0; i < 80; i++, await sim.run(100)) await sim.until(publisher.publish('other', new Uint8Array(1_000)))
  await publish('n', 1)
  const got = collect(subscription)
  await sim.run(100)
  expect(got).toEqual([0, GAP])
})

test('after a merge, only the readers of what the other side has published throw', SLOW, async () => {
  allowWarnings('TUTTI_STATE_DISCARDED')
  const { sim, a, c, publisher, bus, publish, read } = await open('servers', {
    servers: undefined,
    partition: 'continue',
  })
  const atWinner = ['left', 'right', 'idle'].map(topic => collect(publisher.subscribe(topic)))
  const atLoser = ['left', 'right', 'idle'].map(topic => read(topic))
  await sim.run(300)
  await publish('idle', 0)
  sim.partition(['c'])
  await sim.runUntil(() => a.view.members.length === 2 && c.view.members.length === 1)
  await publish('left', 1)
  await sim.until(bus.publish('right', 2))
  await sim.untilWhole()
  await sim.run(1_000)
  await publish('idle', 3)
  expect({ atWinner, atLoser }).toEqual({ atWinner: [[1], [GAP], [0, 3]], atLoser: [[GAP], [2], [0, 3]] })
})

test('two groups that have begun apart merge without ending a subscription to retained values', SLOW, async () => {
  allowWarnings('TUTTI_STATE_DISCARDED')
  const sim = new Site(FORMS.servers, 1)
  sim.partition(['a'])
  const groups = await Promise.all([...'ab'].map(name => sim.join('apart', { name })))
  const buses = groups.map(group => new TopicBus(group))
  const got = buses.map(bus => collect(bus.subscribe('n')))
  await sim.until(Promise.all(buses.map(bus => bus.publish('other', 0))))
  sim.heal()
  await sim.runUntil(() => groups.every(({ view }) => view.members.length === 2))
  await sim.run(1_000)
  await sim.until(buses[0].publish('n', 1, RETAIN))
  await sim.run(100)
  expect(got).toEqual([[1], [1]])
})

test('a member can leave while its subscription reads a gap, which then yields nothing later', SLOW, async () => {
  const { sim, c, bus, publish, stall } = await open('serve')
  const subscription = bus.subscribe('n', { highWaterMark: 2 })
  await stall(async () => {
    for (const n of upTo(10)) await publish('n', n)
  })
  await publish('n', 10)
  await sim.until(c.leave())
  const got = collect(subscription)
  await sim.run(100)
  expect(got.length).toBeGreaterThan(1)
  expect(got).toEqual(upTo(got.length))
  expect(await sim.until(subscription.next())).toMatchObject({ done: true })
})

test.for(['servers', 'logs'] as const)('a reader can accept the gap in the form %s', SLOW, async form => {
  const { c, publish, stall, read } = await open(form)
  const listening = new TopicBus(c).on('missed', () => {})
  const all = [read('n', { missed() {} }), read('n', { overflow: 'latest' }), collect(listening.subscribe('n'))]
  all.push(collect(listening.graphql().asyncIterableIterator('n')))
  await stall(() => publish('n', 1))
  await publish('n', 2)
  expect(all).toEqual([[2], [2], [2], [2]])
})

test('a Byzantine member that stalls gets every message', SLOW, async () => {
  const { sim, publish, read } = await open('byzantine')
  const got = read('n')
  await publish('n', 0)
  sim.pause('c', OUTAGE_MS)
  for (const n of upTo(20).slice(1)) await publish('n', n)
  await sim.run(2 * OUTAGE_MS)
  expect(got).toEqual(upTo(20))
})

test('a Byzantine member that skips to a checkpoint throws', SLOW, async () => {
  const world = new ByzantineWorld({ hasState: true, checkpointBytes: 65_536 })
  const [, b, , d] = await world.startAll('abcd')
  const [publisher, got] = [new TopicBus(b.group), collect(new TopicBus(d.group).subscribe('n'))]
  await world.until(publisher.publish('n', 0))
  await world.run(300)
  world.impair({ loss: 1 }, { to: 'd' })
  await world.until(publisher.publish('n', 1))
  await world.talk(b, 14)
  await world.run(300)
  world.heal()
  await world.run(3_000)
  expect(got).toEqual([0, GAP])
})
