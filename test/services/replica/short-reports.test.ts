import { type Group, type JoinOptions, pack } from 'tutti'
import { TopicBus } from 'tutti/bus'
import { ReplicatedMap } from 'tutti/map'
import { afterEach, describe, expect, test, vi } from 'vitest'
import { NoticeStream } from '../../../src/services/replica/directory/notice-stream.js'
import { ReportBase } from '../../../src/services/replica/directory/report-base.js'
import { allowWarnings, FAULT_WARNINGS } from '../../warnings/warnings.js'
import { LOGS, servers } from './shop.js'

allowWarnings(...FAULT_WARNINGS)
afterEach(() => vi.restoreAllMocks())

const VISITOR: JoinOptions = { voter: false, receive: false, witness: false, log: undefined }
const FORMS: [string, JoinOptions][] = [
  ['by default', { servers: undefined }],
  ['with servers', {}],
  ['with logs', LOGS],
  ['with commits by a majority', { ...LOGS, confirm: 'majority' }],
  ['with dedicated servers', { ...LOGS, witness: true }],
]
const range = (length: number): number[] => Array.from({ length }, (_, i) => i)

/** Servers a, b and c, which all have that many maps open. `maps` are those of a. */
async function tenants(count: number, options: JoinOptions = {}) {
  const world = servers(options)
  const { sim, groups, join } = world
  const open = (group: Group, i: number) => ReplicatedMap.open<number>(group, `tenant ${i}`)
  await Promise.all([...'abc'].map(name => join(name)))
  await sim.runUntil(() => [...'abc'].every(name => groups[name].view.members.length === 3))
  const [maps] = await sim.until(
    Promise.all([...'abc'].map(name => Promise.all(range(count).map(i => open(groups[name], i))))),
  )
  await sim.run(3_000)
  return { ...world, maps, open }
}

/** Returns a function that lists the kinds of the reports that were sent since this call. */
function watchReports(): () => string[] {
  const spy = vi.spyOn(NoticeStream.prototype, 'send')
  return () =>
    spy.mock.calls
      .flatMap(([notice]) => (notice[0] === 'report' ? [notice[2]] : []))
      .map(({ omitted, isVisitor }) => (omitted ? 'short' : isVisitor ? 'visitor' : 'full'))
      .sort()
}

const times = (count: number, kind: string): string[] => range(count).map(() => kind)

describe.each(FORMS)('%s', (_, options) => {
  test('the notices of a visit are as long with 100 maps as with 5', { tags: 'slow' }, async () => {
    async function visitBytes(count: number): Promise<number> {
      const { sim, join, maps } = await tenants(count, options)
      await sim.until(maps[0].set('tea', 3))
      const send = vi.spyOn(NoticeStream.prototype, 'send').mockClear()
      const visitor = await join('cron', VISITOR)
      await sim.until(new TopicBus(visitor).publish('news', 1, { queue: false }))
      await sim.run(100)
      await sim.until(visitor.leave())
      await sim.run(500)
      return send.mock.calls.reduce((bytes, [notice]) => bytes + pack(notice).length, 0)
    }
    expect(await visitBytes(100)).toBeLessThan(1.1 * (await visitBytes(5)))
  })

  test('a visitor that opens a map later misses neither a change nor a notice', { tags: 'slow' }, async () => {
    const { sim, groups, join, maps, open } = await tenants(3, options)
    const visitor = await join('cron', VISITOR)
    await sim.run(500)
    const reports = watchReports()
    let isOpen = false
    const write = async (): Promise<void> => {
      while (!isOpen) await maps[0].increment('tea')
    }
    const create = async (): Promise<void> => {
      for (let i = 3; !isOpen; i++) await open(groups.b, i)
    }
    const busy = Promise.all([write(), write(), create()])
    const copy = await sim.until(open(visitor, 0))
    isOpen = true
    await sim.until(busy)
    await sim.until(copy.increment('tea'))
    await sim.run(500)
    expect(copy.get('tea')).toBe(maps[0].get('tea'))
    expect(reports()).toEqual([])
    // Only an equal directory has the same digest.
    await sim.until(groups.c.leave())
    await sim.run(500)
    expect(reports()).toEqual(times(3, 'short'))
  })
})

test('a visitor lists the states', async () => {
  const { sim, groups, join } = await tenants(2)
  const visitor = await join('cron', VISITOR)
  await sim.run(500)
  expect(await sim.until(visitor.states())).toEqual(await sim.until(groups.a.states()))
})

test('a visitor gets the retained values of a channel that it receives, without the directory', async () => {
  const { sim, groups, join } = await tenants(2)
  const publisher = new TopicBus(groups.a, 'news')
  await sim.until(publisher.publish('price', 1, { retain: true }))
  // The reports of this view have the new size, so the next ones have no news of the state.
  await sim.until(groups.c.leave())
  await sim.run(500)
  const visitor = await join('cron', VISITOR)
  await sim.run(500)
  const channel = visitor.channel('news', { receive: true })
  const received = vi.fn()
  void new TopicBus(visitor, 'news')
  channel.on('message', received)
  await sim.run(500)
  await sim.until(publisher.publish('price', 2, { retain: true }))
  await sim.run(500)
  expect(received).toHaveBeenCalledOnce()
})

test('the reports are repeated in full for a client that needs the directory', async () => {
  const { sim, join } = await tenants(2)
  const reports = watchReports()
  await join('client', { voter: false })
  await sim.run(500)
  expect(reports()).toEqual([...times(4, 'full'), ...times(3, 'short')])
})

test('the reports are repeated in full if one member has another base', async () => {
  const { sim, join, maps } = await tenants(2)
  const { shorten } = ReportBase.prototype
  vi.spyOn(ReportBase.prototype, 'shorten').mockImplementationOnce(function (this: ReportBase, from, report) {
    const short = shorten.call(this, from, report)
    return { ...short, omitted: { ...short.omitted!, base: 'another' } }
  })
  const reports = watchReports()
  await join('cron', VISITOR)
  await sim.until(maps[0].set('tea', 3))
  await sim.run(500)
  expect(reports()).toEqual([...times(3, 'full'), ...times(3, 'short'), 'visitor'])
})

test('a short report is restored to the full one', () => {
  const version = (count: number) => ({ epochs: [['epoch', 0] as const], count })
  const status = (name: string, copy: number, more = {}) => ({
    name,
    copy,
    role: 'holding' as const,
    version: version(1),
    ...more,
  })
  const names = ['same', 'grown', 'reopened', 'closed']
  const known = names.map(name => ({ name, version: version(1), isBranching: false, holders: [] }))
  const last = { known, tombstones: [['gone', version(2)] as const] }
  const base = new ReportBase(last, new Map([['a', new Map(names.map((name, i) => [name, status(name, i)]))]]))
  const changed = [status('grown', 1, { bytes: 9 }), status('reopened', 4, { role: 'seeking' }), status('new', 5)]
  const full = {
    ...last,
    process: 'a',
    isWitness: false,
    lineage: 'lineage',
    hasStayed: true,
    known: known.map((state, i) => (i < 2 ? state : { ...state, isClosed: true as const })),
    statuses: [status('same', 0), ...changed],
  }
  const short = base.shorten('a', full)
  expect(short).toMatchObject({ known: [], statuses: changed, omitted: { closed: ['closed'] } })
  expect(base.restore('a', short, true)).toEqual(full)
})
