// @module-tag slow

import { lock } from 'tutti/lock'
import { expect, test } from 'vitest'
import { World } from '../../setup/world.js'

test('a lock that waits for voters does not blame its last holder', async () => {
  const world = new World({}, { quorumMin: 3 })
  const { groups, waits } = world
  for (const name of 'abc') await world.add(name)
  await world.until(lock(groups.a, 'import', () => {}))
  await world.until(new Promise(held => void lock(groups.c, 'import', () => new Promise(() => held(true)))))
  world.crash('c', { isSilent: true })
  for (const name of ['export', 'import']) {
    await world.run(3_000)
    void lock(groups.a, name, () => {})
  }
  await world.run(3_000)
  expect(waits.a).toMatchObject({ reason: 'voters' })
})
