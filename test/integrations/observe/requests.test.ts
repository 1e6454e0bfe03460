import {
  AggregationTemporality,
  InMemoryMetricExporter,
  MeterProvider,
  PeriodicExportingMetricReader,
} from '@opentelemetry/sdk-metrics'
import { AggregatorRegistry, Registry } from 'prom-client'
import type { Group } from 'tutti'
import { TopicBus } from 'tutti/bus'
import { registerOpenTelemetry, registerPrometheus } from 'tutti/observe'
import { beforeEach, expect, test } from 'vitest'
import { metricsText } from '../../../src/integrations/observe/metrics.js'
import { membersOf, newWorld } from '../../setup/world.js'

let sim: ReturnType<typeof newWorld>
let a: Group
let b: Group
let caller: TopicBus
let worker: TopicBus
beforeEach(async () => {
  sim = newWorld()
  ;[a, b] = await membersOf(sim, ['a', 'b'])
  caller = new TopicBus(a, { openRequestsMax: 5 })
  worker = new TopicBus(b)
  worker.respond('job.*', ms => (ms < 0 ? Promise.reject(new Error('no')) : sim.sleep(ms)))
  await sim.run(200)
})

const NONE = { replied: 0, threw: 0, timeout: 0, aborted: 0, 'no-listener': 0, interrupted: 0 }
const settle = (...calls: Promise<unknown>[]) => sim.until(Promise.allSettled(calls))
const statsOf = (group: Group, pattern: string | null, call = 'request') =>
  group.stats().requests.find(each => each.call === call && each.pattern === pattern)

test('requests are counted by pattern and outcome, with their durations', async () => {
  await settle(
    caller.request('job.1', 3),
    caller.request('job.2', 70),
    caller.request('job.3', -1),
    caller.request('job.4', 900, { timeoutMs: 300 }),
    caller.request('job.5', 900, { signal: sim.timeout(400) }),
    caller.request('nobody', 0, { timeoutMs: 200 }),
  )
  const { bus, outcomes, durations } = statsOf(a, 'job.*')
  expect([bus, outcomes]).toEqual(['bus', { ...NONE, replied: 2, threw: 1, timeout: 1, aborted: 1 }])
  expect(durations.sumMs).toBeCloseTo(780, -2)
  expect(durations.buckets.filter(({ upToMs }) => [10, 100, 250, 500].includes(upToMs))).toEqual([
    { upToMs: 10, calls: 2 },
    { upToMs: 100, calls: 3 },
    { upToMs: 250, calls: 3 },
    { upToMs: 500, calls: 5 },
  ])
  expect(statsOf(a, null).outcomes).toEqual({ ...NONE, 'no-listener': 1 })
  expect(a.stats().requests).toHaveLength(2)
})

test('gauges follow the requests that wait, are open and are running', async () => {
  const calls = Array.from({ length: 8 }, () => caller.request('job.x', 1_000))
  const ended = Promise.allSettled([...calls, caller.request('nobody')])
  await sim.run(500)
  expect([statsOf(a, 'job.*'), statsOf(a, null), statsOf(b, 'job.*')]).toMatchObject([
    { open: 5, waiting: 3, running: 0 },
    { open: 0, waiting: 1 },
    { open: 0, waiting: 0, running: 5 },
  ])
  await sim.run(1_000)
  await sim.until(Promise.all([a.leave(), ended, sim.sleep(1_000)]))
  expect(statsOf(a, 'job.*').outcomes).toEqual({ ...NONE, replied: 5, interrupted: 3 })
  for (const kind of [...a.stats().requests, ...b.stats().requests])
    expect(kind).toMatchObject({ open: 0, waiting: 0, running: 0 })
})

test('`ask` is counted too', async () => {
  b.on('error', () => {}).on('request', request => request.text() === 'never' || request.reply(request.json()))
  await settle(
    a.ask('b', '"hello"'),
    a.ask('b', 'no JSON'),
    a.ask('b', 'never', { signal: sim.timeout(100) }),
    a.channel('unopened').ask('b', ''),
  )
  const outcomes = { ...NONE, replied: 1, threw: 1, aborted: 1, 'no-listener': 1 }
  expect(a.stats().requests).toMatchObject([{ call: 'ask', bus: null, pattern: null, outcomes, open: 0 }])
  expect(statsOf(b, null, 'ask')).toMatchObject({ outcomes: NONE, running: 1 })
})

test('patterns beyond 256 share one entry', async () => {
  for (let i = 0; i < 300; i++) worker.respond(`session.${i}`, () => sim.sleep(1_000))
  void settle(caller.request('session.298'), caller.request('session.299'))
  await sim.run(500)
  expect(b.stats().requests).toHaveLength(257)
  expect(statsOf(b, '>.further').running).toBe(2)
})

test('Prometheus gets counters, gauges and a histogram', async () => {
  await settle(caller.request('job.1', 30), caller.request('job.2', 70))
  const registry = new Registry()
  registerPrometheus(registry, a)
  const linesOf = (text: string) => text.split('\n').filter(line => line.includes('tutti_request'))
  const lines = linesOf(metricsText(a))
  const labels = 'group="orders",call="request",bus="bus",pattern="job.*"'
  expect(lines).toEqual(
    expect.arrayContaining([
      `tutti_requests_total{${labels},outcome="replied"} 2`,
      `tutti_requests_total{${labels},outcome="timeout"} 0`,
      '# TYPE tutti_request_duration_seconds histogram',
      `tutti_request_duration_seconds_bucket{${labels},le="0.05"} 1`,
      `tutti_request_duration_seconds_bucket{${labels},le="+Inf"} 2`,
      expect.stringContaining(`tutti_request_duration_seconds_sum{${labels}} 0.10`),
      `tutti_request_duration_seconds_count{${labels}} 2`,
      ...['open', 'waiting', 'running'].map(gauge => `tutti_requests_${gauge}{${labels}} 0`),
    ]),
  )
  expect(linesOf(await registry.metrics())).toEqual(lines)
  const metrics = await registry.getMetricsAsJSON()
  const ofCluster = await AggregatorRegistry.aggregate([metrics, metrics]).metrics()
  expect(ofCluster).toContain(`tutti_request_duration_seconds_count{${labels}} 4`)
})

test('OpenTelemetry gets the series of the histogram as counters', async () => {
  await settle(caller.request('job.1', 30), caller.request('job.2', 70))
  const exporter = new InMemoryMetricExporter(AggregationTemporality.CUMULATIVE)
  const reader = new PeriodicExportingMetricReader({ exporter, exportIntervalMillis: 1e9 })
  const provider = new MeterProvider({ readers: [reader] })
  registerOpenTelemetry(provider.getMeter('tutti'), a)
  await provider.forceFlush()
  const pointOf = (name: string, labels = {}) =>
    exporter
      .getMetrics()[0]
      .scopeMetrics[0].metrics.find(({ descriptor }) => descriptor.name === name)
      .dataPoints.find(({ attributes }) =>
        Object.entries({ pattern: 'job.*', ...labels }).every(([label, text]) => attributes[label] === text),
      ).value
  expect(pointOf('tutti_requests', { outcome: 'replied' })).toBe(2)
  expect(pointOf('tutti_request_duration_seconds_bucket', { le: '0.05' })).toBe(1)
  expect(pointOf('tutti_request_duration_seconds_count')).toBe(2)
  await provider.shutdown()
})
