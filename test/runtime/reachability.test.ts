import { expect, test } from 'vitest'
import { Simulation } from '../setup/any-hosts.js'
import { allowWarnings } from '../warnings/warnings.js'

async function start() {
  const sim = new Simulation({ seed: 1 })
  const groups = await Promise.all([...'abc'].map(name => sim.join('app', { name, servers: 3 })))
  return { sim, groups }
}

test('a quorum is reachable from the start, long before the lease begins', async () => {
  const { sim, groups } = await start()
  expect(groups[0].hasQuorum).toBe(false)
  for (let i = 0; i < 50; i++) {
    expect(groups.map(group => group.internals.reachesQuorum)).toEqual([true, true, true])
    await sim.run(100)
  }
})

test('no quorum is reachable behind a partition, or after the others have left', { tags: 'slow' }, async () => {
  allowWarnings('TUTTI_EXCLUDED')
  const { sim, groups } = await start()
  const heal = sim.partition(['c'])
  await sim.run(2_000)
  expect(groups.map(group => group.internals.reachesQuorum)).toEqual([true, true, false])
  heal()
  await sim.runUntil(() => groups[2].internals.reachesQuorum)
  for (const group of groups.slice(1)) await sim.until(group.leave())
  await sim.run(100)
  expect(groups.map(group => group.internals.reachesQuorum)).toEqual([false, false, false])
})

test('a quorum is reachable as soon as `join` resolves after a restart from the logs', { tags: 'slow' }, async () => {
  const sim = new Simulation({ seed: 1 })
  const join = (name: string) => sim.join('app', { name, servers: 3, log: { dir: 'log' } })
  await Promise.all([...'abc'].map(join))
  await sim.run(500)
  for (const name of 'abc') sim.crash(name)
  expect(await Promise.all([...'abc'].map(async name => (await join(name)).internals.reachesQuorum))).toEqual([
    true,
    true,
    true,
  ])
})
