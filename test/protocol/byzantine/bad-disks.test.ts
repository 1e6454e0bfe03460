// @module-tag slow

import { expect, test } from 'vitest'
import { ByzantineWorld } from '../../setup/byzantine-world.js'

test('a checkpoint that does not fit on the disk is a warning, each time that the disk fills up', async () => {
  const state = {
    snapshot: () => Buffer.alloc(400_000),
    restore: () => Promise.reject(new Error('nobody falls behind')),
  }
  const world = new ByzantineWorld({ log: { dir: 'log' }, checkpointBytes: 65_536, state })
  const [a, b] = await world.startAll()
  const disk = world.disk('b', 'log')
  for (const roomBytes of [200_000, Infinity, 200_000]) {
    disk.bytesMax = [...disk.files.values()].reduce((sum, { length }) => sum + length, roomBytes)
    await world.until(a.group.send('x'.repeat(70_000)))
    await world.run(300)
  }
  expect(b.errors).toEqual([])
  expect(b.warnings).toEqual(['TUTTI_CHECKPOINT_FAILED', 'TUTTI_CHECKPOINT_FAILED'])
  expect(b.texts).toHaveLength(3)
})
