import { expect, test } from 'vitest'
import { membersOf, newWorld } from '../../setup/world.js'
import { allowWarnings } from '../../warnings/warnings.js'

test('tokens grow for a member whose lineage ends in favour of an older one', async () => {
  allowWarnings('TUTTI_POSSIBLE_LOSS')
  const sim = newWorld()
  const older = await membersOf(sim, ['a', 'b', 'c'])
  for (const group of older) group.on('message', () => {})
  await sim.until(older[0].send('history, so that this lineage wins'))
  const { lineage } = older[0].view
  await sim.run(10_000)
  sim.partition(['a', 'b', 'c'], ['d'])
  const d = await sim.join('orders', { name: 'd', packetBytes: 512 })
  const tokens: bigint[] = []
  d.on('message', ({ token }) => tokens.push(token!))
  await sim.until(d.send('one', { order: 'total', safe: true }))
  sim.heal()
  await sim.runUntil(() => d.view.members.length === 4)
  await sim.until(older[0].send('two', { order: 'total', safe: true }))
  await sim.runUntil(() => tokens.length === 2)
  expect(d.view.lineage).toBe(lineage)
  expect(tokens[1]).toBeGreaterThan(tokens[0])
})
