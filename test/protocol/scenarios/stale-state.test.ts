import { once } from 'node:events'
import type { JoinOptions } from 'tutti'
import { lock } from 'tutti/lock'
import { ReplicatedMap } from 'tutti/map'
import { runOnce } from 'tutti/run-once'
import { describe, expect, test } from 'vitest'
import { SeededRandom } from '../../../src/sim/random.js'
import { byTier } from '../../tier.js'
import { type ReportingSite, reportingSite } from './reporting-site.js'

const seeds = (quick: number, full: number) => Array.from({ length: byTier(quick, full, 200) }, (_, i) => i + 1)
const LOSS = 'TUTTI_POSSIBLE_LOSS'
/** These servers have accepted that any two of them begin a lineage. */
const ANY_MAJORITY = { servers: 3, quorumMin: 2 }

/** The members share a `state` with one confirmed order. */
async function ledger(apps: string, options: JoinOptions = {}, seed = 1): Promise<ReportingSite> {
  const site = reportingSite(apps, options, seed)
  await site.open({ hasState: true })
  await site.until(site.confirm('a', 'first'))
  await site.run(2_000)
  return site
}

describe('a replaced `state` is reported', () => {
  test.each(['excluded', 'merged'] as const)('at an excluded member that listens for %s', async event => {
    const site = await ledger('abc', ANY_MAJORITY)
    site.groups.c.on(event, () => {})
    site.pause('c', 5_000)
    await site.run(2_000)
    site.kill('ab')
    await site.until(site.boot('ab'))
    await site.run(3_000)
    await site.untilWhole()
    expect([site.texts.c, site.reports]).toEqual([[], [`c ${LOSS}`]])
  })

  test.each([
    ['view', [`c ${LOSS}`]],
    ['merged', []],
  ] as const)(
    'by the merge, at a member without a quorum that listens for %s',
    { tags: 'slow' },
    async (event, reports) => {
      const site = await ledger('abc', ANY_MAJORITY)
      site.groups.c.on(event, () => {})
      site.partition(['c'])
      site.kill('ab')
      await site.until(site.boot('ab'))
      await site.untilWhole()
      expect([site.texts.c, site.reports]).toEqual([[], reports])
    },
  )

  test('but not when the member rejoins its lineage, or one that survivors have continued', {
    tags: 'slow',
  }, async () => {
    const site = await ledger('abcd')
    for (const killed of ['', 'ab']) {
      site.pause('d', 8_000)
      await site.until(site.confirm('c', `without d ${killed}`))
      await site.run(2_000)
      site.kill(killed)
      await site.run(8_000)
      await site.runUntil(() => site.haveConfirmed('d'))
    }
    expect(site.groups.d.view.members.map(({ name }) => name)).toEqual(['c', 'd'])
    expect(site.reports).toEqual([])
  })
})

describe('a member that returns to the survivor of a crash with the only copy of a map', () => {
  async function reportsAfter(meanwhile: (site: ReportingSite) => Promise<unknown>) {
    const site = reportingSite('abc')
    await site.open()
    site.groups.c.on('excluded', () => {}).on('merged', () => {})
    const drafts = await site.until(ReplicatedMap.open(site.groups.c, 'drafts'))
    await site.until(drafts.set('letter', 1))
    await meanwhile(site)
    await site.until(site.boot('a'))
    await site.run(6_000)
    await site.untilWhole()
    await site.until(drafts.set('card', 2))
    expect([...drafts.keys()]).toEqual(['letter', 'card'])
    return site.reports
  }

  async function crashBehindIt(site: ReportingSite, before = async () => {}) {
    site.pause('c', 6_000)
    await site.run(2_000)
    await before()
    site.kill('a')
    await site.run(1_500)
  }

  test('reports nothing, because the survivor knows that the map has not changed', async () => {
    expect(await reportsAfter(crashBehindIt)).toEqual([])
  })

  test('reports the changes that only the crashed member had', async () => {
    const reports = await reportsAfter(async site => {
      const theirs = await site.until(ReplicatedMap.open(site.groups.a, 'drafts'))
      await crashBehindIt(site, () => site.until(theirs.set('lost', 3)))
      void site.sleep(9_000).then(() => site.groups.c.acceptLoss('drafts'))
    })
    expect(reports).toContain('c TUTTI_STATE_LOST')
  })
})

test('with quorumMin, an excluded server and a restarted one continue without the writes of the third, and warn', async () => {
  const site = reportingSite('abc', ANY_MAJORITY)
  await site.open()
  const [stale, map] = await site.each(group => ReplicatedMap.open(group, 'stock'))
  await site.until(map.set('plums', 1))
  const reconnect = site.partition(['a'])
  await site.until(map.set('pears', 7))
  // a learns of its exclusion, but nobody gets its request to join.
  for (const to of 'bc') site.cut('a', to)
  reconnect()
  await site.until(once(site.groups.a, 'rejoining'))
  site.kill('c')
  site.heal()
  site.partition(['b'])
  await site.until(site.boot('c').then(() => stale.set('plums', 2)))
  await site.untilWhole()
  await site.until(map.sync())
  expect([...map]).toEqual([['plums', 2]])
  expect(site.reports).toEqual(expect.arrayContaining([`a ${LOSS}`, 'b TUTTI_STATE_DISCARDED']))
})

describe('the changes that only a misled survivor has delivered', () => {
  test.each<JoinOptions>([{}, { servers: 3 }])(
    'do not pass for a continuation of the quorum, with %j',
    async options => {
      const site = reportingSite('abc', options)
      await site.open()
      const [a, b] = await site.each(group => ReplicatedMap.open(group, 'stock'))
      await site.until(a.set('common', 1))
      await site.run(2_000)
      site.reject(['a'])
      for (const key of 'xyz') a.set(key, 1).catch(() => {})
      await site.until(b.set('confirmed', 1))
      await site.run(3_000)
      expect([...a.keys()]).toEqual(['common', ...'xyz'])
      await site.untilWhole()
      await site.until(a.sync())
      expect([a, b].map(map => [...map.keys()])).toEqual(Array(2).fill(['common', 'confirmed']))
      expect(site.reports).toContain('a TUTTI_STATE_DISCARDED')
    },
  )

  test.each(['change', 'opening'])('do not include unsafe changes before the %s of another state', async later => {
    const site = reportingSite('abc', { quorumMin: 2 })
    await site.open()
    const machine = { initial: (): string[] => [], apply: (list: string[], item: string) => void list.push(item) }
    const [a, b, c] = await site.each(group => group.replicate('list', machine))
    const prices = await site.each(group => ReplicatedMap.open(group, 'prices'))
    await site.until(a.send('common', { safe: false }))
    await site.run(100)
    if (later === 'change') await site.until(prices[0].set('committed', 1))
    else await site.until(ReplicatedMap.open(site.groups.a, 'stock'))
    await site.run(2_000)
    site.reject(['c'])
    prices[2].set('in flight', 1).catch(() => {})
    await site.until(b.send('confirmed'))
    await site.run(2_000)
    site.heal()
    site.partition(['a'])
    await site.run(5_000)
    expect(site.groups.b.view.members.map(({ name }) => name)).toEqual(['c', 'b'])
    expect([b.state, c.state]).toEqual(Array(2).fill(['common', 'confirmed']))
  })

  test.each(seeds(2, 8))(
    'are no loss to survivors that have delivered them at different times (seed %i)',
    async seed => {
      const site = reportingSite('abcd', {}, seed)
      await site.open()
      const maps = await site.each(group => ReplicatedMap.open(group, 'stock'))
      await site.run(2_000)
      site.impair({ delayMs: [0, 8] })
      const writes = Array.from({ length: 40 }, (_, i) => site.sleep(i).then(() => maps[2 + (i % 2)].set(`${i}`, 1)))
      await site.run(30)
      site.kill('ab')
      await site.until(Promise.allSettled(writes))
      await site.until(maps[3].set('later', 1).then(() => maps[2].sync()))
      expect([[...maps[2]], site.reports]).toEqual([[...maps[3]], []])
    },
  )
})

describe('the better copy wins', () => {
  /** d is excluded before the second order, and c after it. Both resume at the same time, and a and b are dead. */
  async function twoHeirs(seed: number) {
    const site = await ledger('abcd', {}, seed)
    site.pause('d', 6_000)
    await site.until(site.confirm('a', 'second'))
    await site.run(500)
    site.pause('c', 6_000 - 1_500)
    await site.run(2_500)
    site.kill('ab')
    await site.run(4_000)
    return site
  }

  /** Until d has forgotten c. */
  function separate(site: ReportingSite) {
    site.partition(['a', 'c'])
    return site.run(2_000)
  }

  test.each(seeds(1, 8))('of two heirs that hear the same newcomers (seed %i)', async seed => {
    const site = await twoHeirs(seed)
    await site.until(site.boot('ab'))
    await site.untilWhole()
    expect([site.haveConfirmed(), site.reports]).toEqual([true, [`c ${LOSS}`]])
  })

  test.each(seeds(1, 8))('of two heirs that have founded groups of one size apart (seed %i)', async seed => {
    const site = await twoHeirs(seed)
    await separate(site)
    await site.until(site.boot('ab'))
    await site.run(1_000)
    expect([site.texts.a, site.texts.b]).toEqual([['first', 'second'], ['first']])
    await site.untilWhole()
    expect(site.haveConfirmed()).toBe(true)
  })

  test.each(seeds(1, 24))('against newcomers that invite it as it resumes (seed %i)', async seed => {
    const site = await ledger('abc', {}, seed)
    site.pause('c', 4_000)
    await site.run(2_500)
    site.kill('ab')
    await site.run(300)
    await site.until(site.boot('ab'))
    await site.run(1_000)
    await site.untilWhole()
    expect(site.haveConfirmed()).toBe(true)
  })
})

describe('behind a rejecting firewall, the side that gives way', () => {
  const held = (site: ReportingSite, name: string) =>
    void lock(
      site.groups[name],
      'door',
      ({ signal }) => new Promise(end => signal.addEventListener('abort', end)),
    ).catch(() => {})
  type Act = (site: ReportingSite) => unknown
  const nothing: Act = () => {}

  test.each<[string, Act, Act, string[]]>([
    ['reports nothing if nothing was sent, written or locked', nothing, nothing, []],
    ['reports that it may have missed messages', nothing, site => site.groups.a.send('hi'), ['c TUTTI_EXCLUDED']],
    ['has lost nothing that it sent long before', site => site.groups.c.send('hi'), nothing, ['c TUTTI_EXCLUDED']],
    ['reports the loss of its messages', nothing, site => site.groups.c.send('hi'), [`c ${LOSS}`]],
    ['reports a lock that it held before', site => held(site, 'c'), nothing, [`c ${LOSS}`]],
    ['reports a lock that it has taken', nothing, site => lock(site.groups.c, 'door', () => {}), [`c ${LOSS}`]],
    ['reports a run-once key', nothing, site => Promise.all(site.all.map(group => runOnce(group, 'x'))), [`c ${LOSS}`]],
  ])('%s', { tags: 'slow' }, async (_, before, during, reports) => {
    const site = reportingSite('abc')
    await site.open()
    void before(site)
    await site.run(3_000)
    site.reject(['c'])
    await site.run(3_000)
    expect(site.groups.c.view.members).toHaveLength(1)
    await site.until(Promise.resolve(during(site)))
    if (reports.includes(`c ${LOSS}`)) await site.until(runOnce(site.groups.a, 'so that the majority has changes too'))
    await site.untilWhole()
    expect(site.reports).toEqual(reports)
  })

  test.each([false, true])(
    'reports a message that was in flight (with `state`: %s)',
    { tags: 'slow' },
    async hasState => {
      const site = reportingSite('abc')
      await site.open({ hasState })
      await site.run(3_000)
      site.reject(['c'])
      await site.groups.c.send('hi')
      await site.run(3_000)
      await site.until(site.confirm('a', 'on'))
      await site.untilWhole()
      expect([site.texts.a, site.reports]).toEqual([['on'], [`c ${LOSS}`]])
    },
  )
})

describe.each<JoinOptions>([{}, { servers: 3 }])('with %j', options => {
  test.each(seeds(1, 2))(
    'rolling restarts and kills in turn report no loss (seed %i)',
    { tags: 'slow' },
    async seed => {
      const site = await ledger('abc', options, seed)
      const open = (name: string) => site.until(ReplicatedMap.open(site.groups[name], 'stock'))
      for (const name of 'abc') await open(name).then(map => site.until(map.set(name, 1)))
      for (const [i, name] of [...'abccba'].entries()) {
        if (i < 3) await site.until(site.groups[name].leave())
        site.kill(name)
        await site.until(site.boot(name))
        expect((await open(name)).size).toBe(3)
        await site.until(site.confirm(name, `${i}`))
      }
      await site.untilWhole()
      expect([site.haveConfirmed(), site.reports]).toEqual([true, []])
    },
  )

  test.each(seeds(1, 15))(
    'every confirmed message is in the final `state`, or a loss is reported (%i)',
    { tags: 'slow' },
    async seed => {
      const random = new SeededRandom(seed)
      const site = await ledger('abc', options, seed)
      const stalled = random.pick(['a', 'b', 'c'])
      const others = 'abc'.replace(stalled, '')
      if (random.chance(0.7)) site.pause(stalled, random.between(300, 6_000))
      else site.at(site.nowMs + random.between(300, 6_000), site.partition([stalled]))
      if (random.chance(0.7)) void site.confirm(others[0], 'second')
      for (const name of others) await site.run(random.between(0, 1_500)).then(() => site.kill(name))
      await site.run(random.between(0, 3_000))
      for (const name of others) {
        void site.boot(name).then(() => random.chance(0.3) && site.confirm(name, `of ${name}`))
        await site.run(random.between(0, 1_000))
      }
      await site.run(6_000)
      await site.untilWhole()
      expect(site.haveConfirmed() || site.reports.some(report => report.endsWith(LOSS))).toBe(true)
    },
  )
})
