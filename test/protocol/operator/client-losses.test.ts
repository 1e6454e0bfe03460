import { TopicBus } from 'tutti/bus'
import { ReplicatedMap } from 'tutti/map'
import { runOnce } from 'tutti/run-once'
import { describe, expect, test } from 'vitest'
import { SeededRandom } from '../../../src/sim/random.js'
import { DisasterSite } from '../../setup/disaster-site.js'
import { byTier } from '../../tier.js'

const SLOW = { tags: 'slow' }
const LOSS = 'TUTTI_POSSIBLE_LOSS'

type Write = () => Promise<unknown>
type Event = (site: DisasterSite, write: Write) => Promise<unknown>

const DISASTERS: Record<string, Event> = {
  'the servers leave, and return without their volumes': (site, write) =>
    site.until(write()).then(() => site.loseVolumes('leave')),
  'the servers crash, and return without their volumes': (site, write) =>
    site.until(write()).then(() => site.loseVolumes()),
  'a running server that was behind re-forms the group': (site, write) => site.reformBehind(write),
  'a stopped server that was behind re-forms the group': (site, write) => site.reformBehind(write, 'stopped'),
  'an older backup is restored': (site, write) => site.restoreBehind(write),
}

const HARMLESS: Record<string, Event> = {
  'a rolling restart': site => site.restartInTurn(),
  'a power cut': site => site.cutPower(),
  'a re-form at a running server that has everything': site => site.reform(),
  'a re-form at a stopped server that has everything': site => site.reform('stopped'),
}

/** A client with two maps, of which only `orders` changes later. */
async function shop(site = new DisasterSite(), name = 'web') {
  if (site.groups.a === undefined) await site.serve()
  const group = await site.client(name)
  const [orders, prices] = await site.until(
    Promise.all([ReplicatedMap.open(group, 'orders'), ReplicatedMap.open(group, 'prices')]),
  )
  const discarded: string[] = []
  orders.on('discarded', lost => discarded.push(`orders ${lost.size}`))
  prices.on('discarded', lost => discarded.push(`prices ${lost.size}`))
  let count = 0
  const write = async () => {
    for (let i = 0; i < 30; i++) await orders.set(`${name} ${count++}`, 1)
  }
  await site.until(Promise.all([prices.set('pears', 7), write()]))
  await site.run(1_500)
  return { site, group, orders, prices, discarded, write }
}

describe('a client reports its loss, and the cause', () => {
  for (const [title, disaster] of Object.entries(DISASTERS))
    test(title, { tags: title.includes('running') ? [] : 'slow' }, async () => {
      const { site, orders, discarded, write } = await shop()
      await disaster(site, write)
      await site.untilWhole()
      const isEmpty = title.includes('volumes')
      expect([orders.size, site.unreported]).toEqual([isEmpty ? 0 : 30, []])
      expect(discarded.toSorted()).toEqual(title.includes('re-forms') ? ['orders 60'] : ['orders 60', 'prices 1'])
      const cause = isEmpty ? 'started again without their logs' : 're-formed, or restored'
      expect(site.warnings.web.filter(line => line.startsWith(LOSS))).toEqual([expect.stringContaining(cause)])
      expect(site.warnings.web.join()).not.toContain('raise `failureTimeoutMs`')
    })

  test('after two re-forms, of which the second cuts the log after its own last change', async () => {
    const { site, discarded, write } = await shop()
    await site.reformBehind(() => write().then(() => void site.partition(['web'])))
    const other = await shop(site, 'other')
    await site.until(other.write().then(other.write))
    await site.run(1_500)
    await site.reform()
    site.heal()
    await site.untilWhole()
    // The client cannot tell where the first re-form has cut the log, so it reports its other map too.
    expect([discarded.toSorted(), site.unreported]).toEqual([['orders 60', 'prices 1'], []])
    expect([site.reportsOf('web').toSorted(), site.reportsOf('other')]).toEqual([[LOSS, 'discarded', 'discarded'], []])
  })

  test.each(Object.keys(DISASTERS))('with a state machine, a retained value and a key: %s', SLOW, async title => {
    const site = new DisasterSite(1, {})
    const machine = { initial: () => 0, apply: (sum: number, by: number) => sum + by }
    site.onServer = group =>
      Promise.all([
        group.replicate('sum', machine),
        ...['orders', 'prices'].map(name => ReplicatedMap.open(group, name)),
      ])
    const { group } = await shop(site)
    const [sum, bus] = [await site.until(group.replicate('sum', machine)), new TopicBus(group)]
    await DISASTERS[title](site, async () => {
      await Promise.all([sum.send(5), bus.publish('door', 'open', { retain: true })])
      expect(await runOnce(group, 'payroll')).toBe(true)
    })
    await site.untilWhole()
    const discarded = site.warnings.web.filter(line => line.startsWith('TUTTI_STATE_DISCARDED'))
    expect([sum.state, site.unreported]).toEqual([0, []])
    expect(discarded).toEqual(
      expect.arrayContaining([expect.stringContaining('state sum'), expect.stringContaining('retained values')]),
    )
    expect(await site.until(runOnce(group, 'payroll'))).toBe(false)
  })

  test('without any state', SLOW, async () => {
    const site = new DisasterSite()
    await site.serve()
    await site.until((await site.client('web')).send('paid', { durable: true }))
    await site.loseVolumes('leave')
    await site.untilWhole()
    expect(site.warnings.web.filter(line => /^(outage|silent|TUTTI_POSS)/.test(line))).toEqual([
      expect.stringContaining('excluded (outage), because the servers of the group have stopped or restarted'),
      expect.stringContaining(LOSS),
    ])
  })
})

describe('a client reports nothing after', () => {
  for (const [title, event] of Object.entries(HARMLESS))
    test(title, { tags: title.includes('running') ? [] : 'slow' }, async () => {
      const { site, orders, write } = await shop()
      await event(site, write)
      await site.untilWhole()
      expect([orders.size, site.reportsOf('web')]).toEqual([30, []])
      expect(site.warnings.web.join()).not.toContain('raise `failureTimeoutMs`')
    })
})

describe('kept-or-reported', SLOW, () => {
  test.each(Array.from({ length: byTier(1, 1, 300) }, (_, i) => i + 1))(
    'holds for a client that is away during any three events (seed %i)',
    async seed => {
      const random = new SeededRandom(seed)
      const away = await shop(new DisasterSite(seed))
      const { site } = away
      const busy = await shop(site, 'busy')
      const events = [...Object.values(DISASTERS), ...Object.values(HARMLESS)]
      const reconnect = site.partition(['web'])
      for (let i = 0; i < 3; i++) {
        await random.pick(events)(site, busy.write)
        if (random.chance(0.3)) reconnect()
        // A write that was waiting may have an unknown fate.
        await site.until(
          busy.orders
            .sync()
            .catch(() => {})
            .then(busy.write),
        )
      }
      reconnect()
      await site.untilWhole()
      expect([site.unreported, [...away.orders]]).toEqual([[], [...busy.orders]])
    },
  )
})
