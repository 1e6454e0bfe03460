import { ReplicatedMap } from 'tutti/map'
import { expect, test } from 'vitest'
import { Simulation } from '../../setup/any-hosts.js'
import { allowWarnings, FAULT_WARNINGS } from '../../warnings/warnings.js'

allowWarnings(...FAULT_WARNINGS, 'TUTTI_MESSAGES_REMOVED')

const TTL_MS = 12_000

/** Three servers whose clocks are two minutes ahead of a writer that has left. By their logs, its entry is overdue. */
async function world(seed: number, areDedicated: boolean) {
  const sim = new Simulation({ seed })
  const maps = new Map<string, ReplicatedMap<number>>()
  const open = async (name: string, options: object) => {
    const group = await sim.join('shop', { name, failureTimeoutMs: 3_000, ...options })
    if (!('witness' in options)) maps.set(name, await sim.until(ReplicatedMap.open<number>(group, 'sessions')))
    return group
  }
  const server = { servers: 3, log: { dir: 'log' }, confirm: 'majority', ...(areDedicated && { witness: true }) }
  const start = (names: string) => Promise.all([...names].map(name => open(name, server)))
  const client = (name: string) => open(name, { voter: false }).then(() => maps.get(name)!)
  const restart = async (names: string) => {
    for (const name of names) sim.crash(name)
    await sim.run(500)
    await start(names)
  }
  for (const name of 'abc') sim.setClock(name, 120_000)
  await start('abc')
  const web = await client('web')
  const writer = await open('writer', { voter: false })
  const endMs = sim.nowMs + TTL_MS
  await sim.until(maps.get('writer')!.set('ann', 1, { ttl: TTL_MS }))
  await sim.until(writer.leave())
  await sim.run(300)
  const expectOnTime = async (map: ReplicatedMap<number>) => {
    await sim.runUntil(() => !map.has('ann') || sim.nowMs > endMs + 1_000)
    expect(sim.nowMs - endMs).toBeGreaterThanOrEqual(0)
    expect(sim.nowMs - endMs).toBeLessThan(500)
  }
  return { sim, maps, web, client, restart, expectOnTime }
}

test('an entry keeps its time when two of three servers restart', async () => {
  const { web, restart, expectOnTime } = await world(1, true)
  await restart('ab')
  await expectOnTime(web)
})

test.each([1, 2, 3])('a client keeps its timers when all servers restart (seed %i)', { tags: 'slow' }, async seed => {
  const { web, client, restart, expectOnTime } = await world(seed, true)
  await restart('abc')
  // It gets the map from a server or from the other client, and must not take a server's timers for running ones.
  await client('late')
  await expectOnTime(web)
})

test.each([1, 2, 3])('opening the map does not expire by the log (seed %i)', { tags: 'slow' }, async seed => {
  const { sim, maps, restart, expectOnTime } = await world(seed, false)
  sim.crash('web')
  await restart('ab')
  await expectOnTime(maps.get('a')!)
})

test('entries expire by the logs once no running timer is left', { tags: 'slow' }, async () => {
  const { sim, web, client, restart } = await world(1, true)
  await restart('abc')
  await sim.until(web.sync())
  expect(web.has('ann')).toBe(true)
  web.close()
  await sim.run(500)
  expect((await client('late')).size).toBe(0)
})

test('the servers wait only a few seconds for a member that has not outlived them', { tags: 'slow' }, async () => {
  const { sim, client, restart } = await world(1, true)
  sim.crash('web')
  await restart('abc')
  const restartMs = sim.nowMs
  expect((await client('late')).size).toBe(0)
  expect(sim.nowMs - restartMs).toBeLessThan(4_500)
})
