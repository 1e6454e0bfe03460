// @module-tag slow

import { buffer } from 'node:stream/consumers'
import { expect, test } from 'vitest'
import { ByzantineWorld } from '../../setup/byzantine-world.js'
import { allowWarnings } from '../../warnings/warnings.js'

test('a checkpoint that does not fit on the disk is a warning, each time that the disk fills up', async () => {
  allowWarnings('TUTTI_CHECKPOINT_FAILED')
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

test('a failed checkpoint is written once there is room, although the log does not grow', async () => {
  allowWarnings('TUTTI_CHECKPOINT_FAILED')
  const state = { snapshot: () => Buffer.alloc(400_000), restore: chunks => buffer(chunks) }
  const world = new ByzantineWorld({ log: { dir: 'log' }, checkpointBytes: 65_536, state })
  const [a, b] = await world.startAll()
  const disk = world.disk('b', 'log')
  const checkpoints = () => [...disk.files.keys()].filter(name => name.endsWith('.state'))
  disk.bytesMax = 300_000
  await world.until(a.group.send('x'.repeat(70_000)))
  await world.until(a.group.send('after'))
  await world.run(20_000)
  expect(checkpoints()).toEqual([])
  disk.bytesMax = Infinity
  await world.run(9_000)
  expect([checkpoints().length, b.warnings]).toEqual([1, ['TUTTI_CHECKPOINT_FAILED']])
  world.crash('b')
  const [again] = await world.startAll('b')
  await world.run(100)
  expect([again.texts, again.errors]).toEqual([['after'], []])
})
