import { expect, test } from 'vitest'
import { World } from '../setup/world.js'

test.each([
  ['without logs', {}],
  ['with logs', { log: { dir: 'log' }, servers: 3 }],
])('a member whose address changes is back without a failure timeout: %s', async (_, options) => {
  for (const name of 'abc') {
    const world = new World(1, options)
    for (const each of 'abc') await world.add(each)
    const { incarnation } = world.groups[name].self
    const movedAtMs = world.nowMs
    world.move(name)
    await world.runUntil(() => world.groups[name].self.incarnation !== incarnation)
    await world.untilOne(...'abc')
    expect(world.nowMs - movedAtMs).toBeLessThan(500)
    await world.run(1_000)
    expect(world.check()).toEqual([])
  }
})
