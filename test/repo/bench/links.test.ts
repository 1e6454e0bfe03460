import { expect, test, vi } from 'vitest'
import { FeedMeter } from '../../../bench/links/feed-meter.js'
import { figuresOf } from '../../../bench/links/figures.js'
import { Meter, smallMessage } from '../../../bench/links/meter.js'
import { measureLinks } from '../../../bench/links/real/runner.js'
import type { LinkScenario } from '../../../bench/links/scenario.js'
import { LINK_SCENARIOS } from '../../../bench/links/scenarios.js'
import { simulateLinks } from '../../../bench/links/simulated.js'
import { linksTable } from '../../../src/cli/bench/links-table.js'
import { openGroup } from '../../../src/group/open-group.js'
import { runHere } from '../../cli/run-here.js'
import { buildRelease, hasRelease, PREVIOUS_RELEASE } from '../../compat/release.js'

const scenario = (name: string): LinkScenario => LINK_SCENARIOS.find(each => each.name === name)!
const brief = (name: string): LinkScenario => ({ ...scenario(name), warmUpMs: 20, measureMs: 60 })

test('the meter counts within its period, and small messages that have not arrived with their age', () => {
  const meter = new Meter(1_000, { warmUpMs: 100, measureMs: 1_000 })
  for (const nowMs of [1_099, 1_100, 2_099, 2_100]) meter.bulk(10, nowMs)
  for (let ms = 1_000; ms < 2_100; ms += 10) meter.onSmallMessage(smallMessage('other', ms), ms + 3)
  expect(meter.read(['sender', 'other'])).toEqual({ bytes: 20, p99Ms: { sender: 1_070, other: 3 } })
})

test('the meter of a feed times messages from when they were due, and missing ones with their age', () => {
  const meter = new FeedMeter(1_000, { intervalMs: 10, batchMessages: 2, warmUpMs: 100, measureMs: 1_000 })
  for (let serial = 0; serial < 220; serial++) {
    const dueMs = 1_000 + 10 * Math.floor(serial / 2)
    meter.onArrival('late at first', serial, dueMs + (serial < 20 ? 500 : 3))
    if (serial !== 120) meter.onArrival('one missing', serial, dueMs + 3)
    meter.onArrival('after the end', serial, 9_000)
  }
  expect(meter.read('late at first')).toEqual({ p99Ms: 3, maxMs: 3 })
  expect(meter.read('one missing')).toEqual({ p99Ms: 3, maxMs: 500 })
  for (const from of ['after the end', 'silent']) expect(meter.read(from)).toEqual({ p99Ms: 990, maxMs: 1_000 })
})

test('the figures of a feed keep the straggler apart, and have a table of their own', { tags: 'slow' }, () => {
  const readings = [1, 3, 2, 190].map((ms, receiver) => ({
    ...{ bytes: 2e6, p99Ms: {}, removed: [], leaderLosses: 0 },
    feeds: [{ receiver, p99Ms: ms, maxMs: ms + 10 }],
  }))
  const resultOf = (name: string, rivalReadings?: typeof readings) => ({
    scenario: scenario(name),
    ...figuresOf(scenario(name), { readings, rivalReadings, wireBytes: 6e6, tcpBytes: 0 }),
  })
  const results = [resultOf('feed-pause/8M'), resultOf('feed-loss/8M'), resultOf('two-groups/8M', readings)]
  expect(linksTable(results).replace(/ +/g, ' ').split('\n')).toEqual([
    'links Mbit/s goodput % wire p99 sender p99 other TCP % rival % excluded no leader',
    'two-groups/8M 100 8.0 1.50 0.0 0.0 8.0 0 0',
    '',
    'feeds MB/s wire p99 max straggler excluded no leader',
    'feed-pause/8M 1.00 3.00 3.0 13.0 190 0 0',
    'feed-loss/8M 1.00 3.00 190 200 0 0',
    '',
  ])
})

test.each([
  ['a pause', { pauseMs: 80 }, 80],
  ['dozing', { dozeMs: 50 }, 45],
  ['distance', { farMs: 60 }, 30],
  ['distance of a replier', { farMs: 60, replyBytes: 100 }, 60],
  ['a longer route', { farMs: 60, becomesFar: 'rerouted', warmUpMs: 350 }, 30],
  ['distance of a joiner', { farMs: 60, becomesFar: 'joining', warmUpMs: 1_500 }, 30],
] as const)('%s delays a light feed only at the last member', { tags: 'slow' }, async (_, changes, ms) => {
  const light = { ...scenario('feed/8M'), members: 3, messageBytes: 100, intervalMs: 1, warmUpMs: 0, measureMs: 200 }
  const { feed } = await simulateLinks({ ...light, ...changes })
  expect(feed!.maxMs).toBeLessThan(5)
  expect(feed!.stragglerP99Ms).toBeGreaterThan(ms - 5)
  expect(feed!.stragglerP99Ms).toBeLessThan(ms + 10)
})

test('the figures are those of the worst receiver, and count each copy with peers', () => {
  const reading = { p99Ms: { sender: 5 }, removed: ['x'], leaderLosses: 1 }
  const readings = [0, 3e6, 2e6, 4e6].map(bytes => ({ ...reading, bytes }))
  readings[0].p99Ms = { sender: 9 }
  const counts = { readings, wireBytes: 9e6, tcpBytes: 5e6 }
  expect(figuresOf({ ...scenario('peers/8M'), mbit: 48, hasTcp: true }, counts)).toMatchObject({
    bottleneckMbit: 16,
    goodput: 0.5,
    wireBytesPerByte: 1.5,
    senderP99Ms: 9,
    tcpShare: 5 / 12,
    exclusions: 1,
    leaderLosses: 4,
  })
})

test.each(['one', 'peers', 'sealed', 'direct', 'byzantine'])(
  '%s delivers, within its bottleneck',
  { tags: 'slow' },
  async name => {
    const figures = await simulateLinks(brief(`${name}/208K`))
    expect(figures.goodput).toBeGreaterThan(0.1)
    expect(figures.goodput).toBeLessThan(1.2)
    expect(figures).toMatchObject({ tcpShare: undefined, exclusions: 0, leaderLosses: 0 })
  },
)

test('the seed determines the figures, and only the last member runs the other build', { tags: 'slow' }, async () => {
  const release = { openGroup: vi.fn(openGroup) }
  const run = (seed: number) => simulateLinks({ ...brief('tcp/208K'), loss: 0.01 }, { seed, release })
  const first = await run(1)
  expect(release.openGroup.mock.calls.map(([, { name }]) => name)).toEqual(['m3'])
  expect(first.tcpShare).toBeGreaterThan(0)
  expect(await run(1)).toEqual(first)
  expect(await run(2)).not.toEqual(first)
})

test.each([
  [{ intervalMs: 0 }, 'intervalMs must be'],
  [{ batchMessages: 0 }, 'batchMessages must be'],
  [{ dozeMs: -1 }, 'dozeMs must be'],
  [{ messageBytes: 3 }, 'at least 4 bytes'],
  [{ intervalMs: undefined, replyBytes: 10 }, 'replyBytes needs intervalMs'],
  [{ intervalMs: undefined, isOffered: true }, 'isOffered needs intervalMs'],
  [{ becomesFar: 'joining' }, 'becomesFar needs farMs'],
  [{ hasRival: true, warmUpMs: 10 }, 'warmUpMs must be'],
] as const)('a feed with %j is refused', async (changes, message) => {
  await expect(simulateLinks({ ...scenario('feed/8M'), ...changes })).rejects.toThrow(message)
})

test('real processes refuse a scenario that needs delay', async () => {
  await expect(measureLinks(scenario('feed-doze/8M'))).rejects.toThrow('real links add no delay')
})

test('all members run the baseline, except a last one with another release', { tags: 'slow' }, async () => {
  const [baseline, release] = [0, 1].map(() => ({ openGroup: vi.fn(openGroup) }))
  await simulateLinks(brief('frames/8M'), { baseline })
  await simulateLinks(brief('frames/8M'), { baseline, release })
  expect(baseline.openGroup.mock.calls.map(([, { name }]) => name).join()).toBe('m0,m1,m2,m3,m0,m1,m2')
  expect(release.openGroup).toHaveBeenCalledOnce()
})

test.runIf(hasRelease(PREVIOUS_RELEASE))('the command measures a baseline', { tags: 'slow' }, async () => {
  const { code, stdout } = await runHere(
    'bench',
    'links',
    '^frames-doze/8M',
    '--baseline',
    buildRelease(PREVIOUS_RELEASE),
  )
  expect(code).toBe(0)
  expect(stdout).toMatch(/\nframes-doze\/8M +0.60 .*\n\npackets .*\nframes-doze\/8M .*\n {2}data +\d/)
})

test('the command lists scenarios, and prints the figures of those that match', { tags: 'slow' }, async () => {
  expect((await runHere('bench', 'links', '--list', '^slow/')).stdout).toMatch(
    /^slow\/208K +slowdown=10 .*\nslow\/8M .*\n$/,
  )
  const { code, stdout } = await runHere('bench', 'links', '^slow/208K', '--seed', '2', '--json')
  expect(code).toBe(0)
  expect(JSON.parse(stdout)).toMatchObject({
    seed: 2,
    links: [{ scenario: { name: 'slow/208K' }, bottleneckMbit: 10 }],
  })
})

test.each([
  ['nothing', 'matches no scenario'],
  ['(', 'regular expression'],
  ['--seed x', 'whole number'],
  ['--members 3', '--members is not an option of `tutti bench links`'],
  ['--baseline nowhere', 'nowhere is not a build of tutti'],
  ['--release nowhere', 'nowhere is not a build of tutti'],
])('the command refuses %s', async (args, message) => {
  const refusal = { code: 2, stderr: expect.stringContaining(message) }
  expect(await runHere('bench', 'links', ...args.split(' '))).toMatchObject(refusal)
})
