import type { Group } from 'tutti'
import { ReplicatedMap } from 'tutti/map'
import { expect, test } from 'vitest'
import { Simulation } from '../setup/any-hosts.js'
import { allowWarnings } from '../warnings/warnings.js'

allowWarnings('TUTTI_EXCLUDED', 'TUTTI_DEGRADED')

async function readFirstView(group: Group): Promise<void> {
  for await (const _ of group) break
}

test.each([
  ['only uses a map', {}, () => {}],
  ['has stopped reading', {}, readFirstView],
  ['has a log, and has stopped reading', { log: { dir: 'log' } }, readFirstView],
])('`check` does not blame a rejoined member that %s', async (_, options, read) => {
  const sim = new Simulation()
  const groups = await Promise.all([...'abc'].map(name => sim.join('shop', { name, servers: 3, ...options })))
  const [a, , c] = groups
  a.on('view', () => {})
  await sim.until(Promise.resolve(read(c)))
  const maps = await sim.until(Promise.all(groups.map(group => ReplicatedMap.open(group, 'stock'))))
  const { incarnation } = c.self
  sim.pause('c', 2_000)
  await sim.run(3_000)
  await sim.until(maps[2].set('apples', 1))
  await sim.run(1_000)
  expect(c.self.incarnation).not.toBe(incarnation)
  expect(sim.check()).toEqual([])
})
