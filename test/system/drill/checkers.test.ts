import { expect, test } from 'vitest'
import type { TraceLine } from '../../../src/sim/trace.js'
import { CHECKERS, judgeDrill } from './checkers/index.js'
import type { Fault } from './fault.js'
import { DrillHistory, type Entry, type Observation } from './history.js'
import type { Program } from './layout.js'
import { scheduleOf } from './schedule.js'

const NAMES = ['a', 'b', 'c']
const TASKS = { production: ['write', 'read', 'lock'], lan: NAMES.map(name => `message from ${name}`) }
const DEAF = { kind: 'firewall', host: 2, incoming: 'drop', outgoing: 'accept' } as const

const by = (name: string, atMs: number, what: Observation): Entry => ({ process: `${name}#1`, atMs, ...what })
const traced = (name: string, atMs: number, line: object): Entry =>
  by(name, atMs, { type: 'trace', line: { process: `${name}#1`, ...line } as TraceLine })
const view = (names: string[], atMs: number, lineage: string, id: number): Entry[] => {
  const members = names.map(name => ({ name, incarnation: name, voter: true }))
  return names.map(name => traced(name, atMs, { event: 'view', lineage, id, members, primary: true }))
}
const grant = (name: string, atMs: number, token: string) => by(name, atMs, { type: 'grant', token })
const read = (sinceMs: number, a: number, damaged: string[] = []) =>
  by('b', sinceMs + 5, { type: 'read', sinceMs, counts: { a }, damaged })
/** A consumer stores the events `before`, is killed, and stores the events `after`. An event is a letter. */
const consumer = (name: string, before: string, after = ''): Entry[] => [
  by(name, 50, { type: 'subscribe', from: 'start' }),
  ...[...before, ...after].map((id, i) => ({
    ...by(name, 500 + i, { type: 'consume', id, cursor: `cursor of ${id}` }),
    process: `${name}#${i < before.length ? 1 : 2}`,
  })),
]
const published = (id: string, atMs = 400) => by('a', atMs, { type: 'publish', id })

interface Change {
  readonly program?: Program
  readonly fault?: Fault
  readonly add?: Entry[]
  readonly idle?: [names: string, fromMs: number, toMs: number]
}

/** Judges a good run with that change. Its fault lasts from 5 to 20 s, and `a` holds the lock from 6 to 7 s. */
function failuresOf({ program = 'production', fault = DEAF, add = [], idle = ['', 0, 0] }: Change): string[] {
  const work = Array.from({ length: 70 }, (_, i) => 100 + 500 * i).flatMap(sinceMs =>
    NAMES.filter(name => !(idle[0].includes(name) && sinceMs > idle[1] && sinceMs < idle[2])).flatMap(name =>
      TASKS[program].map(task => by(name, sinceMs + 5, { type: 'done', task, sinceMs })),
    ),
  )
  const entries = [
    ...NAMES.map(name => traced(name, 0, { event: 'ready', name, incarnation: name })),
    by('drill', 0, { type: 'healed' }),
    ...view(NAMES, 10, 'first', 1),
    by('a', 100, { type: 'attempt', key: 'a' }),
    by('a', 110, { type: 'write', key: 'a', count: 1, sinceMs: 100 }),
    by('drill', 1_000, { type: 'calm', ms: 4_000 }),
    by('drill', 5_000, { type: 'fault', fault, ms: 15_000 }),
    grant('a', 6_000, '5'),
    by('a', 7_000, { type: 'release', token: '5' }),
    by('drill', 20_000, { type: 'healed' }),
    by('drill', 35_000, { type: 'end' }),
  ]
  const members = NAMES.map((name, host) => ({ name, host, hasKoffi: true }))
  const layout = { ...scheduleOf(1, program, 1).layout, members }
  const { violations } = judgeDrill(new DrillHistory(layout, [...entries, ...work, ...add]))
  return [...new Set(violations.map(({ checker }) => checker))]
}

const REJECT = { ...DEAF, incoming: 'reject' } as const
const SPLIT = [...view(['c'], 6_000, 'second', 1), ...view(['a', 'b'], 6_000, 'first', 2)]
const MERGE = [
  traced('c', 21_000, { event: 'merged', lineage: 'first', won: false }),
  ...view(NAMES, 21_000, 'first', 3),
]
const MESSAGE = { event: 'message', from: 'a', incarnation: 'a', view: 1, order: 'fifo', data: 'hello' }
const SURVIVAL = [...view(['c'], 6_000, 'second', 2), ...view(['a', 'b'], 6_000, 'first', 2), ...MERGE]
const ABANDONING = by('c', 6_001, { type: 'note', text: 'warning TUTTI_POSSIBLE_LOSS: the quorum was lost' })
const GIVING_WAY = by('c', 21_001, {
  type: 'note',
  text: 'warning TUTTI_POSSIBLE_LOSS: the group has run in two parts',
})
/** The two sides meet half a second after the split. */
const BRIEF_SURVIVAL = [
  ...SURVIVAL.filter(entry => !MERGE.includes(entry)),
  traced('c', 6_500, { event: 'merged', lineage: 'first', won: false }),
  { ...GIVING_WAY, atMs: 6_501 },
  ...view(NAMES, 6_600, 'first', 3),
]
/** A message just before the split, which only its sender delivers. */
const unheard = (name: string, safe = false): Entry[] => [
  traced(name, 5_500, { op: 'send', id: '1', data: 'hello', safe }),
  traced(name, 5_501, { event: 'sent', id: '1', view: 1 }),
  traced(name, 5_502, { ...MESSAGE, from: name, incarnation: name, safe: safe && 'close' }),
]

// biome-ignore format: one case a line
const BROKEN: [keyof typeof CHECKERS, string, Change][] = [
  ['safe-trace', 'a message that nobody sent', { add: [traced('b', 500, MESSAGE)] }],
  ['settled-trace', 'a message that never arrives', { add: [traced('a', 400, { op: 'send', data: 'hello' }), traced('a', 500, MESSAGE)] }],
  ['settled-trace', "a survivor's lost message under drop", { program: 'lan', add: [...unheard('c'), ...SURVIVAL] }],
  ['settled-trace', 'a loss within the quorum under reject', { program: 'lan', fault: REJECT, add: [...unheard('a'), ...SURVIVAL] }],
  ['settled-trace', 'an unreported loss in an abandoned view', { program: 'lan', fault: REJECT, add: [...unheard('c'), ...SURVIVAL, ABANDONING] }],
  ['settled-trace', 'an unreported loss in a view that is abandoned briefly', { program: 'lan', fault: REJECT, add: [...unheard('c'), ...BRIEF_SURVIVAL, ABANDONING] }],
  ['safe-trace', 'a safe message that is lost without a warning', { program: 'lan', fault: REJECT, add: [...unheard('c', true), ...SURVIVAL] }],
  ['safe-trace', 'a safe message that servers lose, even with a warning', { fault: REJECT, add: [...unheard('c', true), ...SURVIVAL, GIVING_WAY] }],
  ['one-lineage', 'a split under drop', { program: 'lan', add: [...SPLIT, ...MERGE] }],
  ['one-lineage', 'a split of servers under reject', { fault: REJECT, add: [...SPLIT, ...MERGE] }],
  ['one-holder', 'two holders', { add: [grant('b', 6_900, '6')] }],
  ['rising-tokens', 'a lower token', { add: [grant('b', 8_000, '4')] }],
  ['no-lost-write', 'a stale read', { add: [read(200, 0)] }],
  ['no-lost-write', 'a count that is given twice', { add: [by('a', 300, { type: 'write', key: 'a', count: 1, sinceMs: 200 })] }],
  ['no-invented-write', 'a write that is applied twice', { add: [read(200, 2)] }],
  ['no-invented-write', 'a damaged value', { add: [read(200, 1, ['a'])] }],
  ['one-sequence', 'a gap after a restart', { add: [...consumer('a', 'xyz'), ...consumer('b', 'x', 'z')] }],
  ['one-sequence', 'a duplicate after a restart', { add: consumer('b', 'xy', 'yz') }],
  ['one-sequence', 'an event that the others never get', { add: [...consumer('a', 'xz'), ...consumer('b', 'xy')] }],
  ['no-lost-event', 'an event that all consumers skip', { add: [published('y'), ...consumer('a', 'xz')] }],
  ['no-lost-event', 'a consumer that gets nothing', { add: [published('x'), ...consumer('a', 'x'), ...consumer('b', '')] }],
  ['no-exit', 'a crash', { add: [by('c', 35_000, { type: 'stop', how: 'exit code 1', isPlanned: false })] }],
  ['recovery', 'a member that returns late', { idle: ['c', 5_000, 30_000] }],
  ['recovery', 'lineages that never merge', { program: 'lan', fault: REJECT, add: SPLIT }],
  ['majority-works', 'a majority that waits for a deaf server', { idle: ['abc', 5_000, 19_000] }],
  ['majority-works', 'a group that one broken path stops', { fault: { ...DEAF, peer: 0 }, idle: ['ac', 5_000, 19_000] }],
  ['steadiness', 'a stall without a fault', { idle: ['b', 1_500, 4_500] }],
  ['equal-books', 'other balances at one version', { add: [1, 2].map(a => by('a', a, { type: 'books', version: 1, balances: { a } })) }],
  ['no-conviction', 'a conviction after a flipped bit', { fault: { kind: 'damage', members: ['b'], damage: 'corrupted', share: 0 }, add: [by('a', 9_000, { type: 'conviction', member: 'b' })] }],
  ['one-outcome', 'an abort after a commit', { add: [by('a', 1, { type: 'outcome', id: 't', outcome: 'committed' }), by('b', 2, { type: 'outcome', id: 't', outcome: 'aborted' })] }],
  ['conserved-money', 'a debit without a credit', { add: [by('a', 1, { type: 'account', balance: 99, held: [] })] }],
  ['conserved-money', 'a part that is held for good', { add: [by('a', 1, { type: 'account', balance: 100, held: ['t'] })] }],
]

// biome-ignore format: one case a line
const ALLOWED: [string, Change][] = [
  ['a minority that returns in time', { idle: ['c', 5_000, 29_000] }],
  ['a majority that goes on in time', { idle: ['abc', 5_000, 17_000] }],
  ['going on without either end of a broken path', { fault: { ...DEAF, peer: 0 }, idle: ['a', 5_000, 21_000] }],
  ['standing still without a majority', { fault: { kind: 'carrier', hosts: [0, 1, 2] }, idle: ['abc', 5_000, 21_000] }],
  ['a second holder beside a stopped one', { add: [by('a', 6_100, { type: 'pause', ms: 850 }), grant('b', 6_900, '6')] }],
  ['a consumer that resumes, and lacks an event after the end', { add: [published('y'), published('z', 35_001), ...consumer('a', 'xyz'), ...consumer('b', 'x', 'y')] }],
  ['a read that overlaps a write', { add: [read(108, 0), read(200, 1)] }],
  ["a quorum without a misled survivor's last message", { program: 'lan', fault: REJECT, add: [...unheard('c'), ...SURVIVAL] }],
  ['a safe message that is lost with a warning', { program: 'lan', fault: REJECT, add: [...unheard('c', true), ...SURVIVAL, GIVING_WAY] }],
  ['a safe message that is lost in a brief split', { program: 'lan', fault: REJECT, add: [...unheard('c', true), ...BRIEF_SURVIVAL] }],
  ['a split of the LAN program under reject', { program: 'lan', fault: REJECT, add: [...SPLIT, ...MERGE] }],
]

test.each(BROKEN)('%s catches %s', (checker, _, change) => expect(failuresOf(change)).toContain(checker))

test.each(ALLOWED)('the checkers allow %s', (_, change) => expect(failuresOf(change)).toEqual([]))

test('every checker has a broken history', () => {
  expect(new Set(BROKEN.map(([checker]) => checker))).toEqual(new Set(Object.keys(CHECKERS)))
})
