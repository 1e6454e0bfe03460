import { BentoCache, bentostore } from 'bentocache'
import { memoryDriver } from 'bentocache/drivers/memory'
import { Cacheable, createKeyv } from 'cacheable'
import { buildSchema, type ExecutionResult, parse, subscribe } from 'graphql'
import type { Group } from 'tutti'
import { TopicBus } from 'tutti/bus'
import type { Simulation } from 'tutti/sim'
import { beforeEach, describe, expect, test } from 'vitest'
import { membersOf, newWorld } from '../setup/world.js'

let sim: Simulation
beforeEach(() => {
  sim = newWorld()
})

const KEYS = Array.from({ length: 50 }, (_, i) => `key ${i}`)

/** Cuts c off, and returns when it is back. */
async function whileCutOff(groups: readonly Group[], act: () => Promise<unknown>): Promise<void> {
  const heal = sim.partition(['c'])
  await act()
  await sim.runUntil(() => groups[0].view.members.length === 2)
  heal()
  await sim.runUntil(() => groups.every(({ view }) => view.members.length === 3))
  await sim.run(500)
}

function errorsOf(group: Group): string[] {
  const codes: string[] = []
  group.on('error', ({ code }) => codes.push(code))
  return codes
}

describe('cacheable', () => {
  function cacheOf(group: Group): Cacheable {
    return new Cacheable({ ttl: '1h', sync: { qified: new TopicBus(group).cacheable() } })
  }

  const valuesOf = (cache: Cacheable) => sim.until(cache.getMany(KEYS))

  test('has the same entries everywhere, although all members change the same keys at once', {
    tags: 'slow',
  }, async () => {
    const caches = (await membersOf(sim, ['a', 'b', 'c'])).map(cacheOf)
    const changes = caches.flatMap((cache, member) =>
      KEYS.flatMap((key, i) => [cache.set(key, { member }), (i + member) % 5 === 0 && cache.delete(key)]),
    )
    await sim.until(Promise.all(changes))
    await sim.run(100)
    const [first, ...others] = await Promise.all(caches.map(valuesOf))
    expect(others).toEqual([first, first])
    expect(first.filter(value => value !== undefined).length).toBeGreaterThan(10)
  })

  test('returns the value that was set last, also if the others set the key often', { tags: 'slow' }, async () => {
    const caches = (await membersOf(sim, ['a', 'b'])).map(cacheOf)
    for (let i = 0; i < 50; i++) {
      await sim.until(caches[0].set('mine', i))
      expect(await caches[0].get('mine')).toBe(i)
    }
    await sim.run(10)
    expect(await caches[1].get('mine')).toBe(49)
  })

  test.each([
    ['the default store', () => undefined],
    ['createKeyv', createKeyv],
  ])('deletes a key everywhere from a new member that lacks it, with %s', async (_, primary) => {
    const [a, b] = await membersOf(sim, ['a', 'b'])
    const old = cacheOf(a)
    await sim.until(old.set('price', 'old'))
    await sim.run(10)
    const late = new Cacheable({ primary: primary(), sync: { qified: new TopicBus(b).cacheable() } })
    await sim.until(late.delete('price'))
    await sim.run(10)
    expect(await old.get('price')).toBeUndefined()
  })

  test('changes its store in order, also if the store needs longer for some changes', async () => {
    const [group] = await membersOf(sim, ['a'])
    const sync = new TopicBus(group).cacheable()
    const log: string[] = []
    const handler = (topic: string, turns: number) => async () => {
      for (let i = 0; i < turns; i++) await null
      log.push(topic)
    }
    await sync.subscribe('cache:set', { handler: handler('set', 100) })
    await sync.subscribe('cache:delete', { id: 'x', handler: handler('delete', 0) })
    const change = { id: '1', data: { key: 'x' } }
    const set = sync.publish('cache:set', change).then(() => log.push('published'))
    await sim.until(Promise.all([set, sync.publish('cache:delete', change)]))
    expect([log[0], log.length]).toEqual(['set', 3])
    await sync.unsubscribe('cache:delete', 'x')
    await sim.until(sync.publish('cache:delete', change))
    await sync.disconnect()
    await sim.until(sync.publish('cache:set', change))
    expect(log).toHaveLength(3)
  })

  test('slows the publishers while 64 MiB wait for its store, and loses no change', { tags: 'slow' }, async () => {
    const group = await sim.join('caches', { name: 'a', waiting: () => {} })
    const bus = new TopicBus(group)
    const recovery = Promise.withResolvers<void>()
    const stored: string[] = []
    await bus
      .cacheable()
      .subscribe('cache:set', { handler: ({ id }) => recovery.promise.then(() => void stored.push(id)) })
    let received = 0
    bus.subscribe('cache:set', () => received++)
    const ids = Array.from({ length: 70 }, (_, i) => String(i))
    const data = { key: 'x', value: Buffer.alloc(1_048_576) }
    const publishing = (async () => {
      for (const id of ids) await bus.publish('cache:set', { id, data })
    })()
    await sim.runUntil(() => received >= 64)
    await sim.run(3_000)
    expect(received).toBe(64)
    recovery.resolve()
    await sim.until(publishing)
    await sim.run(100)
    expect(stored).toEqual(ids)
  })

  test('has no outdated value after the queue of another member has overflowed', async () => {
    const groups = await membersOf(sim, ['a', 'b', 'c'], { limits: { waitingSendsMax: 3 } })
    const errors = errorsOf(groups[2])
    const [a, , c] = groups.map(cacheOf)
    const keys = KEYS.slice(0, 8)
    for (const key of keys) await sim.until(a.set(key, 'old'))
    await whileCutOff(groups, async () => {
      for (const key of keys) await sim.until(c.set(key, 'new'))
    })
    expect(await a.getMany(keys)).toEqual(keys.map(() => undefined))
    expect(errors).toContain('ERR_TUTTI_OVERFLOW')
  })

  test('has no outdated value after a burst of changes has overflowed the queue', { tags: 'slow' }, async () => {
    const groups = await membersOf(sim, ['a', 'b'], { limits: { waitingSendsMax: 3, windowBytesMax: 16_384 } })
    const errors = errorsOf(groups[0])
    const [a, b] = groups.map(cacheOf)
    for (const key of KEYS) await sim.until(a.set(key, 'old'))
    await sim.until(Promise.all(KEYS.map(key => a.set(key, 'new'.repeat(2_000)))))
    await sim.run(1_000)
    expect(await valuesOf(b)).not.toContain('old')
    expect(errors).toEqual(['ERR_TUTTI_OVERFLOW'])
  })

  test('evicts the keys of each namespace after a gap, and keeps the later ones', { tags: 'slow' }, async () => {
    const groups = await membersOf(sim, ['a', 'b', 'c'])
    const [[a], , [c, other]] = groups.map(group => {
      const qified = new TopicBus(group).cacheable()
      return ['x.*', 'y'].map(namespace => new Cacheable({ namespace, sync: { qified } }))
    })
    await sim.until(Promise.all([a.set('price', 'old'), other.set('price', 'old')]))
    await whileCutOff(groups, () => sim.until(a.set('price', 'new')))
    await sim.until(a.set('later', 1))
    await sim.run(10)
    expect([await c.getMany(['price', 'later']), await other.get('price')]).toEqual([[undefined, 1], undefined])
  })

  test('has no outdated value after a member was cut off', async () => {
    const groups = await membersOf(sim, ['a', 'b', 'c'])
    const caches = groups.map(cacheOf)
    await sim.until(Promise.all(KEYS.slice(0, 3).map(key => caches[0].set(key, 'old'))))
    const heal = sim.partition(['c'])
    // The others do not get this change in time, and one of them has a newer one later.
    await sim.until(caches[2].set(KEYS[0], 'lost'))
    await sim.until(caches[2].set(KEYS[2], 'late'))
    expect(await caches[2].get(KEYS[2])).toBe('late')
    await sim.until(caches[0].set(KEYS[1], 'new'))
    heal()
    await sim.runUntil(() => groups.every(({ view }) => view.members.length === 3))
    await sim.run(1_000)
    const [x, y, z] = await Promise.all(caches.map(cache => sim.until(cache.getMany(KEYS.slice(0, 3)))))
    expect([x, y]).toEqual([
      [undefined, 'new', undefined],
      [undefined, 'new', undefined],
    ])
    expect(z).toEqual([undefined, undefined, undefined])
  })
})

describe('bentocache', () => {
  function cacheOf(group: Group, prefix?: string, store = bentostore()) {
    const memory = store.useL1Layer(memoryDriver()).useBus(new TopicBus(group).bentocache())
    return new BentoCache({ default: 'memory', stores: { memory }, ...(prefix && { prefix }) })
  }

  test('drops a value at the other members, but not at the one that has written it', async () => {
    const [a, b] = (await membersOf(sim, ['a', 'b'])).map(group => cacheOf(group))
    await sim.until(a.set({ key: 'price', value: 1 }))
    await sim.until(b.set({ key: 'price', value: 2 }))
    await sim.run(10)
    expect([await a.get({ key: 'price' }), await b.get({ key: 'price' })]).toEqual([undefined, 2])
    await Promise.all([a, b].map(cache => cache.disconnect()))
  })

  test.for([undefined, 'shop:eu'])('has no outdated value after a member was cut off; prefix: %s', async prefix => {
    const groups = await membersOf(sim, ['a', 'b', 'c'])
    const [a, b, c] = groups.map(group => cacheOf(group, prefix))
    await sim.until(c.set({ key: 'price', value: 'old' }))
    await sim.until(c.namespace('users').set({ key: 'anna', value: 'old' }))
    await sim.until(b.set({ key: 'kept', value: 1 }))
    await whileCutOff(groups, () => sim.until(a.set({ key: 'price', value: 'new' })))
    const values = [c.get({ key: 'price' }), c.namespace('users').get({ key: 'anna' }), b.get({ key: 'kept' })]
    expect(await Promise.all(values)).toEqual([undefined, undefined, 1])
    await Promise.all([a, b, c].map(cache => cache.disconnect()))
  })

  test.for([
    [undefined, undefined],
    ['shop', 'old'],
  ])('evicts what it has only read from the second layer; prefix: %s', { tags: 'slow' }, async ([prefix, early]) => {
    const groups = await membersOf(sim, ['a', 'b', 'c'])
    const shared = memoryDriver().factory({ prefix: 'shared' } as never)
    const second = { options: {}, factory: () => shared } as never
    const a = cacheOf(groups[0], prefix, bentostore().useL2Layer(second))
    await sim.until(a.set({ key: 'price', value: 'old' }))
    await sim.run(100)
    const c = cacheOf(groups[2], prefix, bentostore().useL2Layer(second))
    expect(await c.get({ key: 'price' })).toBe('old')
    await whileCutOff(groups, () => sim.until(a.delete({ key: 'price' })))
    // Only a change tells the adapter a prefix other than the default.
    expect(await c.get({ key: 'price' })).toBe(early)
    await sim.until(a.set({ key: 'other', value: 1 }))
    await sim.run(100)
    expect(await c.get({ key: 'price' })).toBeUndefined()
    await Promise.all([a, c].map(cache => cache.disconnect()))
  })

  test('has no outdated value after the queue of another member has overflowed', async () => {
    const groups = await membersOf(sim, ['a', 'b', 'c'], { limits: { waitingSendsMax: 3 } })
    const errors = errorsOf(groups[2])
    const [a, c] = [groups[0], groups[2]].map(group => cacheOf(group))
    const keys = KEYS.slice(0, 8)
    for (const key of keys) await sim.until(a.set({ key, value: 'old' }))
    await whileCutOff(groups, async () => {
      for (const key of keys) await sim.until(c.set({ key, value: 'new' }))
    })
    expect(await Promise.all(keys.map(key => a.get({ key })))).toEqual(keys.map(() => undefined))
    expect(errors).toContain('ERR_TUTTI_OVERFLOW')
    await Promise.all([a, c].map(cache => cache.disconnect()))
  })

  test('takes the name of its store literally', async () => {
    const [a, b] = (await membersOf(sim, ['a', 'b'])).map(group => new TopicBus(group).bentocache().factory())
    const log: unknown[] = []
    await b.setId('b').subscribe('stores.*', payload => void log.push(payload))
    for (const topic of ['stores.a', 'stores.*']) await sim.until(a.publish(topic, { namespace: topic }))
    await sim.run(10)
    expect(log).toEqual([{ namespace: 'stores.*' }])
  })
})

describe('graphql-subscriptions', () => {
  const schema = buildSchema('type Query { none: Int } type Subscription { price: Int }')

  async function pricesOf(bus: TopicBus): Promise<AsyncGenerator<ExecutionResult>> {
    const rootValue = { price: () => bus.graphql().asyncIterableIterator('PRICE') }
    const result = await subscribe({ schema, document: parse('subscription { price }'), rootValue })
    expect(result).toHaveProperty('next')
    return result as AsyncGenerator<ExecutionResult>
  }

  test('a subscription receives what another member publishes, until it ends', async () => {
    const [a, b] = (await membersOf(sim, ['a', 'b'])).map(group => new TopicBus(group))
    const prices = await pricesOf(b)
    for (const price of [1, 2]) await sim.until(a.graphql().publish('PRICE', { price }))
    const first = [await sim.until(prices.next()), await sim.until(prices.next())]
    expect(first.map(({ value }) => value.data.price)).toEqual([1, 2])
    const next = prices.next()
    await prices.return(undefined)
    expect(await next).toEqual({ value: undefined, done: true })
  })

  test('a trigger is literal', async () => {
    const [pubsub] = (await membersOf(sim, ['a'])).map(group => new TopicBus(group).graphql())
    const log: unknown[] = []
    await pubsub.subscribe('q.*', payload => log.push(payload))
    const payloads = pubsub.asyncIterableIterator('q.*')
    for (const trigger of ['q.a', 'q.*']) await sim.until(pubsub.publish(trigger, trigger))
    expect([log, (await payloads.next()).value]).toEqual([['q.*'], 'q.*'])
  })

  test('a payload is queued without a quorum, unless the bus has queue: false', { tags: 'slow' }, async () => {
    const groups = await membersOf(sim, ['a', 'b', 'c'])
    const resolved: unknown[] = []
    await whileCutOff(groups, async () => {
      for (const queue of [false, undefined])
        void new TopicBus(groups[2], { queue })
          .graphql()
          .publish('x', 1)
          .then(() => resolved.push(queue))
      await sim.run(3_000)
      expect(resolved).toEqual([undefined])
    })
    expect(resolved).toEqual([undefined, false])
  })

  test('a listener has a number, with which it ends', async () => {
    const [pubsub] = (await membersOf(sim, ['a'])).map(group => new TopicBus(group).graphql())
    const log: unknown[] = []
    const id = await pubsub.subscribe('x', payload => log.push(payload))
    await sim.until(pubsub.publish('x', 1))
    pubsub.unsubscribe(id)
    await sim.until(pubsub.publish('x', 2))
    expect(log).toEqual([1])
  })
})

describe('a value that cannot be sent', () => {
  const circular: object[] = []
  circular.push({ circular })
  const values = Object.entries({ circular, method: { run() {} }, error: new Error('x'), large: 'x'.repeat(200_000) })

  async function start(): Promise<{ buses: TopicBus[]; errors: string[] }> {
    const groups = await membersOf(sim, ['a', 'b'], { limits: { messageBytesMax: 65_536 } })
    const errors: string[] = []
    groups[0].on('error', ({ message }) => errors.push(message))
    return { buses: groups.map(group => new TopicBus(group)), errors }
  }

  test.each(values)('is evicted from all caches, and reported: %s', async (_, value) => {
    const { buses, errors } = await start()
    const caches = buses.map(bus => new Cacheable({ sync: { qified: bus.cacheable() } }))
    for (const each of ['old', value]) await sim.until(caches[0].set('key', each))
    await sim.run(100)
    expect(await Promise.all(caches.map(cache => cache.get('key')))).toEqual([undefined, undefined])
    expect(errors).toEqual([expect.stringContaining('evicted')])
  })

  test.each(values)('is reported if a resolver does not wait, unless it has a JSON form: %s', async (_, value) => {
    const { buses, errors } = await start()
    const [a, b] = buses.map(bus => bus.graphql())
    const received: unknown[] = []
    await b.subscribe('ORDER', payload => received.push(payload))
    void a.publish('ORDER', { value })
    void a.publish('ORDER', { orders: [{ value, toJSON: () => ({ at: new Date(5) }) }] })
    await sim.run(100)
    expect(received).toEqual([{ orders: [{ at: new Date(5) }] }])
    expect(errors).toEqual([expect.stringContaining('ORDER was not published')])
  })
})
