import type { JoinOptions } from 'tutti'
import { ReplicatedMap } from 'tutti/map'
import { describe, expect, test } from 'vitest'
import { SeededRandom } from '../../../src/sim/random.js'
import { loadRelease } from '../../../src/sim/release.js'
import { buildRelease, hasRelease, PREVIOUS_RELEASE } from '../../compat/release.js'
import { DisasterSite } from '../../setup/disaster-site.js'
import { byTier } from '../../tier.js'

const SLOW = { tags: 'slow' }
const LOSS = 'TUTTI_POSSIBLE_LOSS'

/** The names of the servers, and their options. */
const FORMS: Record<string, [string, JoinOptions]> = {
  'one server': ['a', { servers: 1, confirm: undefined }],
  'three servers': ['abc', { confirm: undefined }],
  'three servers that confirm by a majority': ['abc', {}],
  'three witnesses': ['abc', { witness: true }],
  'one member with a log, and no seats': ['a', { servers: undefined, confirm: undefined }],
}

/** A client with two maps, of which only `orders` changes later. */
async function shop(form: string, { seed = 1, openServer = undefined } = {}) {
  const [names, options] = FORMS[form]
  const site = new DisasterSite(seed, options)
  if (openServer) site.openServer = openServer
  else if (!options.witness)
    site.onServer = group => Promise.all(['orders', 'prices'].map(name => ReplicatedMap.open(group, name)))
  await site.serve(names)
  const group = await site.client('web')
  const [orders, prices] = await site.until(
    Promise.all(['orders', 'prices'].map(name => ReplicatedMap.open(group, name))),
  )
  const discarded: string[] = []
  orders.on('discarded', lost => discarded.push(`orders ${lost.size}`))
  prices.on('discarded', lost => discarded.push(`prices ${lost.size}`))
  await site.until(Promise.all([prices.set('pears', 7), orders.set('yesterday', 1)]))
  await site.run(100)
  const causes = () => site.warnings.web.filter(line => line.startsWith(LOSS))
  return { site, names, group, orders, discarded, causes }
}

const OLDER_LOGS = [expect.stringContaining('older copies of their logs')]
const fill = (map, count: number) => Promise.all(Array.from({ length: count }, (_, i) => map.set(`${i}`, 1)))

describe.each(Object.keys(FORMS))('a client of %s, after a rollback of the volumes,', form => {
  const tier = { tags: form === 'one server' ? [] : 'slow' }

  test('notices that the number of the view has gone back', tier, async () => {
    const { site, names, group, causes } = await shop(form)
    const rollBack = site.snapshotVolumes(names)
    for (let i = 0; i < 6; i++) await site.until((await site.client('visitor')).leave())
    delete site.groups.visitor
    await site.until(group.send('plain', { safe: true }))
    const reconnect = site.partition(['web'])
    await rollBack()
    // The index passes the client's again.
    const busy = await site.client('busy')
    await site.until(Promise.all(Array.from({ length: 500 }, () => busy.send('plain', { safe: true }))))
    reconnect()
    await site.untilWhole()
    expect(causes()).toEqual(OLDER_LOGS)
  })

  test('notices that the index has gone back', tier, async () => {
    const { site, names, orders, discarded, causes } = await shop(form)
    const rollBack = site.snapshotVolumes(names)
    await site.until(fill(orders, 50))
    await rollBack()
    await site.untilWhole()
    expect([[...orders.keys()], discarded, causes()]).toEqual([['yesterday'], ['orders 51'], OLDER_LOGS])
  })

  test('notices that a map lacks its last change, although the restart has used up the index', tier, async () => {
    const { site, names, orders, discarded } = await shop(form)
    const rollBack = site.snapshotVolumes(names)
    await site.until(orders.set('today', 2))
    await rollBack()
    await site.untilWhole()
    expect([[...orders.keys()], discarded]).toEqual([['yesterday'], ['orders 2']])
  })

  test('notices the loss of its durable messages', SLOW, async () => {
    const { site, names, group, discarded, causes } = await shop(form)
    const rollBack = site.snapshotVolumes(names)
    await site.until(Promise.all(Array.from({ length: 50 }, () => group.send('paid', { durable: true }))))
    await rollBack()
    await site.untilWhole()
    expect([discarded, causes()]).toEqual([[], OLDER_LOGS])
  })
})

test('a client remembers its last change across a harmless restart', async () => {
  const { site, names, orders, discarded } = await shop('one server')
  const rollBack = site.snapshotVolumes(names)
  await site.until(orders.set('today', 2))
  await site.restartInTurn(names)
  await site.untilWhole()
  await rollBack()
  await site.untilWhole()
  expect(discarded).toContain('orders 2')
})

test('a client that has only loaded a map discards it', async () => {
  const { site, names, orders } = await shop('one server')
  const rollBack = site.snapshotVolumes(names)
  await site.until(fill(orders, 50))
  const copy = await site.until(ReplicatedMap.open(await site.client('reader'), 'orders'))
  const sizes: number[] = []
  copy.on('discarded', lost => sizes.push(lost.size))
  await rollBack()
  await site.untilWhole()
  expect([copy.size, sizes]).toEqual([1, [51]])
})

test('a client reports nothing if a power cut removes only messages that were not committed', async () => {
  const { site, names, group } = await shop('one server')
  const indexes: number[] = []
  group.on('message', ({ index }) => indexes.push(index!))
  site.disk('a', 'log').stalling = 'write'
  for (let i = 0; i < 50; i++) await site.until(group.send('plain', { durable: false }))
  await site.cutPower(names)
  await site.untilWhole()
  await site.until(group.send('later', { durable: false }))
  expect(indexes.at(-1)).toBeLessThan(indexes.at(-2)!)
  expect(site.reportsOf('web')).toEqual([])
})

test.each(Object.keys(FORMS))(
  'a client of %s reports nothing if views change while the disks stall',
  SLOW,
  async form => {
    const { site, names, group } = await shop(form)
    const visitors = [...'uvwxyz']
    for (const name of visitors) await site.client(name)
    for (const name of names) site.disk(name, 'log').stalling = 'write'
    for (const name of visitors) {
      site.groups[name].leave().catch(() => {})
      await site.run(100)
      group.offer('plain')
      await site.run(100)
      site.crash(name)
      delete site.groups[name]
    }
    await site.cutPower(names)
    await site.untilWhole()
    expect(site.reportsOf('web')).toEqual([])
  },
)

describe('a busy client reports nothing after restarts, power cuts and exclusions', SLOW, () => {
  async function expectSilence(form: string, seed: number, openServer?) {
    const { site, names, group, orders } = await shop(form, { seed, openServer })
    const random = new SeededRandom(seed)
    let isBusy = true
    const work = async (step: () => Promise<unknown>) => {
      while (isBusy) await Promise.all([step().catch(() => {}), site.sleep(random.between(1, 300))])
    }
    const working = [
      work(() => orders.set('count', site.nowMs)),
      work(() => group.send('plain', { durable: false })),
      work(() => group.send('paid', { durable: true })),
    ]
    const cutOff = async (name: string) => {
      const reconnect = site.partition([name])
      await site.run(5_000)
      reconnect()
    }
    const events = [
      () => site.restartInTurn(names),
      () => site.cutPower(names),
      () => site.cutPower(random.pick([...names])),
      () => cutOff('web'),
      () => cutOff(random.pick([...names])),
      // The view that admits the client may not be on any disk yet.
      async () => {
        const { incarnation } = group.self
        await cutOff('web')
        await site.runUntil(() => group.self.incarnation !== incarnation && group.hasQuorum)
        await site.run(random.between(0, 10))
        await site.cutPower(names)
      },
    ]
    while (events.length > 0) {
      await events.splice(random.below(events.length), 1)[0]()
      await site.untilWhole()
    }
    isBusy = false
    await site.until(Promise.all(working))
    expect(site.reportsOf('web')).toEqual([])
  }

  const seeds = Array.from({ length: byTier(1, 1, 100) }, (_, i) => i + 1)
  for (const form of Object.keys(FORMS)) test.each(seeds)(`with ${form} (seed %i)`, seed => expectSilence(form, seed))

  test.runIf(hasRelease(PREVIOUS_RELEASE)).each(seeds)(
    'with witnesses of the last release (seed %i)',
    { tags: 'soak' },
    async seed => {
      const { openGroup } = await loadRelease(buildRelease(PREVIOUS_RELEASE))
      await expectSilence('three witnesses', seed, openGroup)
    },
  )
})
