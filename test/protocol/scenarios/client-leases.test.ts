import { once } from 'node:events'
import type { Group, JoinOptions } from 'tutti'
import { lock } from 'tutti/lock'
import { expect, test } from 'vitest'
import { World } from '../../setup/world.js'
import { allowWarnings } from '../../warnings/warnings.js'

const PROBATION_MS = 1_650
const CLIENT = { voter: false }

/** Servers whose probation is over. */
async function servers(names: string, options: JoinOptions, seed = 1): Promise<World> {
  const world = new World({ seed }, options)
  for (const name of names) void world.spawn(name)
  await world.run(2 * PROBATION_MS)
  return world
}

/** Resolves when the member has the lock, which it holds until the returned signal aborts. */
const hold = (group: Group): Promise<AbortSignal> =>
  new Promise(resolve => {
    lock(group, 'job', ({ signal }) => {
      resolve(signal)
      return once(signal, 'abort')
    }).catch(() => {})
  })

test.each([{ servers: 3 }, { quorumMin: 2 }])('new clients get a free lock at once, with %j', async options => {
  const world = await servers('abc', options)
  for (const name of ['first', 'second']) {
    const client = await world.member(name, CLIENT)
    const startMs = world.nowMs
    expect(await world.until(lock(client, 'job', () => world.nowMs - startMs))).toBeLessThan(300)
  }
})

test.each([0, 600])('a client that joins %i ms after a voter serves the rest of its probation', async delayMs => {
  const world = await servers('a', { quorumMin: 2 })
  const startMs = world.nowMs
  void world.spawn('b')
  await world.run(delayMs)
  const client = await world.member('client', CLIENT)
  await world.runUntil(() => client.hasQuorum)
  expect(world.nowMs - startMs).toBeGreaterThan(PROBATION_MS)
  expect(world.nowMs - startMs).toBeLessThan(PROBATION_MS + 200)
})

test.each([1, 2, 3])('a client of a fresh lineage waits for a holder that is cut off (%i)', async seed => {
  const world = await servers('ab', { quorumMin: 2 }, seed)
  const signal = await world.until(hold(world.groups.a))
  world.partition(['a'])
  world.crash('b')
  for (const name of 'bc') void world.spawn(name)
  const client = await world.member('client', CLIENT)
  expect(signal.aborted).toBe(false)
  expect(await world.until(lock(client, 'job', () => signal.aborted))).toBe(true)
})

test.for([0, 400, 800])('a client waits for a holder with the only table that was cut off %i ms ago', async delayMs => {
  allowWarnings('TUTTI_POSSIBLE_LOSS', 'TUTTI_STATE_LOST')
  const world = await servers('abc', { servers: 3 })
  const signal = await world.until(hold(await world.member('holder', CLIENT)))
  world.partition(['holder'])
  await world.run(delayMs)
  const client = await world.member('client', CLIENT)
  expect(await world.until(lock(client, 'job', () => signal.aborted))).toBe(true)
})

test.for([300, 900, 1_500])('a client waits for a holder that stalls for %i ms', async stallMs => {
  allowWarnings('TUTTI_POSSIBLE_LOSS', 'TUTTI_STATE_LOST', 'TUTTI_EXCLUDED', 'TUTTI_STALL')
  const world = await servers('abc', { servers: 3 })
  const signal = await world.until(hold(await world.member('holder', CLIENT)))
  world.pause('holder', stallMs)
  const client = await world.member('client', CLIENT)
  const granted = lock(client, 'job', () => (signal.aborted ? 'in turn' : 'beside the holder'))
  const outcome = await world.until(Promise.race([granted, world.sleep(3_000).then(() => 'waits')]))
  expect(outcome).toBe(stallMs < 600 ? 'waits' : 'in turn')
})
