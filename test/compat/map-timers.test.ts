// @module-tag slow

import type { Group } from 'tutti'
import { expect, test } from 'vitest'
import { loadRelease, THIS_RELEASE } from '../../src/sim/release.js'
import { Simulation } from '../setup/any-hosts.js'
import { allowWarnings, FAULT_WARNINGS } from '../warnings/warnings.js'
import { buildRelease, hasRelease } from './release.js'

allowWarnings(...FAULT_WARNINGS)

const TTL_MS = 15_000
const SERVER = { servers: 3, log: { dir: 'log' } }

test.runIf(hasRelease()).each(['a', 'ab', 'c'])(
  'restarted servers leave an entry to the one that has timed it, and has missed another (old: %s)',
  async old => {
    const previous = await loadRelease(buildRelease())
    const sim = new Simulation({ seed: 2 })
    const releaseOf = (name: string) => (old.includes(name) ? previous : THIS_RELEASE)
    const join = (name: string, options: object) =>
      sim.launch(name, 'shop', { name, ...options }, releaseOf(name).openGroup)
    const open = async (group: Group) => ({
      group,
      map: await sim.until(releaseOf(group.self.name).ReplicatedMap.open<number>(group, 'tokens')),
    })
    const start = async (names: string) => {
      const groups = await sim.until(Promise.all([...names].map(name => join(name, SERVER))))
      await sim.runUntil(() => groups.every(({ view }) => view.members.length === 3))
      return Promise.all(groups.map(open))
    }
    for (const name of 'abc') sim.setClock(name, 120_000)
    const [a, , c] = await start('abc')
    const writer = await open(await sim.until(join('writer', { voter: false })))
    const endMs = sim.nowMs + TTL_MS
    await sim.until(writer.map.set('timed', 1, { ttl: TTL_MS }))
    await sim.until(writer.group.leave())
    sim.partition(['c'])
    await sim.runUntil(() => a.group.view.members.length === 2)
    await sim.until(a.map.set('missed', 1, { ttl: 3_000 }))
    await sim.run(300)
    for (const name of 'ab') sim.crash(name)
    sim.heal()
    await start('ab')
    await sim.runUntil(() => !c.map.has('timed') || sim.nowMs > endMs + 1_000)
    expect(sim.nowMs - endMs).toBeGreaterThanOrEqual(0)
    expect(sim.nowMs - endMs).toBeLessThan(200)
    expect(c.map.size).toBe(0)
  },
)
