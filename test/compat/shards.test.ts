// @module-tag slow

import type { Group, JoinOptions } from 'tutti'
import { shards } from 'tutti/shards'
import { loadRelease, Simulation } from 'tutti/sim'
import { expect, test } from 'vitest'
import { buildRelease, hasRelease, V0_3 } from './release.js'

async function world(options: JoinOptions) {
  const release = await loadRelease(buildRelease(V0_3))
  const sim = new Simulation({ seed: 1 })
  const owners = new Map<string, string>()
  const work = async (group: Group, names: string, call = shards) => {
    group.on('message', () => {})
    for (const name of names)
      void call(group, name, 1, (_, { signal }) => {
        owners.set(name, group.self.name)
        signal.addEventListener('abort', () => owners.delete(name))
      })
    await sim.run(3_000)
    return [...owners.values()].sort().join('')
  }
  const optionsOf = (name: string) => ({ name, quorumMin: 1, ...options })
  const join = (name: string) => sim.join('app', optionsOf(name))
  const joinOld = () => sim.until(sim.start('app', optionsOf('old'), release.openGroup))
  return { sim, release, work, join, joinOld }
}

const NAMES = 'uvwxyz'

test.runIf(hasRelease(V0_3))('shards are balanced by load only while no member of 0.3 is present', async () => {
  const { sim, release, work, join, joinOld } = await world({})
  await work(await join('a'), NAMES)
  expect(await work(await join('b'), NAMES)).toBe('aaabbb')
  const old = await joinOld()
  expect(await work(old, NAMES, release.shards)).toBe('aaabbb')
  expect(await work(await join('c'), NAMES)).toBe('aaabbb')
  await sim.until(old.leave())
  expect(await work(await join('d'), NAMES)).toMatch(/^a+b+dd$/)
})

test.runIf(hasRelease(V0_3))('a log admits a member of 0.3 until several sets were balanced by load', async () => {
  const { sim, work, join, joinOld } = await world({ log: { dir: 'log' } })
  const a = await join('a')
  await work(a, 'x')
  await sim.until((await joinOld()).leave())
  await work(a, 'y')
  await expect(joinOld()).rejects.toThrow('upgrade this member')
})
