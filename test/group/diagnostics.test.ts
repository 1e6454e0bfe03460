// @module-tag slow

import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import { expect, test } from 'vitest'
import { membersOf, newWorld } from '../setup/world.js'

test('diagnostics channels report an exclusion and the messages that it costs', async () => {
  const sim = newWorld()
  const [, , c] = await membersOf(sim, ['a', 'b', 'c'])
  await sim.run(1_000)
  const seen: [name: string | symbol, message: unknown][] = []
  const note = (message: unknown, name: string | symbol) => seen.push([name, message])
  const names = ['tutti:excluded', 'tutti:lost']
  for (const name of names) subscribe(name, note)
  try {
    sim.partition(['a', 'b'], ['c'])
    await c.send('too late')
    await sim.run(2_000)
    sim.heal()
    await sim.runUntil(() => seen.length === 2)
  } finally {
    for (const name of names) unsubscribe(name, note)
  }
  expect(Object.fromEntries(seen)).toMatchObject({
    'tutti:excluded': { group: c, reason: 'silent' },
    'tutti:lost': { group: c, error: { code: 'ERR_TUTTI_EXCLUDED' } },
  })
})
