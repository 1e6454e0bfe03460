import type { JoinOptions, MemberReport } from 'tutti'
import { TopicBus } from 'tutti/bus'
import { ReplicatedMap } from 'tutti/map'
import { runOnce } from 'tutti/run-once'
import { expect, test } from 'vitest'
import { linesOf } from '../../src/cli/top/lines.js'
import { alertsOf } from '../../src/integrations/observe/alerts.js'
import { metricsText } from '../../src/integrations/observe/metrics.js'
import { checkOptions } from '../../src/runtime/options.js'
import { mapWorld } from '../setup/maps.js'
import { ScriptedMemory } from '../setup/memory.js'
import { allowWarnings } from '../warnings/warnings.js'

allowWarnings('TUTTI_MEMORY')

const REFUSED = 'ERR_TUTTI_MEMORY'
const LOGGED = { log: { dir: 'log' } }

/** Adds the member d, whose memory the test sets. */
async function quotaWorld(own: JoinOptions = {}, common: JoinOptions = {}) {
  const world = await mapWorld(common)
  const { sim } = world
  const memory = new ScriptedMemory()
  const group = await sim.until(sim.spawn('d', own, memory.open))
  const map = await sim.until(ReplicatedMap.open(group, 'data'))
  const reach = (share: number) => {
    memory.reach(share)
    return sim.run(1_100)
  }
  const outcome = (call: Promise<unknown>) =>
    sim.until(
      call.then(
        () => 'done',
        ({ code }) => code,
      ),
    )
  let keys = 0
  const grow = ({ map } = world.a) => outcome(map.set(`key ${keys++}`, 1))
  const warnings = () => sim.warnings.filter(line => line.includes('TUTTI_MEMORY'))
  return { ...world, d: { group, map }, memory, reach, outcome, grow, warnings }
}

test.each([{}, LOGGED])(
  'a voter warns, then all refuse, and that ends by itself (%j)',
  { tags: 'slow' },
  async common => {
    const { sim, start, a, d, memory, reach, grow, warnings } = await quotaWorld({}, common)
    for (const share of [0.5, 0.61, 0.59, 0.74]) await reach(share)
    expect([await grow(), warnings()]).toEqual([
      'done',
      [expect.stringMatching(/^d .* 61% .* once the usage reaches 75%/)],
    ])
    await reach(0.78)
    const client = await start('client', { voter: false, log: undefined })
    expect([await grow(a), await grow(d), await grow(client)]).toEqual([REFUSED, REFUSED, REFUSED])
    await expect(a.map.set('new', 1)).rejects.toThrow('the memory of d is nearly full')
    await reach(0.74)
    expect([await grow(), warnings().length, d.map.size]).toEqual([REFUSED, 2, 1])
    memory.live = 0.4
    await sim.run(1_100)
    expect(await grow(client)).toBe('done')
  },
)

test('only what enlarges a map or the retained values is refused', { tags: 'slow' }, async () => {
  const { sim, a, reach, outcome } = await quotaWorld()
  const { map, group } = a
  const bus = new TopicBus(group)
  const retain = (topic: string, value: string) => bus.publish(topic, value, { retain: true })
  const custom = await sim.until(group.replicate('custom', { initial: () => 0, apply: sum => sum + 1 }))
  await sim.until(
    Promise.all([map.set('k', 'old'), map.set('n', 127), map.set('ttl', 1, { ttl: 2_000 }), retain('t', 'old')]),
  )
  await reach(0.8)
  await sim.run(1_500)
  expect(map.has('ttl')).toBe(false)
  for (const call of [
    () => map.set('k', 'longer'),
    () => map.set('new', undefined),
    () => map.add('new', 1),
    () => map.increment('new'),
    () => map.update('k', () => 'longer'),
    () => map.updateMany(['k', 'l'], () => [undefined, 'longer']),
    () => retain('t', 'longer'),
    () => retain('u', ''),
  ])
    expect(await outcome(call()), String(call)).toBe(REFUSED)
  for (const call of [
    () => map.set('k', 'new', { ttl: 60_000 }),
    () => map.set('n', 128),
    () => map.increment('n'),
    () => map.updateMany(['k', 'l'], ([value]) => [undefined, value]),
    () => map.sync(),
    () => map.delete('l', { if: () => true }),
    () => map.delete('n'),
    () => map.clear(),
    () => retain('t', 'new'),
    () => bus.clear('t'),
    () => bus.publish('u', 'not retained'),
    () => custom.send(1),
    () => runOnce(group, 'job'),
  ])
    expect(await outcome(call()), String(call)).toBe('done')
})

test('an excluded member restores its ephemeral entries, and learns what it has missed', { tags: 'slow' }, async () => {
  const { sim, a, c, reach, grow } = await quotaWorld()
  await sim.until(c.map.set('own', 1, { ephemeral: true }))
  for (const [share, expected] of [
    [0.8, REFUSED],
    [0.8, REFUSED],
    [0.3, 'done'],
  ] as const) {
    sim.partition(['c'])
    await sim.runUntil(() => !a.map.has('own'))
    await reach(share)
    sim.heal()
    await sim.runUntil(() => a.map.has('own'))
    expect(await grow(c)).toBe(expected)
  }
})

test('the refusal and the measuring end when the full member leaves', { tags: 'slow' }, async () => {
  const { sim, memory, reach, grow } = await quotaWorld()
  await reach(0.8)
  await sim.leave('d')
  await sim.run(100)
  expect([await grow(), memory.collected]).toEqual(['done', undefined])
})

test.each<[string, JoinOptions, number]>([
  ['a non-voter', { voter: false }, 1],
  ['a higher quota', { limits: { memoryShareMax: 0.9 } }, 1],
  ['no quota', { limits: { memoryShareMax: 1 } }, 0],
])('%s causes no refusal', { tags: 'slow' }, async (_, options, count) => {
  const { reach, grow, warnings } = await quotaWorld(options)
  await reach(0.85)
  expect([await grow(), warnings().length]).toEqual(['done', count])
})

test('a voter with only a custom state only warns', { tags: 'slow' }, async () => {
  const { sim, d, reach, grow, warnings } = await quotaWorld()
  d.map.close()
  await sim.until(d.group.replicate('custom', { initial: () => 0, apply() {} }))
  await reach(0.8)
  expect([await grow(), warnings()]).toEqual(['done', [expect.stringContaining('No quota protects it')]])
})

test.each([
  [65, 'high', 'The memory of d is filling up'],
  [80, 'full', 'Maps and retained values cannot grow'],
])('the metrics and tutti top show %i percent as %s', { tags: 'slow' }, async (percent, level, notice) => {
  const { sim, a, d, reach } = await quotaWorld()
  await reach(percent / 100)
  expect(metricsText(d.group)).toContain(`tutti_memory_used_ratio{group="orders"} ${percent / 100}\n`)
  expect(metricsText(d.group)).toContain(`tutti_memory_level{group="orders",level="${level}"} 1\n`)
  const reports: MemberReport[] = []
  a.group.on('report', report => reports.push(report)).survey()
  await sim.run(100)
  const outside = reports.map(report => ({
    name: report.name,
    rank: null,
    isLeader: false,
    waitedForBy: [],
    report,
    rates: undefined,
  }))
  const text = linesOf({ group: 'orders', views: [], outside, waits: [], alerts: alertsOf(reports, []) }).join('\n')
  expect(text).toContain(notice)
  expect(text).toMatch(new RegExp(`^  d .* ${percent}%$`, 'm'))
})

test.each([0, 75, Number.NaN, 'half', false])('memoryShareMax cannot be %j', value => {
  expect(() => checkOptions('orders', { limits: { memoryShareMax: value as number } })).toThrow('above 0 and at most 1')
})
