// @module-tag slow

import { expect, test } from 'vitest'
import { World } from '../setup/world.js'
import { hasRelease, importRelease, V0_6 } from './release.js'

test.runIf(hasRelease(V0_6))('a joiner of 0.6 waits for the large message of a sender of 0.6', async () => {
  const { openGroup } = await importRelease<typeof import('tutti')>('tutti', V0_6)
  const world = new World({ seed: 1 })
  await world.add('coordinator')
  await world.add('sender', { bytesPerSecondMax: 50_000 }, openGroup)
  void world.groups.sender.send('x'.repeat(250_000))
  await world.add('first', {}, openGroup)
  const second = await world.until(world.spawn('second', {}, openGroup))
  expect(world.logs.first).toHaveLength(1)
  expect(second.view.members).toHaveLength(4)
  expect(world.waits.second).toMatchObject({ call: 'join', reason: 'view-change', members: ['sender'] })
})
