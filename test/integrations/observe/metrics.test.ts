import {
  AggregationTemporality,
  InMemoryMetricExporter,
  MeterProvider,
  PeriodicExportingMetricReader,
} from '@opentelemetry/sdk-metrics'
import { AggregatorRegistry, Registry } from 'prom-client'
import type { Group } from 'tutti'
import { observe, registerOpenTelemetry, registerPrometheus } from 'tutti/observe'
import { beforeEach, expect, test, vi } from 'vitest'
import { METRICS, metricsText, sampleOf } from '../../../src/integrations/observe/metrics.js'
import { Feed, lanOf, SlowReader } from '../../setup/traffic.js'
import { membersOf, newWorld } from '../../setup/world.js'
import { warningsOf } from '../../warnings/warnings.js'

let sim: ReturnType<typeof newWorld>
let group: Group
beforeEach(async () => {
  sim = newWorld()
  const [a, b] = await membersOf(sim, ['a', 'b'])
  group = a
  for (const member of [a, b]) for (let i = 0; i < 20; i++) member.offer('x'.repeat(300))
  await sim.run(1_000)
})

/** The counters of the group that are single numbers. */
const counted = (): number[] => {
  const {
    dropped,
    droppedFrom,
    droppedPackets,
    path,
    readPath,
    sealed,
    bytesPerSecond,
    roundTripMs,
    limitedBy,
    slowReaders,
    diskFault,
    awaitedDisks,
    lagMs,
    unread,
    subscriptions,
    history,
    slowSequencer,
    health,
    requests,
    ...counters
  } = group.stats()
  return Object.values(counters).sort()
}

test('a registry of prom-client has the same counters as the group', async () => {
  const registry = new Registry()
  registerPrometheus(registry, group)
  const metrics = await registry.getMetricsAsJSON()
  const valueIn = (name: string) => metrics.find(metric => metric.name === name)?.values[0].value
  const { messagesIn, messagesOut, views } = group.stats()
  expect(messagesIn).toBe(40)
  expect(valueIn('tutti_messages_delivered_total')).toBe(messagesIn)
  expect(valueIn('tutti_messages_sent_total')).toBe(messagesOut)
  expect(valueIn('tutti_views_total')).toBe(views)
  expect(valueIn('tutti_members')).toBe(2)
  expect(valueIn('tutti_view_id')).toBe(group.view.id)
  const counters = metrics.filter(({ name }) => name.endsWith('_total') && !/_(packets_dropped|requests)_/.test(name))
  expect(counters.map(({ values }) => values[0].value).sort()).toEqual(counted())
})

test('gauges tell the rate, the round trip and the limit of a sender', { tags: 'slow' }, async () => {
  const lan = await lanOf('ab', { latencyMs: [1, 1] }, { bytesPerSecondMax: 100_000 })
  const [a] = lan.groups
  new Feed(a)
  await lan.sim.run(1_500)
  const text = metricsText(a)
  expect(text).toContain(`tutti_send_bytes_per_second{group="orders"} ${a.stats().bytesPerSecond}\n`)
  expect(text).toMatch(/^tutti_round_trip_seconds\{group="orders"\} 0\.002\d{0,3}$/m)
  expect(text.match(/^tutti_send_limited.*/gm)).toEqual([
    'tutti_send_limited{group="orders",by="network"} 0',
    'tutti_send_limited{group="orders",by="reader"} 0',
    'tutti_send_limited{group="orders",by="cap"} 1',
  ])
  expect(metricsText(await sim.join('stock', { name: 'a', packetBytes: 512 }))).not.toMatch(/^tutti_round_trip/m)
})

test('the text of the group is that of prom-client', async () => {
  const registry = new Registry()
  registerPrometheus(registry, group)
  const lines = (text: string) => text.split('\n').filter(Boolean)
  expect(lines(metricsText(group))).toEqual(lines(await registry.metrics()))
})

test('groups share a registry, and a member that leaves is no longer in it', async () => {
  const registry = new Registry()
  const other = await sim.join('stock', { name: 'a', packetBytes: 512 })
  for (const each of [group, Promise.resolve(other)]) registerPrometheus(registry, each)
  await Promise.resolve()
  const groups = async () => {
    const [{ values }] = await registry.getMetricsAsJSON()
    return values.map(({ labels }) => labels.group)
  }
  expect(await groups()).toEqual(['orders', 'stock'])
  await sim.until(group.leave())
  expect(await groups()).toEqual(['stock'])
})

test('a registry that was cleared gets the metrics again, and any other gets them once', async () => {
  const registry = new Registry<typeof Registry.OPENMETRICS_CONTENT_TYPE>()
  registry.setContentType(Registry.OPENMETRICS_CONTENT_TYPE)
  registerPrometheus(registry, group)
  const text = await registry.metrics()
  registerPrometheus(registry, group)
  expect(await registry.metrics()).toBe(text)
  registry.clear()
  registerPrometheus(registry, group)
  expect(await registry.metrics()).toBe(text)
})

/** A meter, and a function that returns the values of one of its metrics by their labels. */
function newMeter() {
  const exporter = new InMemoryMetricExporter(AggregationTemporality.CUMULATIVE)
  const reader = new PeriodicExportingMetricReader({ exporter, exportIntervalMillis: 1e9 })
  const meter = new MeterProvider({ readers: [reader] }).getMeter('tutti')
  const scrape = async (name: string) => {
    const { metrics } = (await reader.collect()).resourceMetrics.scopeMetrics[0]
    const { dataPoints } = metrics.find(({ descriptor }) => descriptor.name === name)!
    return Object.fromEntries(dataPoints.map(({ attributes, value }) => [Object.values(attributes).join(), value]))
  }
  return { meter, scrape }
}

test('two members of one group have separate series', async () => {
  const [registry, { meter, scrape }] = [new Registry(), newMeter()]
  for (const member of [group, await sim.join(group.name, { name: 'c', packetBytes: 512 })]) {
    registerPrometheus(registry, member)
    registerOpenTelemetry(meter, member)
  }
  expect((await registry.metrics()).match(/^tutti_is_leader.*/gm)).toEqual([
    'tutti_is_leader{group="orders"} 1',
    'tutti_is_leader{group="orders",self="c"} 0',
  ])
  expect(await scrape('tutti_is_leader')).toEqual({ orders: 1, 'orders,c': 0 })
})

test('OpenTelemetry has no quorum for a member that has left, and keeps its counters', async () => {
  const { meter, scrape } = newMeter()
  registerOpenTelemetry(meter, group)
  expect(await scrape('tutti_has_quorum')).toEqual({ orders: 1 })
  await sim.until(group.leave())
  for (const name of ['tutti_has_quorum', 'tutti_has_view', 'tutti_is_leader'])
    expect(await scrape(name)).toEqual({ orders: 0 })
  expect(await scrape('tutti_messages_delivered')).toEqual({ orders: 40 })
})

test('OpenTelemetry has the values of a successor at once', async () => {
  const { meter, scrape } = newMeter()
  registerOpenTelemetry(meter, group)
  await scrape('tutti_has_view')
  await sim.until(group.leave())
  registerOpenTelemetry(meter, await sim.join(group.name, { name: 'c', packetBytes: 512 }))
  expect(await scrape('tutti_has_view')).toEqual({ orders: 1 })
})

test('eleven registries, meters and pages are no leak', () => {
  for (let i = 0; i < 11; i++) {
    registerPrometheus(new Registry(), group)
    registerOpenTelemetry(newMeter().meter, group)
    observe(group)
  }
  expect(group.listenerCount('left')).toBeLessThan(10)
})

test('a registry for OpenMetrics gets the names of that format', async () => {
  const registry = new Registry<typeof Registry.OPENMETRICS_CONTENT_TYPE>()
  registry.setContentType(Registry.OPENMETRICS_CONTENT_TYPE)
  registerPrometheus(registry, group)
  const text = await registry.metrics()
  expect(text).toContain('# TYPE tutti_messages_delivered counter\ntutti_messages_delivered_total{group="orders"} 40\n')
})

test('OpenTelemetry has the same counters as the group', async () => {
  const exporter = new InMemoryMetricExporter(AggregationTemporality.CUMULATIVE)
  const reader = new PeriodicExportingMetricReader({ exporter, exportIntervalMillis: 1e9 })
  const provider = new MeterProvider({ readers: [reader] })
  registerOpenTelemetry(provider.getMeter('tutti'), group)
  await provider.forceFlush()
  const metrics = exporter.getMetrics()[0].scopeMetrics[0].metrics
  const points = new Map(metrics.map(({ descriptor, dataPoints }) => [descriptor.name, dataPoints[0]]))
  expect(points.get('tutti_messages_delivered')).toMatchObject({ value: 40, attributes: { group: 'orders' } })
  expect(points.get('tutti_members')?.value).toBe(2)
  expect(points.size).toBe(METRICS.filter(({ read }) => read(sampleOf(group)).length > 0).length)
  await provider.shutdown()
})

test.each([
  ['the text', () => async () => metricsText(group)],
  [
    'prom-client',
    () => {
      const registry = new Registry()
      registerPrometheus(registry, group)
      return () => registry.metrics()
    },
  ],
  [
    'OpenTelemetry',
    () => {
      const exporter = new InMemoryMetricExporter(AggregationTemporality.CUMULATIVE)
      const reader = new PeriodicExportingMetricReader({ exporter, exportIntervalMillis: 1e9 })
      registerOpenTelemetry(new MeterProvider({ readers: [reader] }).getMeter('tutti'), group)
      return () => reader.collect()
    },
  ],
])('each scrape of %s reads the member once', async (_, register) => {
  const scrape = register()
  const reads = [vi.spyOn(group, 'stats'), vi.spyOn(group.internals, 'ownReport', 'get')]
  await scrape()
  await scrape()
  expect(reads.map(({ mock }) => mock.calls.length)).toEqual([2, 2])
})

test('a group that blocks is reported as blocked', { tags: 'slow' }, async () => {
  const registry = new Registry()
  registerPrometheus(registry, group)
  const blocked = async () =>
    (await registry.getMetricsAsJSON()).find(({ name }) => name === 'tutti_blocked')!.values[0].value
  expect(await blocked()).toBe(0)
  sim.crash('b', { isSilent: true })
  sim.partition(['a'], ['b'])
  while (group.offer('x'.repeat(400)));
  await sim.run(800)
  expect(await blocked()).toBe(1)
})

test('a send that waits warns, although the metrics know that the group is blocked', async () => {
  const late = await sim.join(group.name, { name: 'c', packetBytes: 512, receive: false })
  registerPrometheus(new Registry(), late)
  sim.partition(['c'])
  await sim.run(2_000)
  late.send('x').catch(() => {})
  await sim.run(3_000)
  expect(await warningsOf('TUTTI_WAITING')).toContainEqual(expect.stringContaining('send waits'))
})

test('a slow reader is named until it keeps up', { tags: 'slow' }, async () => {
  const lan = await lanOf('abc', {}, { waiting: () => {} }, { limits: { windowBytesMax: 65_536 } }, 'c')
  const [a, , c] = lan.groups
  const exporter = new InMemoryMetricExporter(AggregationTemporality.CUMULATIVE)
  const reader = new PeriodicExportingMetricReader({ exporter, exportIntervalMillis: 1e9 })
  const provider = new MeterProvider({ readers: [reader] })
  registerOpenTelemetry(provider.getMeter('tutti'), a)
  const exported = async () => {
    await provider.forceFlush()
    const { metrics } = exporter.getMetrics().at(-1)!.scopeMetrics[0]
    return metrics.find(({ descriptor }) => descriptor.name === 'tutti_slow_reader')?.dataPoints
  }
  const lines = () => metricsText(a).match(/^tutti_(slow_reader|blocked)\{.*/gm)
  expect(lines()).toEqual(['tutti_blocked{group="orders"} 0'])
  new SlowReader(lan.sim, c, 5)
  const feed = new Feed(a)
  await lan.sim.run(1_500)
  expect(lines()).toEqual(['tutti_blocked{group="orders"} 1', 'tutti_slow_reader{group="orders",member="c"} 1'])
  expect(await exported()).toMatchObject([{ value: 1, attributes: { member: 'c' } }])
  await lan.sim.until(feed.stop())
  await lan.sim.run(1_000)
  expect(lines()).toEqual(['tutti_blocked{group="orders"} 0', 'tutti_slow_reader{group="orders",member="c"} 0'])
  expect(await exported()).toMatchObject([{ value: 0, attributes: { member: 'c' } }])
  await provider.shutdown()
})

test('the workers of a cluster add up their counters, but not their views', async () => {
  const registry = new Registry()
  registerPrometheus(registry, group)
  const worker = await registry.getMetricsAsJSON()
  const text = await AggregatorRegistry.aggregate([worker, worker]).metrics()
  const expected = { members: 2, view_id: group.view.id, has_quorum: 1, views_total: 2 * group.stats().views }
  for (const [name, value] of Object.entries(expected))
    expect(text).toContain(`tutti_${name}{group="orders"} ${value}\n`)
})
