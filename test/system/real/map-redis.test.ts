// @module-tag slow

// Seeded random programs run against a simulated map and a real Redis. Redis has no simulated clock, so a tick is an hour there, and
// passes by shortening every key's time.
import { Redis } from 'ioredis'
import { expect, onTestFinished, test } from 'vitest'
import { SeededRandom } from '../../../src/sim/random.js'
import { mapWorld } from '../../setup/maps.js'
import { SOAK } from '../../tier.js'
import { isInstalled, RunningServer, redis } from './export-servers.js'

const [TICK_MS, REDIS_TICK_MS] = [100, 3_600_000]
const KEYS = ['a', 'b', 'c']
const TICK = `for _, key in ipairs(KEYS) do
  local left = redis.call('PTTL', key)
  if left > 0 then redis.call('PEXPIRE', key, left - ARGV[1]) end
end`
const DELETE_IF_EVEN = `local value = tonumber(redis.call('GET', KEYS[1]))
return value and value % 2 == 0 and redis.call('DEL', KEYS[1]) or 0`

test.runIf(isInstalled(redis))('ttl behaves as in Redis', { timeout: 600_000 }, async () => {
  const server = await RunningServer.start(redis)
  const client = new Redis(`redis://${server.url}`)
  onTestFinished(async () => {
    client.disconnect()
    await server.stop()
  })
  const { sim, a, b, c } = await mapWorld<number>()
  let expiries = 0
  a.map.on('change', (_, value) => value === undefined && expiries++)
  for (let seed = 1; seed <= (SOAK ? 500 : 15); seed++) {
    const random = new SeededRandom(seed)
    const program: string[] = []
    await Promise.all([client.flushall(), sim.until(a.map.clear())])
    for (let tick = 0; tick < 20; tick++) {
      const endMs = sim.nowMs + TICK_MS
      for (let steps = random.below(4); steps > 0; steps--) {
        const { map } = random.pick([a, b, c])
        // Half a tick keeps the time of the calls themselves from mattering.
        const [key, value, ticks] = [random.pick(KEYS), random.below(100), random.below(5) + 0.5]
        const [ttl, px] = [ticks * TICK_MS, ticks * REDIS_TICK_MS]
        const operations: Record<string, () => [ours: Promise<unknown>, theirs: Promise<unknown>]> = {
          set: () => [map.set(key, value), client.set(key, value).then(() => {})],
          'set ttl': () => [map.set(key, value, { ttl }), client.set(key, value, 'PX', px).then(() => {})],
          add: () => [map.add(key, value), client.set(key, value, 'NX').then(Boolean)],
          'add ttl': () => [map.add(key, value, { ttl }), client.set(key, value, 'PX', px, 'NX').then(Boolean)],
          update: () => [map.update(key, () => value), client.set(key, value, 'KEEPTTL').then(() => value)],
          'update ttl': () => [
            map.update(key, () => value, { ttl }),
            client.set(key, value, 'PX', px).then(() => value),
          ],
          increment: () => [map.increment(key, value), client.incrby(key, value)],
          delete: () => [map.delete(key), client.del(key).then(() => {})],
          'delete if': () => [
            map.delete(key, { if: n => n % 2 === 0 }),
            client.eval(DELETE_IF_EVEN, 1, key).then(Boolean),
          ],
        }
        const name = random.pick(Object.keys(operations))
        program.push(`${tick}: ${name} ${key} ${value} ${ticks}`)
        await sim.until(map.sync())
        const [ours, theirs] = operations[name]()
        expect(await sim.until(ours), `seed ${seed}: ${program.join(', ')}`).toBe(await theirs)
      }
      await sim.run(endMs - sim.nowMs)
      await client.eval(TICK, KEYS.length, ...KEYS, REDIS_TICK_MS)
      const expected = (await client.mget(KEYS)).map(text => (text === null ? undefined : Number(text)))
      for (const { map } of [a, b, c])
        expect(
          KEYS.map(key => map.get(key)),
          `seed ${seed}: ${program.join(', ')}`,
        ).toEqual(expected)
    }
  }
  expect(expiries).toBeGreaterThan(0)
})
