import { expect } from 'vitest'
import { type Deployment, HEAP_BYTES, LOGGED, NAMES } from './deployment.js'

const times = <T>(length: number, make: (i: number) => T): T[] => Array.from({ length }, (_, i) => make(i))

const LIST = { initial: () => [], apply: (items, item) => void items.push(item) }

/** Each also checks its result, so that a build cannot save by doing less. */
export const SIMULATED_PROGRAMS: Record<string, (sim: Deployment) => Promise<void>> = {
  async feed(sim) {
    const [source, ...readers] = await sim.members({}, [...'abcde'])
    let received = 0
    for (const reader of readers) reader.on('message', () => received++)
    for (let tick = 0; tick < 200; tick++) {
      await sim.all(times(5, () => source.send(Buffer.alloc(200))))
      await sim.run(10)
    }
    expect(received).toBe(4_000)
  },

  async sessions(sim) {
    const maps = await sim.maps(await sim.members(LOGGED), 'sessions')
    for (let user = 0; user < 150; user++) {
      await sim.until(maps[user % 3].set(`user ${user}`, { user, cart: 'x'.repeat(300) }, { ttl: 1_000 }))
      await sim.run(20)
      for (const map of [...maps, ...maps]) expect(sim.read(map, `user ${user}`).user).toBe(user)
    }
    await sim.runUntil(() => maps.every(({ size }) => size === 0))
  },

  /** Decoded, each list takes more than a tenth of the heap. */
  async 'price lists'(sim) {
    const [writer, reader] = await sim.maps(await sim.members({ servers: 3 }), 'settings')
    const shops = ['north', 'south', 'west']
    const list = times(HEAP_BYTES >> 11, id => ({ id, name: `item ${id}`, cents: id % 999 }))
    await sim.all(shops.map(shop => writer.set(shop, list)))
    await sim.run(200)
    for (let id = 0; id < 20; id++) for (const shop of shops) expect(sim.read(reader, shop)[id].cents).toBe(id)
  },

  /** The servers also hold a catalogue, and have been deployed again once. */
  async games(sim) {
    const groups = await sim.members(LOGGED)
    const [catalogue] = await sim.all(groups.map(group => group.replicate('catalogue', LIST)))
    await sim.until(catalogue.send('x'.repeat(50_000)))
    for (const [i, name] of NAMES.entries()) {
      await sim.until(groups[i].leave())
      groups[i] = await sim.until(sim.member(name, LOGGED))
      await sim.until(groups[i].replicate('catalogue', LIST))
    }
    for (let number = 0; number < 12; number++) {
      const games = await sim.all(groups.map(group => group.replicate(`game ${number}`, LIST)))
      await sim.all(games.map(game => game.send('move')))
      await sim.run(200)
      expect(games.map(({ state }) => state.length)).toEqual([3, 3, 3])
      for (const game of games) game.close()
    }
  },

  async 'daily maps'(sim) {
    const groups = await sim.members(LOGGED)
    for (let day = 0; day < 8; day++) {
      const maps = await sim.maps(groups, `day ${day}`)
      for (let hour = 0; hour < 10; hour++)
        await sim.all(times(8, i => maps[i % 3].set(`order ${hour} ${i}`, 'x'.repeat(1_000))))
      await sim.run(200)
      for (const map of maps) map.close()
    }
    for (let day = 0; day < 8; day++) {
      const [map] = await sim.maps([groups[0]], `day ${day}`)
      expect(map.size).toBe(80)
      map.close()
    }
  },

  async 'rolling restart'(sim) {
    const groups = await sim.members(LOGGED)
    const maps = await sim.maps(groups, 'orders')
    let count = 0
    const write = async map => {
      for (let i = 0; i < 40; i++) await map.set(`order ${count++}`, 'x'.repeat(500)).then(() => sim.sleep(20))
    }
    const restart = async (i: number) => {
      await groups[i].leave()
      await sim.sleep(200)
      groups[i] = await sim.member(NAMES[i], LOGGED)
      maps[i] = await sim.build.ReplicatedMap.open(groups[i], 'orders')
    }
    for (let i = 0; i < 3; i++) await sim.all([restart(i), write(maps[(i + 1) % 3])])
    await sim.runUntil(() => maps.every(({ size }) => size === 120))
  },

  async 'restart of two servers'(sim) {
    const [a, b, c] = await sim.members(LOGGED)
    const texts: string[] = []
    c.on('message', message => texts.push(message.text()))
    await sim.until(a.send('before'))
    await sim.all([a.leave(), b.leave()])
    await sim.run(500)
    const [again] = await sim.all(['a', 'b'].map(name => sim.member(name, LOGGED)))
    await sim.until(again.send('after'))
    await sim.run(1_000)
    expect(texts).toEqual(['before', 'after'])
  },

  async 'jobs under a lock'(sim) {
    const groups = await sim.members({ servers: 3 })
    const maps = await sim.maps<number>(groups, 'jobs')
    const work = async (i: number) => {
      for (let job = 0; job < 20; job++)
        await sim.build.lock(groups[i], 'queue', () => maps[i].set('done', (maps[i].get('done') ?? 0) + 1))
    }
    await sim.all(times(3, work))
    await sim.runUntil(() => maps.every(map => map.get('done') === 60))
  },

  async 'Byzantine ledger'(sim) {
    const members = { a: 'a', b: 'b', c: 'c', d: 'd' }
    const start = key => sim.member(key, { receive: false, byzantine: { key, members } })
    const maps = await sim.maps(await sim.all(Object.keys(members).map(start)), 'accounts')
    for (let i = 0; i < 30; i++) await sim.until(maps[i % 4].set(`account ${i}`, { cents: i }))
    await sim.runUntil(() => maps.every(({ size }) => size === 30))
  },
}
