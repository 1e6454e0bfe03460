import { expect, test } from 'vitest'
import { judge } from '../../campaigns/cluster/checker.js'
import { runWorkload } from '../../campaigns/workload.js'
import { FEED_CHECKERS, FEED_EXCEPTIONS } from '../../campaigns/workloads/feed/checkers.js'
import type { Consumer, FeedHistory, PublishCall } from '../../campaigns/workloads/feed/history.js'
import { feedWorkload } from '../../campaigns/workloads/feed/run.js'
import { byTier } from '../tier.js'

/** Message n is published at n seconds, and has the index 10 * (n + 1). */
const TOPICS = ['line.a', 'line.b', 'news', 'line.a', 'line.b']
const placed = (number: number, index = 10 * (number + 1)) => ({ number, index })
const got = (number: number, more = {}) => ({
  process: 'a#1',
  atMs: 0,
  topic: TOPICS[number],
  ...placed(number),
  ...more,
})
const having = (...numbers: number[]) => ({ receipts: numbers.map(number => got(number)) })
const refused = (index: number | undefined, reaches: number[], code = 'CURSOR') => ({
  ...having(),
  isLive: false,
  refusals: [{ process: 'a#1', atMs: 0, code: `ERR_TUTTI_${code}`, index, reaches }],
})
const LOG = TOPICS.map((_, number) => placed(number))
const WITHOUT_NEWS = LOG.toSpliced(2, 1)
const SHORT = { keepsAll: false }
const EXPIRED = { outcome: 'ERR_TUTTI_FATE_UNKNOWN', cause: 'ERR_TUTTI_CURSOR' }
const AT_20 = { beginning: { is: 'cursor', index: 20 } } as const
const AT_A_TIME = { beginning: { is: 'time', atMs: 500 } } as const
const TRIMMED = { beginning: { is: 'start', index: 10 } } as const

/** A change of the consumer, of the history, and of the publication on `news`. */
type Change = [consumer: Partial<Consumer>, history?: Partial<FeedHistory>, news?: Partial<PublishCall>]

function failuresOf(...[change, more, news]: Change): string[] {
  const publications = TOPICS.map((topic, i) => ({
    process: 'b#1',
    topic,
    atMs: 1_000 * i,
    isDurable: true,
    outcome: 'resolved',
    ...(topic === 'news' && news),
  }))
  const beginning = { is: 'start', index: 0 } as const
  const consumer = { name: 'a/1', pattern: 'line.*', refusals: [], isLive: true, beginning, ...having(0, 1, 3, 4) }
  const history = { publications, log: LOG, consumers: [{ ...consumer, ...change }], keepsAll: true, ...more }
  return [...new Set(judge(FEED_CHECKERS, history, FEED_EXCEPTIONS).violations.map(({ checker }) => checker))]
}

// biome-ignore format: one case a line
const BROKEN: [checker: string, what: string, ...Change][] = [
  ['feed-no-gap', 'a gap', having(0, 3, 4)],
  ['feed-no-gap', 'a gap after a cursor', { ...AT_20, ...having(4) }],
  ['feed-no-gap', 'a start after the time', { ...AT_A_TIME, ...having(3, 4) }],
  ['feed-no-gap', 'a gap after an early start', { beginning: { is: 'time', atMs: 3_500 }, ...having(0, 3, 4) }],
  ['feed-no-gap', 'a start after that of the longest log', { ...TRIMMED, ...having(3, 4) }, SHORT],
  ['feed-no-gap', 'a late start although the logs must have everything', { ...TRIMMED, ...having(1, 3, 4) }],
  ['feed-no-duplicate', 'a duplicate', having(0, 1, 1, 3, 4)],
  ['feed-order', 'a wrong order', having(0, 3, 1, 4)],
  ['feed-no-orphan', 'a message that the log has lost', { pattern: '>', ...having(0, 1, 2, 3, 4) }, { log: WITHOUT_NEWS }, { isDurable: false }],
  ['feed-no-orphan', 'another message at an index', { receipts: [got(0), got(4, { index: 20 }), got(3), got(4)] }],
  ['feed-no-orphan', 'a topic that does not match', having(0, 1, 2, 3, 4)],
  ['feed-no-orphan', 'the message of the cursor', { ...AT_20, ...having(1, 3, 4) }],
  ['feed-progress', 'a consumer that stays behind', having(0, 1, 3)],
  ['feed-progress', 'a consumer that never begins', having()],
  ['feed-justified-error', 'a cursor that one log has', refused(20, [30, 19, 40]), SHORT],
  ['feed-justified-error', 'a cursor that the logs must still have', refused(20, [30, 30, 30])],
  ['feed-justified-error', 'a time although one log has everything', { ...AT_A_TIME, ...refused(undefined, [0, 30]) }, SHORT],
  ['feed-justified-error', "a refusal of 'start'", refused(undefined, [30]), SHORT],
  ['feed-justified-error', 'another error', refused(20, [], 'UNSUPPORTED'), SHORT],
  ['publish-once', 'a repeated message', {}, { log: [...LOG, placed(2, 60)] }],
  ['publish-once', 'a lost durable message', {}, { log: WITHOUT_NEWS }],
  ['publish-known-fate', 'an unknown fate', {}, SHORT, { outcome: 'ERR_TUTTI_FATE_UNKNOWN' }],
  ['publish-known-fate', 'a failed lookup although the logs must have everything', {}, {}, EXPIRED],
]

// biome-ignore format: one case a line
const ALLOWED: [what: string, ...Change][] = [
  ['the whole log', {}],
  ['the rest after a cursor', { ...AT_20, ...having(3, 4) }],
  ['a start at a time', { ...AT_A_TIME, ...having(1, 3, 4) }],
  ['an early start at a time', AT_A_TIME],
  ['a start at the oldest kept message', { ...TRIMMED, ...having(1, 3, 4) }, SHORT],
  ['a consumer that was closed', { isLive: false, ...having(0) }],
  ['a cursor that no log has', refused(20, [30, 21]), SHORT],
  ['the loss of a message that was not durable', {}, { log: WITHOUT_NEWS }, { isDurable: false }],
  ['an unknown fate that the logs no longer show', {}, SHORT, EXPIRED],
  ['an unknown fate at a member that leaves', {}, {}, { outcome: 'ERR_TUTTI_FATE_UNKNOWN', wasLeaving: true }],
]

test.each(BROKEN)('%s catches %s', (checker, _, ...change) => expect(failuresOf(...change)).toEqual([checker]))

test.each(ALLOWED)('the checkers allow %s', (_, ...change) => expect(failuresOf(...change)).toEqual([]))

test('every checker has a broken history', () => {
  expect(new Set(BROKEN.map(([checker]) => checker))).toEqual(new Set(Object.keys(FEED_CHECKERS)))
})

test('the workload needs logs', () => {
  expect(() => feedWorkload({ logs: false })).toThrow('the workload feed needs logs')
})

test.each([
  [{}, 1],
  [{ peers: true, confirm: 'majority' }, 101],
] as const)('each consumer reads the final log under faults: %o', { tags: 'slow' }, async (options, seed) => {
  const { failed, figures } = await runWorkload(feedWorkload(options), seed, byTier(1, 1, 50))
  expect(failed).toEqual([])
  expect(figures['of them kept files']).toBeGreaterThan(0)
  expect(figures['consumed messages']).toBeGreaterThan(figures['logged messages'])
})
