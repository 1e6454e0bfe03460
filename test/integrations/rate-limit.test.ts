import { setTimeout as sleep } from 'node:timers/promises'
import { rateLimit } from 'express-rate-limit'
import type { Group } from 'tutti'
import { TuttiStore } from 'tutti/rate-limit'
import type { Simulation } from 'tutti/sim'
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest'
import { membersOf, newWorld } from '../setup/world.js'
import { allowWarnings } from '../warnings/warnings.js'

describe('the store', () => {
  let sim: Simulation
  beforeEach(() => {
    sim = newWorld()
  })
  afterEach(() => void vi.useRealTimers())

  /** Servers collect hits in real time, and send them in simulated time. */
  async function until(condition: () => boolean): Promise<void> {
    for (let i = 0; i < 1_000 && !condition(); i++) {
      await sleep(5)
      await sim.run(5)
    }
    expect(condition()).toBe(true)
  }

  const hit = (store: TuttiStore, times: number) => {
    for (let i = 0; i < times; i++) store.increment('ann')
  }
  const hitsOf = (store: TuttiStore) => store.get('ann')?.totalHits

  test('counts the hits of all servers, and those before a server joined', { tags: 'slow' }, async () => {
    const groups = await membersOf(sim, ['a', 'b'])
    const stores = groups.map(group => new TuttiStore(group))
    hit(stores[0], 3)
    hit(stores[1], 4)
    expect(stores.map(hitsOf)).toEqual([3, 4])
    await until(() => stores.every(store => hitsOf(store) === 7))
    stores[0].decrement('ann')
    stores.push(new TuttiStore(sim.join('orders', { name: 'c', packetBytes: 512 })))
    await until(() => stores.every(store => hitsOf(store) === 6))
    const resets = stores.map(store => store.get('ann')?.resetTime.getTime())
    expect(new Set(resets).size).toBe(1)
  })

  test('counts alone without a quorum, and adds its hits when it is back', { tags: 'slow' }, async () => {
    const groups = await membersOf(sim, ['a', 'b', 'c'])
    const stores = groups.map(group => new TuttiStore(group))
    hit(stores[0], 2)
    await until(() => stores.every(store => hitsOf(store) === 2))
    const heal = sim.partition(['c'])
    await sim.runUntil(() => groups[0].view.members.length === 2)
    hit(stores[2], 3)
    await until(() => !groups[2].hasQuorum)
    hit(stores[2], 4)
    hit(stores[1], 1)
    await until(() => hitsOf(stores[0]) === 3)
    expect(hitsOf(stores[2])).toBe(9)
    heal()
    await until(() => stores.every(store => hitsOf(store) === 10))
  })

  test('begins a new window after the time of the old one, and forgets old keys', { tags: 'slow' }, async () => {
    vi.useFakeTimers({ toFake: ['Date'], now: 1_000_000 })
    const [a, b, c] = await membersOf(sim, ['a', 'b', 'c'])
    const [store, other] = [a, b].map(group => new TuttiStore(group))
    for (const each of [store, other]) rateLimit({ windowMs: 1_000, store: each })
    for (let i = 0; i < 50; i++) store.increment(`guest ${i}`)
    await until(() => other.get('guest 49')?.totalHits === 1)
    expect(other.get('guest 0')?.resetTime).toEqual(new Date(1_001_000))
    vi.setSystemTime(1_001_000)
    expect(other.get('guest 0')).toBeUndefined()
    hit(other, 2)
    await until(() => hitsOf(store) === 2)
    const windows = c.replicate('rate limit default', { initial: () => new Map(), apply: () => undefined })
    expect([...(await sim.until(windows)).state.keys()]).toEqual(['ann'])
  })

  describe('after a clock was an hour ahead', () => {
    const HOUR_MS = 3_600_000
    let stores: TuttiStore[]
    let groups: Group[]
    const hitsAt = (key: string) => stores.map(store => store.get(key)?.totalHits)
    const everywhere = (key: string, hits: number) => until(() => hitsAt(key).every(each => each === hits))

    beforeEach(async () => {
      vi.useFakeTimers({ toFake: ['Date', 'performance'], now: 1_000_000 })
      groups = await membersOf(sim, ['a', 'b', 'c'])
      stores = groups.slice(1).map(group => new TuttiStore(group))
      for (const store of stores) store.init({ windowMs: 1_000 })
      stores[0].increment('bob')
      await everywhere('bob', 1)
      vi.setSystemTime(1_000_000 + HOUR_MS)
      stores[0].increment('ann')
      vi.setSystemTime(1_000_000)
      await everywhere('ann', 1)
    })

    test('its window counts for its length, and then the servers share the next one', async () => {
      vi.advanceTimersByTime(999)
      expect(stores[1].increment('ann')).toEqual({ totalHits: 2, resetTime: new Date(1_001_000) })
      await everywhere('ann', 2)
      vi.advanceTimersByTime(1)
      expect(hitsAt('ann')).toEqual([undefined, undefined])
      hit(stores[0], 3)
      hit(stores[1], 4)
      await everywhere('ann', 7)
    })

    test('the windows of other keys go on, and all are forgotten in time', { tags: 'slow' }, async () => {
      expect(hitsAt('bob')).toEqual([1, 1])
      vi.advanceTimersByTime(1_000)
      stores[1].increment('eve')
      await everywhere('eve', 1)
      const windows = groups[0].replicate('rate limit default', { initial: () => new Map(), apply() {} })
      expect([...(await sim.until(windows)).state.keys()]).toEqual(['eve'])
    })

    test('a window also ends in time if the clock is set back while it runs', () => {
      vi.setSystemTime(1_000_000 - HOUR_MS)
      expect(hitsAt('bob')).toEqual([1, 1])
      vi.advanceTimersByTime(1_000)
      expect(stores[1].increment('bob').totalHits).toBe(1)
    })
  })

  test('takes a window as text, and refuses one that is no duration', async () => {
    vi.useFakeTimers({ toFake: ['Date'], now: 1_000 })
    const store = new TuttiStore((await membersOf(sim, ['a']))[0])
    for (const windowMs of ['500', '0.5s']) {
      store.init({ windowMs } as never)
      expect(store.increment(windowMs).resetTime).toEqual(new Date(1_500))
    }
    for (const windowMs of ['1MB', '1M', 0, -1, Infinity, undefined])
      expect(() => store.init({ windowMs } as never)).toThrow('windowMs')
  })

  test('fails each request if the window is no duration, because the middleware only logs that', async () => {
    const store = new TuttiStore((await membersOf(sim, ['a']))[0])
    const logger = { error: vi.fn(), warn() {} }
    const limiter = rateLimit({ windowMs: Number.NaN, store, logger, keyGenerator: () => 'ann', validate: false })
    const next = vi.fn()
    await limiter({} as never, { setHeader() {} } as never, next)
    expect(next.mock.calls).toMatchObject([[{ code: 'ERR_TUTTI_OPTION' }]])
    store.init({ windowMs: 1_000 })
    expect(store.increment('ann').totalHits).toBe(1)
  })

  describe.each(['resetKey', 'resetAll'] as const)('%s forgets the hits that another server', reset => {
    test.each([
      ['has not sent yet', 0],
      ['is sending', 20],
    ])('%s', async (_, waitMs) => {
      vi.useFakeTimers({ toFake: ['setTimeout'] })
      const share = async () => {
        await vi.advanceTimersByTimeAsync(20)
        await sim.run(50)
      }
      const stores = (await membersOf(sim, ['a', 'b'])).map(group => new TuttiStore(group))
      await sim.run(200)
      hit(stores[1], 1)
      await share()
      hit(stores[1], 3)
      // The first server is the sequencer, so its reset overtakes the hits.
      const done = stores[0][reset]('ann')
      await vi.advanceTimersByTimeAsync(waitMs)
      await sim.until(done)
      await sim.run(5)
      expect(stores.map(hitsOf)).toEqual([undefined, undefined])
      hit(stores[1], 2)
      await share()
      await share()
      expect(stores.map(hitsOf)).toEqual([2, 2])
    })
  })

  test('shares more hits than fit into a message', { tags: 'slow' }, async () => {
    const [store, other] = (await membersOf(sim, ['a', 'b'], { limits: { messageBytesMax: 65_536 } })).map(
      group => new TuttiStore(group),
    )
    for (let i = 0; i < 100; i++) store.increment(`${i}`.padEnd(1_000))
    hit(store, 1)
    await until(() => hitsOf(other) === 1)
  })

  test('forgets hits on request', { tags: 'slow' }, async () => {
    const stores = (await membersOf(sim, ['a', 'b'])).map(group => new TuttiStore(group))
    hit(stores[0], 3)
    await until(() => hitsOf(stores[1]) === 3)
    await sim.until(stores[1].resetKey('ann'))
    await until(() => stores.every(store => hitsOf(store) === undefined))
    hit(stores[0], 1)
    await until(() => hitsOf(stores[1]) === 1)
    await sim.until(stores[0].resetAll())
    await until(() => stores.every(store => hitsOf(store) === undefined))
  })

  test('counts alone after the member has left, or if it cannot join', { tags: 'slow' }, async () => {
    allowWarnings('ERR_TUTTI_OPTION')
    const [a, b] = await membersOf(sim, ['a', 'b'])
    const other = new TuttiStore(b)
    const stores = [new TuttiStore(a), new TuttiStore(Promise.reject(new Error('no such interface')))]
    for (const store of stores) hit(store, 1)
    await until(() => hitsOf(other) === 1)
    await sim.until(a.leave())
    for (const store of stores) hit(store, 2)
    await sleep(50)
    for (const store of stores) hit(store, 2)
    expect(stores.map(hitsOf)).toEqual([5, 5])
    other.shutdown()
    hit(other, 1)
    await sleep(50)
    expect(hitsOf(other)).toBe(2)
  })
})
