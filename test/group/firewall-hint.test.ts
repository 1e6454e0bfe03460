import { expect, test } from 'vitest'
import { World } from '../setup/world.js'

test.each([{ expect: 2 }, { servers: 3 }, { servers: 3, log: { dir: 'log' } }, { voter: false }])(
  'members that a firewall keeps apart point to `tutti probe`: %j',
  async options => {
    const world = new World({ seed: 1 }, options)
    world.partition(['a'])
    for (const name of 'ab') void world.spawn(name)
    await world.run(6_000)
    expect(world.waits.a.remedy).toContain('`tutti probe`')
  },
)
