import { BentoCache, bentostore } from 'bentocache'
import { memoryDriver } from 'bentocache/drivers/memory'
import { Cacheable, type CacheableOptions, createKeyv, Keyv } from 'cacheable'
import { buildSchema, type ExecutionResult, parse, subscribe } from 'graphql'
import type { Group } from 'tutti'
import { TopicBus } from 'tutti/bus'
import type { Simulation } from 'tutti/sim'
import { beforeEach, describe, expect, test } from 'vitest'
import { FORMS } from '../contract/forms.js'
import { OUTAGE_MS, Site } from '../contract/site.js'
import { membersOf, newWorld } from '../setup/world.js'
import { allowWarnings, FAULT_WARNINGS } from '../warnings/warnings.js'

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
    return cacheWith(group, {})
  }

  function cacheWith(group: Group, options: CacheableOptions): Cacheable {
    return new TopicBus(group).cacheable(new Cacheable({ ttl: '1h', ...options }))
  }

  async function twoCaches(optionsOf: () => CacheableOptions = () => ({})): Promise<Cacheable[]> {
    return (await membersOf(sim, ['a', 'b'])).map(group => cacheWith(group, optionsOf()))
  }

  /** Waits for a change, and until the other caches have applied it. */
  async function settle(change: Promise<unknown>): Promise<void> {
    await sim.until(change)
    await sim.run(10)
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
    ['new Keyv()', () => new Keyv()],
  ])('deletes a key everywhere from a new member that lacks it, with %s', async (_, primary) => {
    const [a, b] = await membersOf(sim, ['a', 'b'])
    const old = cacheOf(a)
    await sim.until(old.set('price', 'old'))
    await sim.run(10)
    const late = cacheWith(b, { primary: primary() })
    await sim.until(late.delete('price'))
    await sim.run(10)
    expect(await old.get('price')).toBeUndefined()
  })

  test('changes its store in order, also if the store needs longer for some changes', async () => {
    const [a, b] = await twoCaches()
    const set = b.primary.set.bind(b.primary)
    b.primary.set = (...args) => sim.sleep(5).then(() => set(...args))
    await settle(Promise.all([a.set('x', 1), a.set('y', 2)]).then(() => a.delete('x')))
    expect(await b.getMany(['x', 'y'])).toEqual([undefined, 2])
  })

  test('refuses a call without a cache, and shows the right one', async () => {
    const bus = new TopicBus((await membersOf(sim, ['a']))[0])
    for (const wrong of [undefined, null, { ttl: '1h' }, new Keyv()])
      expect(() => bus.cacheable(wrong as never)).toThrow('const cache = bus.cacheable(new Cacheable({ ttl }))')
    const cache = new Cacheable()
    expect(bus.cacheable(cache)).toBe(cache)
    expect(() => bus.cacheable(cache)).toThrow('already shared')
  })

  test.each<[string, (cache: Cacheable) => Promise<unknown>, unknown[]]>([
    ['clear', cache => cache.clear(), [undefined, undefined]],
    ['deleteMany', cache => cache.deleteMany(['absent', 'x']), [undefined, 2]],
    ['take', cache => cache.take('y'), [1, undefined]],
    ['a set that has expired', cache => cache.set('x', 3, -1), [undefined, 2]],
    ['a setMany that has expired', cache => cache.setMany([{ key: 'y', value: 3, ttl: -1 }]), [1, undefined]],
    ['getOrSet', cache => cache.delete('x').then(() => cache.getOrSet('x', async () => 3)), [3, 2]],
  ])('shares %s', async (_, change, expected) => {
    const [a, b] = await twoCaches(() => ({ primary: new Keyv() }))
    await settle(b.setMany(['x', 'y'].map((key, i) => ({ key, value: i + 1 }))))
    expect(await a.getMany(['x', 'y'])).toEqual([1, 2])
    await settle(change(a))
    expect([await a.getMany(['x', 'y']), await b.getMany(['x', 'y'])]).toEqual([expected, expected])
  })

  test('shares the ttl of each entry, also if the store has a default', async () => {
    const [a, b] = await twoCaches(() => ({ primary: new Keyv({ ttl: 600_000 }) }))
    await settle(Promise.all([a.set('v', 1), a.set('w', 1, '2h'), a.set('x', 1, Number.POSITIVE_INFINITY)]))
    await settle(a.setMany([{ key: 'y', value: 1, ttl: '3h' }]))
    const entries = await b.getManyRaw(['v', 'w', 'x', 'y'])
    const minutes = entries.map(entry => Math.round(((entry!.expires ?? Infinity) - Date.now()) / 60_000))
    expect(minutes).toEqual([10, 120, Infinity, 180])
  })

  test('follows a change of its namespace, and receives nothing after disconnect', async () => {
    const [a, b] = await twoCaches()
    b.namespace = 'users'
    await settle(a.set('x', 1))
    a.namespace = 'users'
    await settle(a.set('y', 2))
    await b.disconnect()
    await settle(a.set('z', 3))
    expect(await b.getMany(['x', 'y', 'z'])).toEqual([undefined, 2, undefined])
  })

  test('is cleared alone after disconnect', async () => {
    const [a, b] = await twoCaches()
    await settle(a.set('x', 1))
    await b.disconnect()
    await settle(b.clear())
    expect([await a.get('x'), await b.get('x')]).toEqual([1, undefined])
  })

  test('reports a store that fails, and applies the later changes', async () => {
    const groups = await membersOf(sim, ['a', 'b'])
    const errors = errorsOf(groups[1])
    const [a, b] = groups.map(cacheOf)
    b.primary.delete = () => Promise.reject(new Error('broken'))
    await settle(a.delete('x').then(() => a.set('y', 1)))
    expect([errors.length, await b.get('y')]).toEqual([1, 1])
  })

  describe.each([
    ['its own store', () => () => ({ tags: true })],
    [
      'a secondary store',
      (store = new Map()) =>
        () => ({ tags: true, secondary: new Keyv({ store }) }),
    ],
  ])('with tags in %s', (_, newOptions) => {
    test.each([
      ['the writer', 0],
      ['another member', 1],
    ])('an invalidation at %s reaches exactly the entries with that tag', async (_, at) => {
      const caches = await twoCaches(newOptions())
      const [a] = caches
      await settle(a.set('x', 1, { tags: ['red', 'green'] }))
      await settle(a.setMany([{ key: 'y', value: 2, tags: ['blue'] }]))
      await settle(a.set('z', 0, { tags: ['red'] }).then(() => a.set('z', 3)))
      // One after the other, because the first read removes the tags of an invalid entry.
      const read = async () => {
        const values: unknown[] = []
        for (const cache of caches) {
          values.push(await sim.until(cache.getMany(['x', 'y', 'z'])))
          await sim.run(10)
        }
        return values
      }
      await settle(caches[at].tags.invalidateTag('red'))
      expect(await read()).toEqual(caches.map(() => [undefined, 2, 3]))
      await settle(a.set('x', 4, { tags: ['red'] }))
      await settle(caches[at].tags.invalidateTags(['blue', 'green']))
      expect(await read()).toEqual(caches.map(() => [4, undefined, 3]))
    })
  })

  test('shares tags after its store was replaced, and empties a cache that has no tags', async () => {
    const groups = await membersOf(sim, ['a', 'b', 'c'])
    const caches = groups.map((group, i) => cacheWith(group, { tags: i < 2 }))
    caches[0].primary = new Keyv()
    caches[1].setPrimary(new Keyv())
    for (const cache of caches.slice(0, 2)) {
      await settle(cache.set('x', 1, { tags: ['red'] }))
      await settle(cache.tags.invalidateTag('red'))
      expect(await Promise.all(caches.map(each => each.get('x')))).toEqual([undefined, undefined, undefined])
    }
  })

  test('evicts what it has only read from a secondary store after an outage, and leaves that store alone', async () => {
    const groups = await membersOf(sim, ['a', 'b', 'c'])
    const store = new Map()
    const a = cacheWith(groups[0], { secondary: new Keyv({ store }) })
    await settle(a.set('price', 'old'))
    const c = cacheWith(groups[2], { secondary: new Keyv({ store }) })
    expect(await c.get('price')).toBe('old')
    await whileCutOff(groups, () => sim.until(a.set('price', 'new')))
    expect(await c.get('price')).toBe('new')
  })

  test.for([
    ['getRaw', false, 'set'],
    ['getRaw', true, 'delete'],
    ['getManyRaw', false, 'clear'],
    ['getManyRaw', true, 'set'],
  ] as const)(
    'a slow %s of the secondary store (nonBlocking: %s) does not undo a %s',
    async ([get, nonBlocking, change]) => {
      const store = new Map()
      const [a, b] = await twoCaches(() => ({ secondary: new Keyv({ store }), nonBlocking }))
      const secondary = b.secondary!
      await secondary.set('price', 'old')
      const answer = Promise.withResolvers<void>()
      const ask = secondary[get].bind(secondary) as (keys: unknown) => Promise<unknown>
      Object.assign(secondary, { [get]: (keys: unknown) => ask(keys).finally(() => answer.promise) })
      const reading = get === 'getRaw' ? b.get('price') : b.getMany(['price'])
      await sim.run(1)
      await settle(change === 'set' ? a.set('price', 'new') : change === 'delete' ? a.delete('price') : a.clear())
      answer.resolve()
      await settle(reading)
      const expected = change === 'set' ? 'new' : undefined
      expect(await b.get('price')).toBe(expected)
      await sim.run(1)
      expect(await b.primary.get('price')).toBe(expected)
    },
  )

  test.for(Object.entries(FORMS))('shares every kind of change, and heals: %s', { tags: 'slow' }, async ([, form]) => {
    allowWarnings(...FAULT_WARNINGS)
    const site = new Site(form, 1)
    const [a, , c] = (await site.open()).map(group => cacheWith(group, { tags: true, primary: new Keyv() }))
    const valuesAfter = async (change: Promise<unknown>) => {
      await site.until(change)
      await site.run(500)
      return c.getMany(['x', 'y', 'z'])
    }
    const entries = ['x', 'y', 'z'].map(key => ({ key, value: 1, tags: [key] }))
    expect(await valuesAfter(a.setMany(entries))).toEqual([1, 1, 1])
    expect(await valuesAfter(a.tags.invalidateTag('x'))).toEqual([undefined, 1, 1])
    expect(await valuesAfter(a.delete('y'))).toEqual([undefined, undefined, 1])
    expect(await valuesAfter(a.clear())).toEqual([undefined, undefined, undefined])
    await valuesAfter(a.set('x', 'old'))
    site.partition(['c'])
    await site.run(OUTAGE_MS)
    await site.until(a.set('x', 'new'))
    await site.untilWhole()
    await site.run(2_000)
    expect(await c.get('x')).not.toBe('old')
  })

  test('slows the publishers while 64 MiB wait for its store, and loses no change', { tags: 'slow' }, async () => {
    const group = await sim.join('caches', { name: 'a', waiting: () => {} })
    const bus = new TopicBus(group)
    const recovery = Promise.withResolvers<void>()
    const stored: string[] = []
    bus.cacheable(new Cacheable()).primary.set = async key => {
      await recovery.promise
      stored.push(key)
      return true
    }
    let received = 0
    bus.subscribe('cache:set', () => received++)
    const ids = Array.from({ length: 70 }, (_, i) => String(i))
    const value = Buffer.alloc(1_048_576)
    const publishing = (async () => {
      for (const key of ids) await bus.publish('cache:set', { data: { key, value } })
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
      const bus = new TopicBus(group)
      return ['x.*', 'y'].map(namespace => bus.cacheable(new Cacheable({ namespace })))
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
    const caches = buses.map(bus => bus.cacheable(new Cacheable()))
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
