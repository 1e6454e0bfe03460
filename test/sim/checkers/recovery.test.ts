import { expect, test } from 'vitest'
import { checkRecovery, type Holding, type ReceivedLine } from '../../../campaigns/workloads/recovery/checkers.js'
import { checkReplayFlags, type FlaggedDelivery } from '../../../campaigns/workloads/recovery/replay-flags.js'

const line = (index: number, text: string, from = 'a'): ReceivedLine => ({ index, from, text })
const GOOD: Holding = { name: 'a', lines: [line(1, 'x'), line(2, 'y')], entries: [['key', 1]] }

/** x is confirmed, y is not, and the group has lost z. */
const check = (b: Partial<Holding>) =>
  checkRecovery({
    members: [GOOD, { ...GOOD, name: 'b', ...b }],
    sent: new Map(['x', 'y', 'z'].map(text => [text, 'a'])),
    confirmed: new Map([['x', 1]]),
    written: ['key'],
    hasGaps: false,
  }).map(({ checker, process, what }) => `${checker}: ${process} ${what}`)

test('the checkers accept the loss of an unconfirmed message at all members', () => {
  expect(check({})).toEqual([])
})

test.each<[string, Partial<Holding>]>([
  ['durability: b lacks "x"', { lines: [line(1, 'y')] }],
  ['durability: b lacks "key"', { entries: [] }],
  ['replay: b has the index 3 after 1', { lines: [line(1, 'x'), line(3, 'y')] }],
  ['replay: b has the index 1 after 2', { lines: [...GOOD.lines, ...GOOD.lines] }],
  ['replay: b has "y" twice', { lines: [...GOOD.lines, line(3, 'y')] }],
  ['replay: b has "x" from b, which has not sent it', { lines: [line(1, 'x', 'b')] }],
  ['replay: b has "x" under another index than before', { lines: [line(1, 'y'), line(2, 'x')] }],
  ['no-orphans: b has "z", which others lack', { lines: [...GOOD.lines, line(3, 'z')] }],
  ['equal-states: b has another state than a', { entries: [['key', 2]] }],
])('%s', (violation, broken) => {
  expect(check(broken)).toContain(violation)
})

const delivery = (process: string, replay: boolean, isOfOwnTime = false): FlaggedDelivery => ({
  host: 'a',
  process,
  text: 'x',
  replay,
  isOfOwnTime,
})

test.each<[string[], FlaggedDelivery[]]>([
  [[], [delivery('a#1', false, true), delivery('a#1', true, true), delivery('a#2', true)]],
  [['has "x" again, without replay'], [delivery('a#1', false), delivery('a#2', false)]],
  [['has "x" for the first time, with replay'], [delivery('a#1', true, true)]],
])('replay-flag: %j', (expected, deliveries) => {
  expect(checkReplayFlags(deliveries).map(({ what }) => what)).toEqual(expected)
})
