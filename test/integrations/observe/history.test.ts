import { stripVTControlCharacters } from 'node:util'
import type { Group, MemberReport } from 'tutti'
import { TopicBus } from 'tutti/bus'
import { expect, test } from 'vitest'
import { feedLines } from '../../../src/cli/top/feed-lines.js'
import { metricsText } from '../../../src/integrations/observe/metrics.js'
import { ServedWorld } from '../../setup/served-world.js'
import { membersOf, newWorld } from '../../setup/world.js'
import { warningsOf } from '../../warnings/warnings.js'

async function served() {
  const sim = new ServedWorld()
  const [{ group: server }] = await sim.serve()
  const { group: client } = await sim.client('reader')
  const bus = new TopicBus(client)
  async function publish(count: number): Promise<void> {
    for (let i = 0; i < count; i++) await sim.until(bus.publish('n.a', i))
    await sim.run(1_500)
  }
  async function reportOf({ self }: Group, asker: Group): Promise<MemberReport> {
    const reports: MemberReport[] = []
    asker.on('report', report => reports.push(report)).survey()
    await sim.run(1_500)
    return reports.find(({ name }) => name === self.name)!
  }
  return { sim, server, client, bus, publish, reportOf }
}

const linesOf = (report: MemberReport): string[] =>
  feedLines([{ name: report.name, report } as never], 80).map(line => stripVTControlCharacters(line))

test('stats, reports and metrics say how far a subscription is behind, and blame nobody', async () => {
  const { sim, server, client, bus, publish, reportOf } = await served()
  const subscription = bus.subscribe('n.*', { from: 'now' })
  bus.subscribe('quiet', { from: 'now' })
  await publish(20)
  await sim.until(subscription.next())
  await sim.run(15_000)
  const subscriptions = [
    { bus: 'bus', pattern: 'n.*', behind: 19 },
    { bus: 'bus', pattern: 'quiet', behind: 0 },
  ]
  expect(client.stats()).toMatchObject({ subscriptions, history: null, unread: [], slowReaders: [] })
  const report = await reportOf(client, server)
  expect(report.subscriptions).toEqual(subscriptions)
  expect(linesOf(report)).toContainEqual(expect.stringMatching(/reader +bus +n\.\* +19$/))
  const series = /^tutti_subscription_behind_messages\{.*bus="bus",pattern="n\.\*"\} (\d+)$/m
  expect(series.exec(metricsText(client))?.[1]).toBe('19')
  subscription.close()
  expect(series.exec(metricsText(client))?.[1]).toBe('0')
})

test('stats, reports and metrics say how far back a log reaches', async () => {
  const { sim, server, client, publish, reportOf } = await served()
  await publish(1)
  await sim.run(10_000)
  const history = {
    index: 0,
    ageMs: expect.toSatisfy(ms => ms > 9_000 && ms < 20_000),
    keptBytes: expect.any(Number),
    state: 'whole',
  }
  expect(server.stats().history).toEqual(history)
  expect(metricsText(server)).toMatch(/^tutti_history_seconds\{.*\} 1\d/m)
  const report = await reportOf(server, client)
  expect(report.history).toEqual(history)
  expect(linesOf(report)).toContainEqual(expect.stringMatching(/^ +a +1\d s +1 /))
})

test('a report counts the subscriptions that it has no room for, and their patterns do no harm', async () => {
  const { server, client, bus, publish, reportOf } = await served()
  for (let i = 0; i < 100; i++) bus.subscribe(`\x1b[2J"\n${i}${'x'.repeat(100)}`, { from: 'now' })
  await publish(1)
  const report = await reportOf(client, server)
  expect(report.subscriptions!.length + report.subscriptionsOmitted!).toBe(100)
  const lines = feedLines([{ name: 'reader', report } as never], 80)
  expect(lines.filter(line => line.includes('\x1b[2J') || stripVTControlCharacters(line).length > 80)).toEqual([])
  expect(lines.at(-1)).toMatch(/and \d+ more$/)
  expect(metricsText(client).match(/^tutti_subscription_behind_messages\{.*\} 0$/gm)).toHaveLength(64)
})

test('the warning about a hung subscription names `from` in a group with logs', async () => {
  const { sim, bus, publish } = await served()
  bus.subscribe('n.*', { callback: () => new Promise(() => {}) })
  await publish(3)
  await sim.run(12_000)
  expect(await warningsOf('TUTTI_SLOW_READER')).toEqual([expect.stringContaining('the option `from` misses nothing')])
})

test('a group without logs has no history, and its warnings do not name `from`', async () => {
  const sim = newWorld()
  const [a] = await membersOf(sim, ['a', 'b'])
  const bus = new TopicBus(a)
  bus.subscribe('n', { callback: () => new Promise(() => {}) })
  await sim.until(Promise.all([1, 2].map(n => bus.publish('n', n))))
  await sim.run(12_000)
  expect(a.stats()).toMatchObject({ subscriptions: [], history: null })
  expect(await warningsOf('TUTTI_SLOW_READER')).toEqual([expect.not.stringContaining('`from`')])
})
