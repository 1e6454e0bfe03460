import type { openGroup } from 'tutti'
import { beforeAll, describe, expect, test } from 'vitest'
import { FEATURES } from '../../../src/wire/features.js'
import { hasRelease, importRelease } from '../../compat/release.js'
import { FULL } from '../../tier.js'
import { Cluster } from './cluster.js'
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
  const [a] = story.startWith({ profile: { features: 0xffffffff } }, 'a')
  story.untilOne('a')
  story.start('b')
  story.run(3_000)
  expect(a.engine.view).toMatchObject({ id: 2, features: FEATURES })
})

describe.runIf(FULL && hasRelease())('with members of the last release (FULL=1)', () => {
  let old: typeof openGroup
  beforeAll(async () => {
    old = (await importRelease<typeof import('tutti')>('tutti')).openGroup
  }, 120_000)

  test.each(['leave', 'crash'] as const)('roles and quorumMin begin after the %s of the old coordinator', async end => {
    const cluster = new Cluster(1)
    await cluster.add('w', { witness: true })
    await cluster.add('o', {}, old)
    await cluster.add('a', { quorumMin: 2 })
    expect(cluster.lastView('a').agreed).toMatchObject({ features: 0, quorumMin: 1 })
    await cluster[end]('o')
    await cluster.sim.run(3_000)
    expect(cluster.lastView('a').agreed).toMatchObject({ features: FEATURES, quorumMin: 2 })
    expect(cluster.leaders).toEqual(['a'])
    await expect(cluster.sim.until(cluster.start('o', {}, old))).rejects.toMatchObject({
      code: 'ERR_TUTTI_VERSION',
      message: expect.stringContaining('quorumMin'),
    })
  })

  test('votersMax begins after the last old member, and then keeps old members out', async () => {
    const cluster = new Cluster(1)
    await cluster.add('o', {}, old)
    for (const name of 'abcd') await cluster.add(name, { votersMax: 3 })
    const voters = () => cluster.groups.d.view.members.filter(({ voter }) => voter).length
    expect(voters()).toBe(5)
    await cluster.leave('o')
    await cluster.sim.run(3_000)
    expect(voters()).toBe(3)
    await expect(cluster.sim.until(cluster.start('o', {}, old))).rejects.toMatchObject({
      code: 'ERR_TUTTI_VERSION',
      message: expect.stringContaining('votersMax'),
    })
  })

  test.each([1, 2, 3])('all agree on each view while an old member comes and goes under loss (%i)', async seed => {
    const cluster = new Cluster(seed)
    for (const name of 'abw') await cluster.add(name, { witness: name === 'w' })
    cluster.sim.impair({ loss: 0.15 })
    for (let round = 0; round < 3; round++) {
      await cluster.sim.until(cluster.start('o', {}, old))
      await cluster.sim.runUntil(() => cluster.lastView('a').agreed.features === 0)
      await cluster.leave('o')
      await cluster.sim.runUntil(() => cluster.lastView('a').agreed.features === FEATURES)
    }
    await cluster.sim.run(1_000)
    const { a, b, w } = cluster.views
    for (const { agreed } of [...b, ...w]) expect(agreed).toEqual(a.find(({ view }) => view.id === agreed.id)?.agreed)
  })

  test.each([1, 2, 3, 4])('an old lineage wins over a provisional one, and merges with any other (%i)', async seed => {
    const cluster = new Cluster(seed)
    await cluster.add('o', {}, old)
    const { lineage } = cluster.groups.o.view
    await cluster.addLate('a', { quorumMin: 2 })
    await cluster.untilOne('o', 'a')
    expect(cluster.groups.a.view.lineage).toBe(lineage)
    await cluster.leave('a')
    cluster.sim.partition(['o'])
    for (const name of 'bc') await cluster.add(name)
    cluster.sim.heal()
    await cluster.untilOne('o', 'b', 'c')
  })

  test('an old member without a quorum joins its partner, which has rebooted with quorumMin', async () => {
    const cluster = new Cluster(1, { expect: 2 })
    for (const name of 'ab') await cluster.add(name, {}, old)
    cluster.crash('a', true)
    await cluster.sim.run(3_000)
    await cluster.addLate('a', { quorumMin: 2 })
    await cluster.untilOne('a', 'b')
    expect(cluster.groups.b.view.lineage).toBe(cluster.groups.a.view.lineage)
  })
})

test.each([1, 2, 3, 4])('a group that relies on quorumMin does not give way to a release without it (%i)', seed => {
  const story = new Story({ seed })
  const connect = story.split('old')
  story.startWith({ profile: { features: 0 } }, 'old')
  const members = story.startWith({ profile: { features: FEATURES, quorumMin: 2 } }, 'a', 'b')
  story.untilOne('a', 'b')
  connect()
  story.run(3_000)
  expect(story.isOne('a', 'b')).toBe(true)
  expect(members.flatMap(({ record }) => record.map(({ event }) => event.type))).toContain('outdated')
})
