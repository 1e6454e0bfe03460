import { expect, test } from 'vitest'
import { World } from '../../setup/world.js'

const PRODUCTION = { servers: 3, log: { dir: 'log' }, confirm: 'majority', failureTimeoutMs: 3_000 } as const

async function started(names: string, options = {}) {
  const world = new World({ seed: 1 }, options)
  for (const name of names) await world.add(name)
  await world.untilOne(...names)
  return world
}

test.each(['ab', 'ba'])(
  'a server restarts the group with a returning one while its partner is deaf (%s)',
  { tags: 'slow' },
  async names => {
    const [deaf, healthy] = names
    const world = await started('abc', PRODUCTION)
    await world.leave('c')
    for (const from of [healthy, 'c']) world.cut(from, deaf)
    await world.add('c')
    await world.untilOne(healthy, 'c')
    await world.until(world.groups[healthy].send('on', { order: 'total', durable: true }))
    expect(world.check()).toEqual([])
  },
)

test('a member names its deaf partner, and both continue when that hears again', async () => {
  const world = await started('abc', PRODUCTION)
  await world.leave('c')
  const { a, b } = world.groups
  const heal = world.cut('b', 'a')
  await world.run(8_000)
  expect(world.waits.b).toMatchObject({ reason: 'no-quorum', members: expect.arrayContaining(['a']) })
  heal()
  await world.runUntil(() => a.hasQuorum && b.hasQuorum, 1_000)
  expect([world.logs.a, world.logs.b]).toEqual([[], []])
})

test('a deaf senior is excluded although only the junior hears it', { tags: 'slow' }, async () => {
  const world = await started('abc')
  for (const [from, to] of ['ba', 'ca', 'ab']) world.cut(from, to)
  await world.untilOne('b', 'c')
  expect(world.check()).toEqual([])
})

test('a deaf member is not taken for dead', async () => {
  const world = await started('abc')
  const { view } = world.groups.a
  for (const [from, to] of ['ab', 'cb', 'ac', 'bc']) world.cut(from, to)
  await world.run(10_000)
  expect([world.groups.a.view, world.warnings]).toEqual([view, []])
})
