// A new process that reaches a running group must not end up in another one.
import { describe, expect, test } from 'vitest'
import { World } from '../../setup/world.js'

const namesIn = (world: World, name: string) => world.groups[name]?.view.members.map(member => member.name)

async function running(peers: boolean, common = {}, seed = 1): Promise<World> {
  const world = new World({ seed, peers }, { failureTimeoutMs: 3_000, ...common })
  for (const name of 'abc') await world.add(name)
  await world.untilOne('a', 'b', 'c')
  return world
}

function separate(world: World, name: string, others: string): void {
  for (const other of others) {
    world.cut(name, other)
    world.cut(other, name)
  }
}

/** With `peers`, the members do not list it yet, so it gets none of their multicasts. */
function startUnlisted(world: World, name: string, options = {}): void {
  world.dns.stick()
  void world.spawn(name, options)
}

describe.each([true, false])('with peers: %s', peers => {
  test('a newcomer waits for a busy coordinator', async () => {
    const world = await running(peers)
    world.pause('a', 1_500)
    startUnlisted(world, 'd')
    await world.untilOne('a', 'b', 'c', 'd')
    expect(world.views.d[0].view.lineage).toBe(world.groups.a.view.lineage)
  })

  test('a newcomer that reaches all members but the coordinator waits, and knows of the group', async () => {
    const world = await running(peers)
    separate(world, 'd', 'a')
    startUnlisted(world, 'd')
    await world.run(10_000)
    expect(world.groups.d).toBeUndefined()
    expect(world.waits.d.reason).not.toBe('search')
    world.heal()
    await world.untilOne('a', 'b', 'c', 'd')
  })

  test.each([0, 1_200])('a new server ignores a stray one, if the coordinator is busy for %i ms', async busyMs => {
    for (let seed = 1; seed <= 3; seed++) {
      const world = await running(peers, { servers: 3 }, seed)
      separate(world, 'x', 'abc')
      void world.spawn('x')
      await world.run(1_000)
      if (busyMs > 0) world.pause('a', busyMs)
      void world.spawn('y')
      await world.runUntil(() => world.groups.y !== undefined, 5_000)
      expect(namesIn(world, 'y')).toEqual(['a', 'b', 'c', 'y'])
    }
  })

  test('two new servers form a group if none is running', async () => {
    const world = new World({ seed: 1, peers }, { servers: 2 })
    await world.add('x')
    void world.spawn('y')
    await world.run(40)
    expect(namesIn(world, 'y')).toEqual(['x', 'y'])
  })
})
