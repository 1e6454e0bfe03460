// @module-tag slow

import { expect, test } from 'vitest'
import { World } from '../../setup/world.js'
import { allowWarnings } from '../../warnings/warnings.js'

allowWarnings('TUTTI_WAITING')

const ROUNDS = 12
const MAJORITY = { servers: 3, confirm: 'majority', log: { dir: 'log' } } as const

test.each([
  { kind: 'reports to all', members: 10, optionsOf: () => ({}) },
  { kind: 'followers', members: 16, optionsOf: () => ({ votersMax: 3 }) },
  { kind: 'a confirming majority', members: 12, optionsOf: (i: number) => (i < 3 ? MAJORITY : {}) },
])('requests for late reports do not congest links of 0.8 Mbit/s, with $kind', async ({ members, optionsOf }) => {
  const world = new World({ links: { bytesPerMs: 100 } })
  for (let i = 0; i < members; i++) {
    void world.spawn(`m${i}`, optionsOf(i))
    await world.run(400)
  }
  await world.run(2_000)
  const idle = Object.values(world.groups)
  let confirmed = 0
  for (let round = 0; round < ROUNDS; round++) {
    for (const group of idle.splice(0)) void group.send('x', { safe: true }).then(() => idle.push(group))
    await world.run(200)
    confirmed += idle.length
  }
  expect(confirmed / (members * ROUNDS)).toBeGreaterThan(0.7)
})
