// @module-tag slow

import { describe, expect, test } from 'vitest'
import { CHAPTERS, perform } from '../../../src/sim/diagram/chapters/index.js'
import type { Mark } from '../../../src/sim/diagram/marks.js'
import { SOAK } from '../../tier.js'
import { countersOf, factsOf, knownAt, observe, packetsOf, statesOf } from './facts.js'

const SEEDS = [1, 0, Number.MAX_SAFE_INTEGER, ...Array.from({ length: 200 }, (_, i) => i + 2)].slice(0, SOAK ? 200 : 2)

const labelsOf = (marks: readonly Mark[]): string[] =>
  marks.flatMap(mark => (mark.kind === 'packet' && mark.type !== 'status' ? [mark.label] : []))

/** How many votes of a kind the first sender of a packet had counted when it sent it. */
function votesBehind(marks: readonly Mark[], label: string, vote: string): number {
  const [{ lane, atMs, type }] = packetsOf(marks, label)
  const lines = knownAt(marks, lane, atMs, type)['Votes counted'].split('\n')
  return lines.find(line => line.startsWith(`${vote}:`))!.split(',').length
}

const arrivalOf = (marks: readonly Mark[], label: string, lane: string): number =>
  packetsOf(marks, label)[0].legs.find(({ to }) => to === lane)!.atMs

const phasesOf = (marks: readonly Mark[], lane: string): string[] => {
  const facts = marks.flatMap(mark => (mark.kind === 'knowledge' && mark.lane === lane ? mark.facts : []))
  return [...new Set(facts.flatMap(({ label, value }) => (label === 'Transaction' && value) || []))]
}

/** By chapter: what its text claims, checked with the counters and marks of its panels. */
const POINTS: Record<string, (counters: string[][], marks: Mark[][]) => void> = {
  nacks: ([[noticed, sent, suppressed], without], [, marks]) => {
    expect(knownAt(marks, 'cello', arrivalOf(marks, '2', 'cello'), 'data')).toEqual({
      'Sequence numbers': 'horn #2 (lacks #1)',
      'Held back': 'message 2',
    })
    expect(knownAt(marks, 'cello', Infinity, 'data')).toEqual({ 'Sequence numbers': 'horn #2', 'Held back': '' })
    expect(without).toEqual(['15', '15', '0'])
    expect(noticed).toBe('15')
    expect(Number(sent) + Number(suppressed)).toBe(15)
  },
  orders: ([fifo, causal, total], [, marks]) => {
    // The vector of A comes from the engine of cello, and the clocks from deliveries.
    expect(knownAt(marks, 'flute', arrivalOf(marks, 'A', 'flute'))).toMatchObject({
      'Vector clock': '[0 0 0 0]',
      'Held back': 'message A, until [0 1 0 0]',
    })
    expect(knownAt(marks, 'cello', packetsOf(marks, 'A')[0].atMs - 1)['Vector clock']).toBe('[0 1 0 0]')
    expect(knownAt(marks, 'flute', Infinity)).toMatchObject({ 'Vector clock': '[0 2 1 1]', 'Held back': '' })
    expect(fifo).toEqual(['1', expect.stringMatching(/^[234]$/)])
    expect(causal).toEqual(['0', '2'])
    expect(total).toEqual(['0', '1'])
  },
  flush: ([counters], [marks]) => {
    expect(counters).toEqual(['4 of 4', '4 of 4'])
    const steps = ['prepare', 'promise', 'fill', 'repair 2', 'accept', 'accepted', 'decide']
    expect([...new Set(labelsOf(marks))].filter(label => steps.includes(label))).toEqual(steps)
    expect(marks.find(mark => mark.kind === 'view')).toMatchObject({ cause: 'oboe is excluded' })
    expect(votesBehind(marks, 'fill', 'promise')).toBe(4)
    expect(votesBehind(marks, 'decide', 'accepted')).toBeGreaterThanOrEqual(3)
    expect(knownAt(marks, 'viola', packetsOf(marks, 'accept')[0].atMs)).toMatchObject({
      View: 'violin, viola, cello, flute, oboe',
      'Held back': 'message 2',
      Ballot: expect.stringMatching(/^no\. 1 of violin, for view \d+\nhas all messages$/),
    })
    expect(knownAt(marks, 'oboe', Infinity)).toEqual({})
    expect(packetsOf(marks, 'suspect').filter(({ isRedundant }) => !isRedundant)).toHaveLength(1)
  },
  restart: ([counters]) => expect(counters).toEqual(['3', '2', '2', '7 of 7']),
  commit: (counters, marks) => {
    expect(counters).toEqual([
      [expect.stringMatching(/^3\.\d s$/), 'abort'],
      [expect.stringMatching(/^0\.\d s$/), 'commit'],
      [expect.stringMatching(/^0\.\d s$/), 'abort'],
      [expect.stringMatching(/^0\.\d s$/), 'commit'],
    ])
    const blocks = marks.map(each => each.some(mark => mark.kind === 'state' && mark.state === 'blocked'))
    expect(blocks).toEqual([true, false, false, false])
    expect(marks.map(each => phasesOf(each, 'stock').join(' '))).toEqual([
      'READY ABORT',
      'READY COMMIT',
      'READY ABORT',
      'READY PRECOMMIT COMMIT',
    ])
    expect(votesBehind(marks[3], 'precommit', 'ready')).toBe(2)
    for (const each of marks) expect(labelsOf(each)).toEqual(expect.arrayContaining(['vote request', 'ready']))
  },
  equivocation: ([counters], [marks]) => {
    expect(counters).toEqual(['2', '3 of 3', '3 of 3'])
    expect(labelsOf(marks)).toEqual(expect.arrayContaining(['prepare A', 'prepare B', 'commit A', 'proof']))
    expect(labelsOf(marks)).not.toContain('commit B')
    expect(votesBehind(marks, 'commit A', 'prepare A')).toBe(3)
    expect(knownAt(marks, 'violin', Infinity, 'vote')['Votes counted']).toMatch(/^prepare B: bass, violin$/m)
  },
  partition: ([counters], [marks]) => {
    expect(counters).toEqual(['A B C', 'A B C'])
    for (const lane of ['flute', 'oboe'])
      expect(statesOf(marks, lane)).toEqual(['running', 'blocked', 'joining', 'running'])
    const healedMs = marks.findLast(({ kind }) => kind === 'split')!.atMs
    const apart = factsOf(marks.filter(({ atMs }) => atMs < healedMs))
    expect(apart.deliveries).toMatchObject({ cello: ['A', 'B'], flute: ['A'], oboe: ['A'] })
    expect(knownAt(marks, 'cello', healedMs).View).toBe('violin, viola, cello')
    expect(knownAt(marks, 'oboe', healedMs).View).toBe('violin, viola, cello, flute, oboe')
    expect(labelsOf(marks)).toEqual(expect.arrayContaining(['join', 'state']))
  },
}

describe.each(CHAPTERS)('the chapter $name', chapter => {
  test.each(SEEDS)('makes its point, and its marks agree with the trace: seed %i', async seed => {
    const panels: Mark[][] = []
    for (const script of Object.values(chapter.scripts)) {
      const { scene, facts } = await observe(() => script(seed))
      const marks = scene.take()
      expect(factsOf(marks)).toEqual(facts)
      expect(marks.map(({ atMs }) => atMs)).toEqual(marks.map(({ atMs }) => atMs).sort((a, b) => a - b))
      panels.push(marks)
    }
    POINTS[chapter.name](panels.map(countersOf), panels)
  })
})

// The waits are random, so in a rare run every NACK leaves before the first one arrives.
test('suppression saves most NACKs on average', async () => {
  const script = CHAPTERS.find(({ name }) => name === 'nacks')!.scripts['With suppression']
  let sent = 0
  for (const seed of SEEDS) sent += Number(countersOf((await script(seed)).take())[1])
  expect(sent / SEEDS.length).toBeLessThan(15 / 2)
})

test('a seed repeats a chapter, and another one gives another run', async () => {
  const flush = CHAPTERS.find(({ name }) => name === 'flush')!
  const first = await perform(flush, 7)
  expect(await perform(flush, 7)).toEqual(first)
  expect(await perform(flush, 8)).not.toEqual(first)
})
