import type { JoinOptions, TuttiError } from 'tutti'
import { ReplicatedMap } from 'tutti/map'
import { expect, test, vi } from 'vitest'
import { FOUNDING_PARTITION } from '../../src/runtime/join-options.js'
import { newWorld } from '../setup/world.js'
import { allowWarnings, FAULT_WARNINGS } from '../warnings/warnings.js'

const CONTINUE = { partition: 'continue' } as const
const command = (partition: JoinOptions['partition']): JoinOptions => ({ [FOUNDING_PARTITION]: partition })

test.each<[founder: JoinOptions, joiner: JoinOptions, remedy: string]>([
  [CONTINUE, { partition: 'majority' }, "pass partition: 'continue'"],
  [CONTINUE, {}, "pass partition: 'continue'"],
  [CONTINUE, { servers: 3 }, "pass partition: 'continue'"],
  [CONTINUE, { voter: false, partition: 'majority' }, "pass partition: 'continue'"],
  [{}, CONTINUE, "pass partition: 'majority'"],
  [{}, { ...command('majority'), ...CONTINUE }, "pass partition: 'majority'"],
])('a group with %j refuses a member with %j, and goes on', async (founder, joiner, remedy) => {
  const world = newWorld()
  await world.add('a', founder)
  await expect(world.until(world.member('b', joiner))).rejects.toMatchObject({
    code: 'ERR_TUTTI_OPTION',
    message: expect.stringContaining(remedy),
  })
  await world.untilOne('a')
  await world.until(world.groups.a.send('still here'))
})

test.each<[string, JoinOptions, JoinOptions]>([
  ['a client', CONTINUE, { voter: false }],
  ['a witness', CONTINUE, { witness: true }],
  ['a command that would create a majority group', CONTINUE, command('majority')],
  ['a command that would create a group that continues', {}, command('continue')],
])("%s takes the group's value without a warning", async (_, founder, joiner) => {
  const world = newWorld()
  await world.add('a', founder)
  const b = await world.until(world.member('b', joiner))
  expect(b.internals.continuesApart).toBe(founder === CONTINUE)
})

test('a command that re-forms a group keeps the value of that group', async () => {
  allowWarnings(...FAULT_WARNINGS)
  const world = newWorld()
  for (const name of 'abc') await world.add(name)
  await world.add('d')
  await world.add('tool', command('continue'))
  world.partition(['a', 'b', 'c'])
  await world.run(3_000)
  world.groups.tool.reform()
  await world.untilOne('d', 'tool')
  expect(world.groups.d.internals.continuesApart).toBe(false)
})

test('a server whose group gives way to one with the other value stops, and commits nothing there', async () => {
  allowWarnings(...FAULT_WARNINGS, 'ERR_TUTTI_OPTION')
  const world = newWorld()
  for (const name of 'ab') await world.add(name, CONTINUE)
  const atA = await world.until(ReplicatedMap.open(world.groups.a, 'orders'))
  await world.until(atA.set('1', 'apples'))
  const heal = world.partition(['c'])
  await world.add('c')
  const errors: TuttiError[] = []
  const { c } = world.groups
  const atC = await world.until(ReplicatedMap.open(c, 'orders'))
  let write: Promise<unknown> | undefined
  // Work that would prolong a wind-down.
  c.internals.beforeLeaving(() => new Promise(() => {}))
  c.on('error', error => {
    errors.push(error)
    queueMicrotask(() => {
      write = atC.set('2', 'pears').catch(({ code }) => code)
    })
  })
  const left = new Promise<void>(resolve => c.once('left', resolve))
  // The simulator's recorder learns of a departure in this way.
  const leave = vi.spyOn(c, 'leave')
  heal()
  await world.until(left)
  expect(leave).toHaveBeenCalledOnce()
  expect(errors).toMatchObject([{ code: 'ERR_TUTTI_OPTION', message: expect.stringContaining("'continue'") }])
  expect(await write).toBe('ERR_TUTTI_LEFT')
  expect([...atA.keys()]).toEqual(['1'])
  await world.untilOne('a', 'b')
})

test('the value changes once all members have stopped, even if a client stays', async () => {
  allowWarnings(...FAULT_WARNINGS)
  const world = newWorld()
  await world.add('a', CONTINUE)
  await world.add('client', { voter: false })
  await world.leave('a')
  await world.add('a')
  await world.runUntil(() => world.groups.a.view.members.length === 2)
  await world.run(500)
  expect(world.groups.client.internals.continuesApart).toBe(false)
})
