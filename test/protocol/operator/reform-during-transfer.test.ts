// @module-tag slow

import { expect, test } from 'vitest'
import { SeatedWorld } from '../../setup/logged-world.js'
import { allowWarnings } from '../../warnings/warnings.js'

test('a member that re-forms the group while its log is being replaced continues after its own messages', async () => {
  allowWarnings('TUTTI_POSSIBLE_LOSS')
  const world = new SeatedWorld()
  const [a, , c] = await world.found(undefined, { log: { dir: 'log', sync: 'never', keepBytes: 0 } })
  const map = await world.openMap(c)
  for (let i = 0; i < 50; i++) await world.until(map.set('apples', i))
  const connect = world.partition(['c'])
  for (let round = 0; round < 2; round++) {
    await world.fill(a)
    await world.until(a.group.checkpoint())
  }
  world.shape({ bytesPerMs: 50 }, 'c')
  connect()
  await world.runUntil(() => [...world.disk('c', 'log').files.keys()].some(name => name.endsWith('.tmp')))
  world.partition(['a', 'b'])
  await world.run(1_500)

  c.group.reform()
  const [d] = await world.restart('d', 'e')
  expect(map.get('apples')).toBe(49)
  await world.until(map.set('apples', 50))
  expect([map.get('apples'), (await world.openMap(d)).get('apples')]).toEqual([50, 50])
})
