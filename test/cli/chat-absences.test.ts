import { expect, test } from 'vitest'
import { ChatAbsences } from '../../src/cli/chat-absences.js'
import { World } from '../setup/world.js'

test('a chat learns which of its lines the others have missed while it was cut off', { tags: 'slow' }, async () => {
  const world = new World({ seed: 1 }, { partition: 'continue' })
  for (const name of 'abc') await world.add(name)
  const { c } = world.groups
  const absences = new ChatAbsences(c)
  const say = async (line: string) => {
    c.offer(line)
    absences.onSent(line)
    await world.run(3_000)
  }
  for (const group of Object.values(world.groups)) group.on('merged', () => {})
  await say('for all')
  const since = world.views.c.length
  const heal = world.partition(['c'])
  await say('just after the cut')
  const missed = world.views.c.slice(since).flatMap(({ view, change }) => absences.onView(view, change))
  const sinceAlone = world.views.c.length
  await say('alone')
  heal()
  await world.untilOne('a', 'b', 'c')
  missed.push(...world.views.c.slice(sinceAlone).flatMap(({ view, change }) => absences.onView(view, change)))
  expect(missed).toEqual([{ names: ['a', 'b'], count: 2, lines: ['just after the cut', 'alone'] }])
})
