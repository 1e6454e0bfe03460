// Server c is cut off while an entry is written, and later reads that write from its log.

import { ReplicatedMap } from 'tutti/map'
import { describe, expect, test } from 'vitest'
import { Simulation } from '../../setup/any-hosts.js'
import { allowWarnings, FAULT_WARNINGS } from '../../warnings/warnings.js'

allowWarnings(...FAULT_WARNINGS, 'TUTTI_MESSAGES_REMOVED')

const SERVER = { servers: 3, log: { dir: 'log' } }
const SLOW = { tags: 'slow' }

/** @param aheadMs  by host: how far its clock is ahead */
async function world(aheadMs: Record<string, number> = {}, options: object = {}) {
  const sim = new Simulation({ seed: 2 })
  const join = (name: string) =>
    sim.join('shop', { name, ...(name === 'web' ? { voter: false } : { ...SERVER, ...options }) })
  const open = async (group: Awaited<ReturnType<typeof join>>) => ({
    group,
    map: await sim.until(ReplicatedMap.open<number>(group, 'tokens')),
  })
  const start = async (...names: string[]) => {
    const groups = await Promise.all(names.map(join))
    await sim.runUntil(() => groups.every(({ view }) => view.members.length >= 3))
    return Promise.all(groups.map(open))
  }
  for (const [host, ms] of Object.entries(aheadMs)) sim.setClock(host, ms)
  const [a, b, c] = await start('a', 'b', 'c')
  await sim.until(a.map.set('first', 1))
  await sim.run(300)
  const endsMs = new Map<string, number>()
  const write = (by: typeof a, key: string, ttl: number) => {
    endsMs.set(key, sim.nowMs + ttl)
    return sim.until(by.map.set(key, 1, { ttl }))
  }
  const cutOff = async () => {
    sim.partition(['c'])
    await sim.runUntil(() => !a.group.view.members.some(({ name }) => name === 'c'))
  }
  const crash = async (names: string[], downMs: number) => {
    await sim.run(300)
    for (const name of names) sim.crash(name)
    await sim.run(downMs)
    sim.heal()
  }
  const expectOnTime = async ({ map }: typeof a, key: string) => {
    const endMs = endsMs.get(key)!
    await sim.until(map.sync())
    await sim.runUntil(() => !map.has(key) || sim.nowMs > endMs + 1_000)
    expect(sim.nowMs - endMs).toBeGreaterThanOrEqual(0)
    expect(sim.nowMs - endMs).toBeLessThan(200)
  }
  return { sim, join, open, start, a, b, c, write, cutOff, crash, expectOnTime }
}

test('an entry that has run out during an outage does not return', async () => {
  const { sim, join, open, a, c, write, cutOff, crash } = await world()
  await cutOff()
  await write(a, 'ann', 6_000)
  await crash(['a', 'b'], 7_000)
  const groups = await Promise.all(['a', 'b'].map(join))
  await sim.run(1_000)
  const restarted = await Promise.all(groups.map(open))
  await sim.run(1_000)
  expect([...restarted, c].map(({ map }) => [...map.keys()])).toEqual([['first'], ['first'], ['first']])
})

describe.each([
  ['agree', {}],
  ["differ, and c's is ahead", { c: 60_000 }],
  ["differ, and c's is behind", { a: 60_000, b: 60_000 }],
])('if the clocks %s', SLOW, (_, aheadMs) => {
  test('a missed entry keeps its time when the others close the map', async () => {
    const { sim, a, b, c, write, cutOff, expectOnTime } = await world(aheadMs)
    await cutOff()
    await write(a, 'ann', 8_000)
    for (const { map } of [a, b]) map.close()
    await sim.run(2_000)
    sim.heal()
    await expectOnTime(c, 'ann')
  })

  test.each([{}, { confirm: 'majority' }])('it keeps its time when the others restart, with %o', async options => {
    const { start, a, c, write, cutOff, crash, expectOnTime } = await world(aheadMs, options)
    await cutOff()
    await write(a, 'ann', 15_000)
    await crash(['a', 'b'], 4_000)
    await start('a', 'b')
    await expectOnTime(c, 'ann')
  })

  test('it keeps its time when the members that have timed it leave after the catch-up', async () => {
    const { sim, start, a, b, c, write, cutOff, expectOnTime } = await world(aheadMs)
    await cutOff()
    await write(a, 'ann', 15_000)
    await sim.run(3_000)
    sim.heal()
    await sim.until(c.map.sync())
    for (const { map } of [a, b]) map.close()
    const [web] = await start('web')
    c.map.close()
    await expectOnTime(web, 'ann')
  })
})

test.each([0, 60_000])('it keeps its time when it comes from a checkpoint (c is %i ms ahead)', SLOW, async aheadMs => {
  const { sim, start, a, b, c, write, cutOff, crash, expectOnTime } = await world({ c: aheadMs })
  await cutOff()
  await write(a, 'ann', 15_000)
  for (const { group } of [a, b, a, b]) {
    await sim.until(a.map.increment('first'))
    await sim.until(group.checkpoint())
  }
  await crash(['a', 'b'], 4_000)
  await start('a', 'b')
  await expectOnTime(c, 'ann')
})

test('each entry goes by the member that has timed it, although its writer had a slow clock', SLOW, async () => {
  const { sim, start, a, c, write, cutOff, crash, expectOnTime } = await world({ a: 60_000, b: 60_000, c: 60_000 })
  const [web] = await start('web')
  await write(web, 'seen by c', 20_000)
  await sim.until(web.group.leave())
  await cutOff()
  await write(a, 'missed by c', 12_000)
  await crash(['a', 'b'], 3_000)
  await start('a', 'b')
  await expectOnTime(c, 'missed by c')
  await expectOnTime(c, 'seen by c')
})

test('c waits for a client that has timed the entry', SLOW, async () => {
  const { sim, join, start, c, write, cutOff, crash, expectOnTime } = await world({ a: 60_000, b: 60_000, c: 60_000 })
  const [web] = await start('web')
  await cutOff()
  await write(web, 'ann', 15_000)
  await crash(['a', 'b'], 1_000)
  sim.partition(['web'])
  await Promise.all(['a', 'b'].map(join))
  await sim.until(c.map.sync())
  await sim.run(500)
  sim.heal()
  await expectOnTime(c, 'ann')
})
