import { afterEach, expect, test, vi } from 'vitest'
import { BlockPauses } from '../../../src/protocol/byzantine/consensus/pauses.js'
import { ByzantineEngine } from '../../../src/protocol/byzantine/engine.js'
import { Handover } from '../../../src/protocol/byzantine/epochs/handover.js'
import { ByzantineWorld, members } from '../../setup/byzantine-world.js'
import { flood } from './flood.js'

afterEach(() => vi.restoreAllMocks())

test('a member that is removed while its block pauses takes no idle turns until it is relieved', async () => {
  const world = new ByzantineWorld()
  const [a, b, c, d] = await world.startAll()
  const pauses = vi.spyOn(BlockPauses.prototype, 'endMs').mockImplementation((_, nowMs) => nowMs + 50)
  flood(d)
  await world.runUntil(() => pauses.mock.calls.length > 0)

  const retire = vi.spyOn(Handover.prototype, 'retire')
  for (const { group } of [a, b, c]) void group.reconfigure({ members: { ...members, d: 'new d' } })
  await world.runUntil(() => retire.mock.calls.length > 0)
  // So d does not learn that the new members have the state.
  world.partition(['d'])
  await world.run(100)

  const turns = vi.spyOn(ByzantineEngine.prototype, 'endTurn')
  await world.run(1_000)
  const own = turns.mock.contexts.filter(({ self }) => self.name === 'd')
  expect(d.errors).toEqual([])
  expect(own.length).toBeLessThan(100)
})
