import { setImmediate } from 'node:timers/promises'
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { expect, onTestFinished, test, vi } from 'vitest'
import { GroupDissector } from '../../../src/sim/diagram/dissector.js'
import type { AudienceAct, Mark } from '../../../src/sim/diagram/marks.js'
import { ACTS_MAX, PLAYGROUND, Playground, RUN_MS_MAX } from '../../../src/sim/diagram/playground.js'
import { SeededRandom } from '../../../src/sim/random.js'
import { SOAK } from '../../tier.js'
import { allowWarnings } from '../../warnings/warnings.js'
import { factsOf, knownAt, observePlayground, packetsOf, statesOf } from './facts.js'

const act = (atMs: number, verb: AudienceAct['verb'], value = ''): AudienceAct => ({ atMs, verb, value })

const STORY = [
  act(100, 'loss', '20'),
  act(300, 'kill', 'viola'),
  act(1_500, 'loss', '0'),
  act(1_500, 'restart', 'viola'),
  act(2_500, 'split'),
  act(5_000, 'heal'),
  act(8_000, 'add', 'guest'),
]

test('each act has its effect, and the marks agree with the trace', { tags: 'slow' }, async () => {
  const { marks, facts, scene } = await observePlayground(1, 5, STORY, 9_000)
  expect(factsOf(marks)).toEqual(facts)
  expect(facts.nacks).toBeGreaterThan(0)
  expect(statesOf(marks, 'viola')).toEqual(['running', 'down', 'joining', 'running'])
  expect(marks.filter(({ kind }) => kind === 'split')).toMatchObject([{ above: 'flute' }, { above: null }])
  expect(statesOf(marks, 'oboe')).toEqual(['running', 'blocked', 'joining', 'running'])
  const causes = marks.flatMap(mark => (mark.kind === 'view' && mark.lane === 'violin' ? [mark.cause] : []))
  expect(causes).toEqual(expect.arrayContaining(['viola is excluded', 'viola joins', 'guest joins']))
  expect([...scene.groups.values()].map(({ view }) => view.members.length)).toEqual([6, 6, 6, 6, 6, 6])
})

test('a run does not depend on the steps in which it is advanced', { tags: 'slow' }, async () => {
  const whole = await (await Playground.open(2, 5)).advance(3_000, STORY.slice(0, 5))
  const playground = await Playground.open(2, 5)
  const marks: Mark[] = []
  for (let fromMs = 0; fromMs < 3_000; fromMs += 20) {
    const acts = STORY.filter(({ atMs }) => atMs >= fromMs && atMs < fromMs + 20)
    marks.push(...(await playground.advance(fromMs + 20, acts)))
    await setImmediate()
  }
  expect(marks).toEqual(whole)
  expect(playground.scene.sim.trace.length).toBeLessThan(100)
})

test('each NACK has a visible cause, and follows a gap that its sender is shown to know', async () => {
  const { marks } = await observePlayground(1, 5, [], 1_500)
  const nacks = packetsOf(marks).filter(({ type }) => type === 'nack')
  expect(nacks.length).toBeGreaterThan(3)
  for (const { lane, atMs } of nacks) {
    expect(knownAt(marks, lane, atMs)['Sequence numbers']).toContain('lacks')
    const known = marks
      .filter(mark => mark.kind === 'knowledge')
      .filter(mark => mark.lane === lane && mark.atMs <= atMs)
    const lastWhole = known.findLastIndex(({ facts }) => facts.every(({ value }) => !value.includes('lacks')))
    expect(PLAYGROUND.focus).toContain(known[lastWhole + 1].cause?.type)
  }
  const lost = packetsOf(marks).flatMap(({ type, legs }) => legs.filter(({ isLost }) => isLost && type === 'data'))
  expect(packetsOf(marks).filter(({ type }) => type === 'hint').length).toBeLessThanOrEqual(lost.length)
})

test('the sequence numbers that a member is shown to have are those that its heartbeats report', {
  tags: 'slow',
}, async () => {
  const playground = await Playground.open(1, 5)
  const dissect = vi.spyOn(GroupDissector.prototype, 'dissect')
  onTestFinished(() => dissect.mockRestore())
  const marks = await playground.advance(1_500, [])
  const reports = dissect.mock.results.filter(({ value }) => value.label === 'heartbeat')
  const beats = packetsOf(marks, 'heartbeat').filter(({ type }) => type === 'status')
  expect(beats.length).toBeGreaterThan(20)
  for (const [i, { lane, atMs }] of beats.entries()) {
    // A packet may wait in the socket during the turn that sends the heartbeat.
    const texts = [atMs - 0.1, atMs].map(ms => knownAt(marks, lane, Math.max(0, ms))['Sequence numbers'])
    for (const { origin, number } of reports[i].value.mentions) {
      const entries = texts.map(text => new RegExp(`${origin} #(\\d+)(?: \\(lacks #(\\d+))?`).exec(text) ?? [])
      expect(entries.map(([, last = 0, gap]) => (gap ? Number(gap) - 1 : Number(last)))).toContain(number)
    }
  }
})

test('a group that has formed behind a partition merges after it', { tags: 'slow' }, async () => {
  const acts = [act(0, 'split'), act(10, 'kill', 'cello'), act(20, 'restart', 'cello'), act(30, 'add', 'bass')]
  const { marks, facts } = await observePlayground(1, 3, [...acts, act(2_000, 'heal')], 4_000)
  expect(factsOf(marks).views).toEqual(facts.views)
})

test('more than eight members suppress NACKs', { tags: 'slow' }, async () => {
  const { marks, facts } = await observePlayground(1, 9, [act(0, 'loss', '30')], 800)
  expect(factsOf(marks)).toEqual(facts)
  expect(facts.suppressed).toBeGreaterThan(0)
})

test('the memory of a run with 16 members does not grow', { tags: 'soak' }, async () => {
  setFlagsFromString('--expose-gc')
  const playground = await Playground.open(1, 16)
  let atMs = 0
  const mibAt = async (toMs: number): Promise<number> => {
    for (; atMs < toMs; atMs += 20) await playground.advance(atMs + 20, [])
    runInNewContext('gc')()
    const { heapUsed, arrayBuffers } = process.memoryUsage()
    return (heapUsed + arrayBuffers) / 2 ** 20
  }
  const early = await mibAt(6_000)
  expect((await mibAt(SOAK ? 120_000 : 15_000)) - early).toBeLessThan(8)
})

test('refuses bad acts, and goes on without them', { tags: 'slow' }, async () => {
  await expect(Playground.open(1, 17)).rejects.toThrow('members must be a whole number from 1 to 16')
  const playground = await Playground.open(1, 2)
  await playground.advance(50, [])
  const guests = Array.from({ length: 15 }, (_, i) => act(50, 'add', `guest ${i}`))
  const cases: [AudienceAct[], string][] = [
    [[act(50, 'kill', 'nobody')], 'there is no member named nobody'],
    [[act(50, 'add', 'viola')], 'there is a member named viola already'],
    [[act(50, 'add', ' ')], 'a name has 1 to 12 printable characters'],
    [[act(50, 'add', 'a\nb')], 'a name has 1 to 12 printable characters'],
    [[act(50, 'add', 'thirteen char')], 'a name has 1 to 12 printable characters'],
    [guests, 'at most 16 members'],
    [[act(50, 'loss', '51')], 'from 0 to 50'],
    [[act(50, 'flood' as AudienceAct['verb'])], 'there is no act named flood'],
    [[act(40, 'split')], 'acts must be in order'],
    [[act(55, 'split')], 'acts must be in order'],
    [[act(100, 'split')], 'acts must be in order'],
    [new Array(ACTS_MAX + 1).fill(act(50, 'heal')), `at most ${ACTS_MAX} acts`],
  ]
  for (const [acts, text] of cases) await expect(playground.advance(100, acts)).rejects.toThrow(text)
  for (const toMs of [50, 105, RUN_MS_MAX + 10])
    await expect(playground.advance(toMs, [])).rejects.toThrow('a run goes forward')
  await playground.advance(100, [guests[0]])
  expect([...playground.scene.lanes.keys()]).toEqual(['violin', 'viola', 'guest 0'])
})

test.each(Array.from({ length: SOAK ? 150 : 3 }, (_, i) => i + 1))(
  'no audience can make a member fail, or the marks disagree with the trace: seed %i',
  { tags: 'slow' },
  async seed => {
    // Without logs and `servers`, killing a majority or restarting a member behind a split can lose messages.
    allowWarnings('TUTTI_POSSIBLE_LOSS')
    const random = new SeededRandom(seed)
    const names = ['violin', 'viola', 'cello']
    const acts = Array.from({ length: 20 }, (_, i): AudienceAct => {
      const verb = random.pick(['loss', 'add', 'kill', 'kill', 'restart', 'restart', 'split', 'heal'] as const)
      if (verb === 'add') names.push(`guest ${i}`)
      const value = verb === 'loss' ? `${random.below(51)}` : verb === 'add' ? names.at(-1)! : random.pick(names)
      return act(i * 300 + random.below(30) * 10, verb, value)
    })
    const { marks, facts } = await observePlayground(seed, 3, acts, 8_000)
    const { losses, deliveries, views } = facts
    expect(factsOf(marks)).toMatchObject({ losses, deliveries, views })
    expect(marks.filter(mark => mark.kind === 'note' && mark.label !== 'excluded')).toEqual([])
  },
)
