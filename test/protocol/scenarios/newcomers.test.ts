import { ReplicatedMap } from 'tutti/map'
import { describe, expect, test } from 'vitest'
import { Site } from '../../contract/site.js'
import { onAnyHosts } from '../../setup/any-hosts.js'
import { allowWarnings, warningsOf } from '../../warnings/warnings.js'

allowWarnings('TUTTI_POSSIBLE_LOSS')

async function warnings(): Promise<string[]> {
  const [losses, exclusions] = [await warningsOf('TUTTI_POSSIBLE_LOSS'), await warningsOf('TUTTI_EXCLUDED')]
  return [...losses.map(() => 'TUTTI_POSSIBLE_LOSS'), ...exclusions.map(() => 'TUTTI_EXCLUDED')]
}

/** a and b share a `state` with one confirmed order. */
async function ledger({ seed = 1, hasState = true, ...options } = {}): Promise<Site> {
  const site = new Site({ title: '', apps: 'ab', optionsOf: () => onAnyHosts(options) }, seed)
  await site.open({ hasState })
  await site.until(site.confirm('a', 'order'))
  await site.run(100)
  return site
}

const greet = (site: Site, name: string) => site.until(site.boot(name).then(() => site.confirm(name, 'hello')))

describe('a lone newcomer does not replace the state of a member', () => {
  test.each([1, 2, 3, 4])('that is busy (seed %i)', async seed => {
    const site = await ledger({ seed })
    site.kill('a')
    await site.runUntil(() => site.groups.b.view.members.length === 1)
    site.pause('b', 500)
    await greet(site, 'a')
    await site.untilWhole()
    expect([site.texts, await warnings()]).toEqual([{ a: ['order'], b: ['order'] }, ['TUTTI_POSSIBLE_LOSS']])
  })

  describe.each([{}, { servers: 2 }])('that was excluded (%j)', options => {
    test.each([
      ['is still at its breakpoint', 0],
      ['has resumed', 4_000],
    ])('and %s', async (_, ms) => {
      allowWarnings('TUTTI_EXCLUDED', 'TUTTI_WAITING')
      const site = await ledger(options)
      site.pause('b', 4_000)
      await site.run(2_500)
      site.kill('a')
      await site.run(ms)
      await greet(site, 'a')
      await site.untilWhole()
      const texts = ms > 0 || options.servers ? ['order', 'hello'] : ['order']
      expect(site.texts).toEqual({ a: texts, b: texts })
    })
  })

  test('that meets it when a partition heals', async () => {
    allowWarnings('TUTTI_WAITING')
    const site = await ledger()
    site.groups.b.once('rejoining', () => site.partition(['b']))
    site.pause('b', 2_000)
    await site.run(2_100)
    site.kill('a')
    await greet(site, 'a')
    await site.run(2_000)
    site.heal()
    // The invitation arrives before any beacon.
    site.cut('a', 'b', { multicastOnly: true })
    await site.run(700)
    await site.untilWhole()
    expect(site.texts.a).toEqual(['order'])
  })

  test('that has lost its quorum', async () => {
    const site = await ledger()
    site.partition(['a'])
    site.kill('a')
    await greet(site, 'a')
    await site.run(2_000)
    await site.untilWhole()
    expect(site.texts.a).toEqual(['order'])
  })

  test('that was excluded with a map', async () => {
    allowWarnings('TUTTI_EXCLUDED', 'TUTTI_STATE_DISCARDED')
    const site = await ledger({ hasState: false })
    const [, map] = await site.each(group => ReplicatedMap.open(group, 'stock'))
    await site.until(map.set('pears', 7))
    site.pause('b', 4_000)
    await site.run(2_500)
    site.kill('a')
    await site.until(site.boot('a'))
    const fresh = await site.until(ReplicatedMap.open(site.groups.a, 'stock'))
    await site.until(fresh.set('pears', 0))
    await site.run(1_500)
    await site.untilWhole()
    expect([map.get('pears'), fresh.get('pears')]).toEqual([7, 7])
  })
})

describe('an excluded member with state meets a group of two newcomers', { tags: 'slow' }, () => {
  /** b is excluded during a pause. Then a restarts, and founds a group with c. */
  async function replaceGroup(site: Site): Promise<void> {
    allowWarnings('TUTTI_EXCLUDED', 'TUTTI_WAITING', 'TUTTI_STATE_DISCARDED')
    site.pause('b', 7_000)
    await site.run(2_500)
    site.kill('a')
    await site.until(Promise.all([site.boot('a'), site.boot('c')]))
  }

  async function meet(site: Site): Promise<void> {
    await site.runUntil(() => site.groups.b.view.members.length === 3)
    await site.run(1_000)
  }

  test.each([
    ['keeps its state if they have sent nothing', {}, [], ['order']],
    ['takes their state if they have sent a message', {}, ['hello'], ['hello']],
    ['takes their state if it could only found a provisional lineage', { servers: 3, quorumMin: 2 }, [], []],
  ])('it %s', async (_, options, sent, texts) => {
    const site = await ledger(options)
    await replaceGroup(site)
    for (const text of sent) await site.until(site.confirm('a', text))
    await meet(site)
    expect(site.texts).toEqual({ a: texts, b: texts, c: texts })
    expect(await warnings()).toContain('TUTTI_POSSIBLE_LOSS')
  })

  test.each([
    ['keeps a map that they have not changed', 'prices', 7],
    ['takes a map that they have changed', 'stock', 0],
  ])('it %s', async (_, changed, pears) => {
    const site = await ledger({ hasState: false })
    const [, map] = await site.each(group => ReplicatedMap.open(group, 'stock'))
    await site.until(map.set('pears', 7))
    await replaceGroup(site)
    const fresh = await site.until(ReplicatedMap.open(site.groups.a, 'stock'))
    await site.until(ReplicatedMap.open(site.groups.c, changed).then(theirs => theirs.set('pears', 0)))
    await meet(site)
    expect([map.get('pears'), fresh.get('pears')]).toEqual([pears, pears])
  })
})

test('an excluded member does not replace the newer state of a survivor that has re-formed the group', async () => {
  const site = await ledger()
  site.pause('b', 7_000)
  await site.run(2_000)
  await greet(site, 'c')
  site.kill('a', { isSilent: true })
  await site.run(2_000)
  site.groups.c.reform()
  await site.run(6_000)
  expect([site.texts.b, site.groups.b.view.members[0].name]).toEqual([['order', 'hello'], 'c'])
  // The first one is that of the re-form.
  expect(await warnings()).toEqual(['TUTTI_POSSIBLE_LOSS', 'TUTTI_EXCLUDED'])
})

test.each([
  ['a safe message', {}, { safe: true }, 'view', true],
  ['a change of its state', { hasState: true }, {}, 'view', true],
  ['a plain message', {}, {}, 'view', false],
  ['a safe message, with a listener', {}, { safe: true }, 'merged', false],
  ["a safe message, with partition: 'continue'", { partition: 'continue' }, { safe: true }, 'view', false],
])('a member that gives way after %s: %j', async (_, options, how, event, warns) => {
  const site = await ledger({ hasState: false, ...options })
  site.partition(['c'])
  await site.until(site.boot('c'))
  await site.until(site.groups.c.on(event, () => {}).send('hello', how))
  // An answer within the failure timeout has a warning of its own: see test/group/overlooked-group.test.ts.
  await site.run(300)
  site.heal()
  await site.runUntil(() => site.groups.c.view.members.length === 3)
  await site.run(100)
  expect(await warnings()).toEqual(warns ? ['TUTTI_POSSIBLE_LOSS'] : [])
})

test.each([
  ['view', ['TUTTI_EXCLUDED']],
  ['excluded', []],
  ['rejoining', []],
])('an excluded member that listens for %s warns with %j', async (event, expected) => {
  const site = await ledger()
  site.groups.b.on(event, () => {})
  site.pause('b', 2_000)
  await site.run(2_100)
  expect(await warnings()).toEqual(expected)
})
