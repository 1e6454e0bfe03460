import type { Group, JoinOptions } from 'tutti'
import { shards } from 'tutti/shards'
import { loadRelease, Simulation } from 'tutti/sim'
import { expect, test } from 'vitest'
import { buildRelease, hasRelease, V0_3 } from './release.js'

test.runIf(hasRelease(V0_3)).each<[string, JoinOptions]>([
  ['without logs', {}],
  ['with logs', { log: { dir: 'log' } }],
])('shards are balanced by load only while no member of 0.3 is present, %s', async (_, options) => {
  const release = await loadRelease(buildRelease(V0_3))
  const sim = new Simulation({ seed: 1 })
  const owners = new Map<string, string>()
  const work = async (group: Group, call = shards) => {
    group.on('message', () => {})
    for (const name of 'uvwxyz')
      void call(group, name, 1, (_, { signal }) => {
        owners.set(name, group.self.name)
        signal.addEventListener('abort', () => owners.delete(name))
      })
    await sim.run(3_000)
    return [...owners.values()].sort().join('')
  }
  const optionsOf = (name: string) => ({ name, quorumMin: 1, ...options })
  await work(await sim.join('app', optionsOf('a')))
  expect(await work(await sim.join('app', optionsOf('b')))).toBe('aaabbb')
  const old = await sim.until(sim.start('app', optionsOf('old'), release.openGroup))
  expect(await work(old, release.shards)).toBe('aaabbb')
  expect(await work(await sim.join('app', optionsOf('c')))).toBe('aaabbb')
  await sim.until(old.leave())
  expect(await work(await sim.join('app', optionsOf('d')))).toBe('aabbdd')
})
