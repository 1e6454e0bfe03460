import type { openGroup } from 'tutti'
import { beforeAll, describe, expect, test } from 'vitest'
import { FEATURES } from '../../../src/wire/features.js'
import { hasRelease, importRelease, V0_1 } from '../../compat/release.js'
import { World } from '../../setup/world.js'
import { Story } from './story.js'

test('a feature begins one view after the last member without it, which may pass that decision on', () => {
  const story = new Story()
  const [a] = story.group('a', 'b')
  const [old] = story.startWith({ profile: { features: 0 } }, 'old')
  story.untilOne('a', 'b', 'old')
  old.leave(story.nowMs)
  story.until(() => a.view === 'a b')
  const { id, features } = a.engine.view
  expect(features).toBe(0)
  story.run(3_000)
  expect(a.engine.view).toMatchObject({ id: id + 1, features: FEATURES })
})

test('a feature of a later release stays off, and causes no view changes', () => {
  const story = new Story()
  const [a] = story.startWith({ profile: { features: 2 ** 53 - 1 } }, 'a')
  story.untilOne('a')
  story.start('b')
  story.run(3_000)
  expect(a.engine.view).toMatchObject({ id: 2, features: FEATURES })
})

describe.runIf(hasRelease(V0_1))('with members of 0.1', { tags: 'slow' }, () => {
  let old: typeof openGroup
  beforeAll(async () => {
    old = (await importRelease<typeof import('tutti')>('tutti', V0_1)).openGroup
  })

  test.each(['leave', 'crash'] as const)('roles and quorumMin begin after the %s of the old coordinator', async end => {
    const world = new World()
    await world.add('w', { witness: true })
    await world.add('o', {}, old)
    await world.add('a', { quorumMin: 2 })
    expect(world.lastView('a').agreed).toMatchObject({ features: 0, quorumMin: 1 })
    await world[end]('o')
    await world.run(3_000)
    expect(world.lastView('a').agreed).toMatchObject({ features: FEATURES, quorumMin: 2 })
    expect(world.leaders).toEqual(['a'])
    await expect(world.until(world.spawn('o', {}, old))).rejects.toMatchObject({
      code: 'ERR_TUTTI_VERSION',
      message: expect.stringContaining('quorumMin'),
    })
  })

  test('votersMax begins after the last old member, and then keeps old members out', async () => {
    const world = new World()
    await world.add('o', {}, old)
    for (const name of 'abcd') await world.add(name, { votersMax: 3 })
    const voters = () => world.groups.d.view.members.filter(({ voter }) => voter).length
    expect(voters()).toBe(5)
    await world.leave('o')
    await world.run(3_000)
    expect(voters()).toBe(3)
    await expect(world.until(world.spawn('o', {}, old))).rejects.toMatchObject({
      code: 'ERR_TUTTI_VERSION',
      message: expect.stringContaining('votersMax'),
    })
  })

  test.each([1, 2, 3])('all agree on each view while an old member comes and goes under loss (%i)', async seed => {
    const world = new World({ seed })
    for (const name of 'abw') await world.add(name, { witness: name === 'w' })
    world.impair({ loss: 0.15 })
    for (let round = 0; round < 3; round++) {
      await world.until(world.spawn('o', {}, old))
      await world.runUntil(() => world.lastView('a').agreed.features === 0)
      await world.leave('o')
      await world.runUntil(() => world.lastView('a').agreed.features === FEATURES)
    }
    await world.run(1_000)
    const { a, b, w } = world.views
    for (const { agreed } of [...b, ...w]) expect(agreed).toEqual(a.find(({ view }) => view.id === agreed.id)?.agreed)
  })

  test.each([1, 2, 3, 4])('an old lineage wins over a provisional one, and merges with any other (%i)', async seed => {
    const world = new World({ seed })
    await world.add('o', {}, old)
    const { lineage } = world.groups.o.view
    await world.addLate('a', { quorumMin: 2 })
    await world.untilOne('o', 'a')
    expect(world.groups.a.view.lineage).toBe(lineage)
    await world.leave('a')
    world.partition(['o'])
    for (const name of 'bc') await world.add(name)
    world.heal()
    await world.untilOne('o', 'b', 'c')
  })

  test('an old member without a quorum joins its partner, which has rebooted with quorumMin', async () => {
    const world = new World({}, { expect: 2 })
    for (const name of 'ab') await world.add(name, {}, old)
    world.crash('a', { isSilent: true })
    await world.run(3_000)
    await world.addLate('a', { quorumMin: 2 })
    await world.untilOne('a', 'b')
    expect(world.groups.b.view.lineage).toBe(world.groups.a.view.lineage)
  })
})

test.each([1, 2, 3, 4])(
  'a group that relies on quorumMin does not give way to a release without it (%i)',
  { tags: 'slow' },
  seed => {
    const story = new Story({ seed })
    const connect = story.split('old')
    story.startWith({ profile: { features: 0 } }, 'old')
    const members = story.startWith({ profile: { features: FEATURES, quorumMin: 2 } }, 'a', 'b')
    story.untilOne('a', 'b')
    connect()
    story.run(3_000)
    expect(story.isOne('a', 'b')).toBe(true)
    expect(members.flatMap(({ record }) => record.map(({ event }) => event.type))).toContain('outdated')
  },
)
