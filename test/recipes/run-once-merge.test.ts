// @module-tag slow

import { ReplicatedMap } from 'tutti/map'
import { runOnce } from 'tutti/run-once'
import { expect, test } from 'vitest'
import { Simulation } from '../setup/any-hosts.js'
import { allowWarnings, guardedLogger } from '../warnings/warnings.js'

test.each([
  ['the claims', 100_000],
  ['the map', 1],
])('a claim that is confirmed as its lineage ends loses to the other winner, with %s first', async (_, bytes) => {
  allowWarnings('TUTTI_STATE_DISCARDED')
  const sim = new Simulation({ seed: 1 })
  const member = async (name: string) => {
    const group = await sim.join('shop', { name, waiting() {}, logger: guardedLogger() })
    const map = await sim.until(ReplicatedMap.open(group, 'data'))
    await sim.until(runOnce(group, 'warm-up'))
    return { group, map }
  }
  const heal = sim.partition(['a', 'b', 'c'], ['d', 'e'])
  const [a, , , d, e] = [await member('a'), await member('b'), await member('c'), await member('d'), await member('e')]
  await sim.until(a.map.set('catalogue', 'x'.repeat(bytes)))
  await sim.until(d.map.set('catalogue', ''))
  const keys = Array.from({ length: 2_000 }, (_, i) => `report ${i}`)
  await sim.until(Promise.all(keys.map(key => runOnce(a.group, key))))

  // A claim is always under way, so one of them is confirmed by the close of the last view.
  const { lineage } = e.group.view
  const wonIn = new Set<string>()
  const claim = async () => {
    while (await runOnce(e.group, keys.pop()!)) wonIn.add(e.group.view.lineage)
  }
  heal()
  await sim.until(claim())
  expect([e.group.view.lineage, [...wonIn]]).toEqual([a.group.view.lineage, [lineage]])
})
