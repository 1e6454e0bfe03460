import { expect, test } from 'vitest'
import { FULL } from '../tier.js'
import { World } from './world.js'

test.runIf(FULL)(
  'a checkpoint that does not fit on the disk is a warning, each time that the disk fills up',
  async () => {
    const state = {
      snapshot: () => Buffer.alloc(400_000),
      restore: () => Promise.reject(new Error('nobody falls behind')),
    }
    const world = new World({ log: { dir: 'log' }, checkpointBytes: 65_536, state })
    const { sim } = world
    const [a, b] = await world.join()
    const disk = sim.disk('b', 'log')
    for (const roomBytes of [200_000, Infinity, 200_000]) {
      disk.bytesMax = [...disk.files.values()].reduce((sum, { length }) => sum + length, roomBytes)
      await sim.until(a.group.send('x'.repeat(70_000)))
      await sim.run(300)
    }
    expect(b.errors).toEqual([])
    expect(b.warnings).toEqual(['TUTTI_CHECKPOINT_FAILED', 'TUTTI_CHECKPOINT_FAILED'])
    expect(b.texts).toHaveLength(3)
  },
)
