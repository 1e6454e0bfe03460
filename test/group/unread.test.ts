import { once } from 'node:events'
import { Readable } from 'node:stream'
import { ReplicatedMap } from 'tutti/map'
import { describe, expect, test } from 'vitest'
import { linesOf } from '../../src/cli/top/lines.js'
import { metricsText } from '../../src/integrations/observe/metrics.js'
import { ReportCollector } from '../../src/integrations/observe/overview.js'
import { warningsOf } from '../warnings/warnings.js'
import { ALL_FORMS, loop, never, READERS, shop, tierOf } from './shop.js'

const slowReaders = () => warningsOf('TUTTI_SLOW_READER')

describe.each(Object.entries(READERS))('a reader of %s', (subject, read) => {
  for (const form of ALL_FORMS)
    test(`that hangs is listed, shown to others, and warns once (${form})`, tierOf(form), async () => {
      const site = await shop(form)
      const { sim, a, b, feed } = site
      await feed(20, await read(site, never))
      await sim.run(8_000)
      const behindMs = expect.toSatisfy((ms: number) => ms >= 8_000 && ms < 8_200)
      expect(b.stats().unread).toEqual([{ kind: expect.any(String), subject, messages: 19, behindMs }])
      expect(metricsText(b)).toMatch(new RegExp(`^tutti_unread_seconds.*"${b.stats().unread[0].kind}"} 8\\.`, 'm'))
      expect([a.stats().unread, await slowReaders()]).toEqual([[], []])

      const reports = new ReportCollector(a.name)
      a.on('report', report => reports.add(report)).survey()
      await sim.run(100)
      const text = `b has 19 messages of ${subject} unread, and has been behind for 8 s.`
      expect(linesOf(reports.end()).join(' ')).toContain(text)

      await sim.run(4_000)
      const warnings = [expect.stringContaining(`${subject} has taken no message for 10 s, and 19 are unread`)]
      expect(await slowReaders()).toEqual(warnings)
      await sim.run(12_000)
      expect(await slowReaders()).toEqual(warnings)
    })

  test('that is slow is listed until it has caught up, and does not warn', { tags: 'slow' }, async () => {
    const site = await shop()
    const { sim, b, feed } = site
    const send = await read(site, () => sim.sleep(6_000))
    await feed(4, send)
    await sim.run(13_000)
    expect(b.stats().unread).toMatchObject([{ subject, messages: 1 }])
    await sim.run(5_200)
    expect(b.stats().unread).toEqual([])
    await feed(1, send)
    await sim.run(2_000)
    expect(b.stats().unread).toMatchObject([{ messages: 1, behindMs: expect.closeTo(2_000, -3) }])
  })

  test('that keeps up is never listed', { tags: 'slow' }, async () => {
    const site = await shop()
    const send = await read(site, () => site.sim.sleep(20))
    for (let i = 0; i < 20; i++) {
      await site.feed(5, send)
      expect(site.b.stats().unread).toEqual([])
    }
  })

  test('that hangs on its last message does not warn', { tags: 'slow' }, async () => {
    const site = await shop()
    await site.feed(1, await read(site, never))
    await site.sim.run(15_000)
    expect(site.b.stats().unread).toEqual([])
  })

  test('does not warn of a pause of its process', { tags: 'slow' }, async () => {
    const site = await shop('servers', { failureTimeoutMs: 30_000 })
    await site.feed(9, await read(site, () => site.sim.sleep(3_000)))
    await site.sim.run(1_500)
    site.sim.pause('b', 15_000)
    await site.sim.run(20_000)
    expect(await slowReaders()).toEqual([])
  })
})

test('a full subscription counts the messages behind it, and the one that it holds up is not blamed', async () => {
  const { sim, b, busB, feed } = await shop()
  busB.subscribe('order', { highWaterMark: 10, callback: never })
  busB.subscribe('*', { callback() {} })
  await feed(100)
  await sim.run(12_000)
  expect(b.stats().unread).toMatchObject([{ subject: "the subscription 'order'", messages: 99 }])
  expect(await slowReaders()).toEqual([expect.stringContaining("the callback of the subscription 'order'")])
})

test('hung subscriptions with one pattern share a warning', async () => {
  const { sim, busB, feed } = await shop()
  for (let i = 0; i < 5; i++) void loop(busB.subscribe('order'), never)
  await feed(3)
  await sim.run(12_000)
  expect(await slowReaders()).toEqual([expect.stringContaining("the loop over the subscription 'order'")])
})

test.each(['latest', 'drop-oldest'] as const)('a subscription with overflow %s is never behind', async overflow => {
  const { sim, b, busA, busB, feed } = await shop()
  await sim.until(busA.publish('order', 'retained', { retain: true }))
  busB.subscribe('order', { overflow, highWaterMark: 1, callback: () => sim.sleep(15_000) })
  await feed(3)
  await sim.run(12_000)
  expect([b.stats().unread, await slowReaders()]).toEqual([[], []])
})

test('the readers of a closed map or bus are forgotten, and still yield what is unread', async () => {
  const { sim, a, b, busB, feed } = await shop()
  const [atA, atB] = await sim.until(Promise.all([a, b].map(group => ReplicatedMap.open(group, 'prices'))))
  const watcher = atB.watch()
  busB.subscribe('order')
  await feed(1)
  await sim.until(atA.set('pears', 1))
  await sim.run(2_000)
  expect(b.stats().unread).toHaveLength(2)
  atB.close()
  busB.close()
  await sim.run(2_000)
  expect(b.stats().unread).toEqual([])
  expect((await watcher.next()).value).toMatchObject({ key: 'pears' })
})

test('readers that nobody has begun to read, or reads with single calls, are listed without a warning', async () => {
  const { sim, a, b, busA, busB, feed } = await shop()
  await sim.until(busA.publish('price', 1, { retain: true }))
  const [atA, atB] = await sim.until(Promise.all([a, b].map(group => ReplicatedMap.open(group, 'prices'))))
  atB.watch()
  busB.subscribe('price')
  void busB.subscribe('order').next()
  await feed(3)
  await sim.until(atA.set('pears', 1))
  await sim.run(15_000)
  expect(b.stats().unread.map(({ subject, messages }) => `${subject}: ${messages}`)).toEqual([
    "the subscription 'price': 1",
    "the subscription 'order': 2",
    'a watcher of the map prices: 1',
  ])
})

test('streams that are paused do not warn', async () => {
  const { sim, a, b, busA, busB, feed } = await shop()
  const [atA, atB] = await sim.until(Promise.all([a, b].map(group => ReplicatedMap.open(group, 'prices'))))
  const sources = [busB.subscribe('order'), b, atB.watch()]
  const streams = sources.map(source => Readable.from(source, { highWaterMark: 1 }))
  for (const stream of streams) stream.on('data', () => stream.pause())
  await Promise.all(streams.map(stream => once(stream, 'resume')))
  await feed(9, i => Promise.all([busA.publish('order', i), a.send('order'), atA.set('pears', i)]))
  await sim.run(15_000)
  expect(b.stats().unread).toHaveLength(3)
  expect(await slowReaders()).toEqual([])
})

test('a report has the first readers, with subjects that fit', async () => {
  const { sim, a, b, busA, busB, feed } = await shop()
  const topics = [...'vwxyz'].map(letter => letter + '🎺'.repeat(100))
  for (const topic of topics) busB.subscribe(topic)
  await feed(5, i => busA.publish(topics[i], i))
  await sim.run(2_000)
  const reports = []
  a.on('report', report => reports.push(report)).survey()
  await sim.run(100)
  expect(b.stats().unread).toHaveLength(5)
  const { unread } = reports.find(({ name }) => name === 'b')
  expect(unread[0].subject).toBe(`the subscription 'v${'🎺'.repeat(58)}...`)
  expect(unread.length).toBeLessThanOrEqual(3)
})
