import { expect, test } from 'vitest'
import { judge } from '../../campaigns/cluster/checker.js'
import { runWorkload } from '../../campaigns/workload.js'
import { FEED_CHECKERS, FEED_EXCEPTIONS } from '../../campaigns/workloads/feed/checkers.js'
import type { Consumer, FeedHistory, PublishCall, Refusal } from '../../campaigns/workloads/feed/history.js'
import { PROCEDURES, type Procedure } from '../../campaigns/workloads/feed/procedures.js'
import { RetentionModel, type RetentionOptions } from '../../campaigns/workloads/feed/retention-model.js'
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
const refused = (index: number | undefined, reaches: number[], more: Partial<Refusal> = {}) => {
  const usual = { code: 'ERR_TUTTI_CURSOR', expiredUpTo: 40, sharedUpTo: Infinity, advice: undefined }
  return { ...having(), isLive: false, refusals: [{ process: 'a#1', atMs: 0, index, reaches, ...usual, ...more }] }
}
/** A restore has kept the messages up to 20, and nothing has expired. */
const restored = (index: number, advice?: number) => refused(index, [0], { expiredUpTo: 0, sharedUpTo: 20, advice })
const healthy = (reach: number, expiredUpTo: number) => ({
  healthChecks: [{ process: 'a#1', atMs: 0, reach, expiredUpTo }],
})
const LOG = TOPICS.map((_, number) => placed(number))
const WITHOUT_NEWS = LOG.toSpliced(2, 1)
const NOT_FOUND = { outcome: 'ERR_TUTTI_FATE_UNKNOWN', cause: 'ERR_TUTTI_CURSOR' }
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
    loggedBytes: 0,
    isDurable: true,
    outcome: 'resolved',
    ...(topic === 'news' && news),
  }))
  const beginning = { is: 'start', index: 0 } as const
  const consumer = { name: 'a/1', pattern: 'line.*', refusals: [], isLive: true, beginning, ...having(0, 1, 3, 4) }
  const history = { publications, log: LOG, consumers: [{ ...consumer, ...change }], healthChecks: [], ...more }
  return [...new Set(judge(FEED_CHECKERS, history, FEED_EXCEPTIONS).violations.map(({ checker }) => checker))]
}

// biome-ignore format: one case a line
const BROKEN: [checker: string, what: string, ...Change][] = [
  ['feed-no-gap', 'a gap', having(0, 3, 4)],
  ['feed-no-gap', 'a gap after a cursor', { ...AT_20, ...having(4) }],
  ['feed-no-gap', 'a start after the time', { ...AT_A_TIME, ...having(3, 4) }],
  ['feed-no-gap', 'a gap after an early start', { beginning: { is: 'time', atMs: 3_500 }, ...having(0, 3, 4) }],
  ['feed-no-gap', 'a start after the oldest kept message', { ...TRIMMED, ...having(3, 4) }],
  ['feed-no-duplicate', 'a duplicate', having(0, 1, 1, 3, 4)],
  ['feed-order', 'a wrong order', having(0, 3, 1, 4)],
  ['feed-no-orphan', 'a message that the log has lost', { pattern: '>', ...having(0, 1, 2, 3, 4) }, { log: WITHOUT_NEWS }, { isDurable: false }],
  ['feed-no-orphan', 'another message at an index', { receipts: [got(0), got(4, { index: 20 }), got(3), got(4)] }],
  ['feed-no-orphan', 'a topic that does not match', having(0, 1, 2, 3, 4)],
  ['feed-no-orphan', 'the message of the cursor', { ...AT_20, ...having(1, 3, 4) }],
  ['feed-progress', 'a consumer that stays behind', having(0, 1, 3)],
  ['feed-progress', 'a consumer that never begins', having()],
  ['feed-justified-error', 'a cursor that one log has', refused(20, [30, 19, 40])],
  ['feed-justified-error', 'a cursor within the retention', refused(20, [30, 30, 30], { expiredUpTo: 19 })],
  ['feed-justified-error', 'a time although one log has everything', { ...AT_A_TIME, ...refused(undefined, [0, 30]) }],
  ['feed-justified-error', 'a time although nothing has expired', { ...AT_A_TIME, ...refused(undefined, [30], { expiredUpTo: 0 }) }],
  ['feed-justified-error', "a refusal of 'start'", refused(undefined, [30])],
  ['feed-justified-error', 'another error', refused(20, [], { code: 'ERR_TUTTI_UNSUPPORTED' })],
  ['feed-justified-error', 'a cursor that the backup has', restored(10, 20)],
  ['feed-justified-error', 'no advice after a restore', restored(30)],
  ['feed-justified-error', 'advice that repeats messages', restored(30, 10)],
  ['feed-justified-error', 'advice that skips messages', restored(40, 30)],
  ['feed-whole-server', 'a healthy server with a short history', {}, healthy(11, 10)],
  ['publish-once', 'a repeated message', {}, { log: [...LOG, placed(2, 60)] }],
  ['publish-once', 'a lost durable message', {}, { log: WITHOUT_NEWS }],
  ['publish-known-fate', 'an unknown fate', {}, {}, { outcome: 'ERR_TUTTI_FATE_UNKNOWN', expiredUpTo: 40 }],
  ['publish-known-fate', 'a failed lookup although nothing has expired', {}, {}, { ...NOT_FOUND, expiredUpTo: 0 }],
]

// biome-ignore format: one case a line
const ALLOWED: [what: string, ...Change][] = [
  ['the whole log', {}],
  ['the rest after a cursor', { ...AT_20, ...having(3, 4) }],
  ['a start at a time', { ...AT_A_TIME, ...having(1, 3, 4) }],
  ['an early start at a time', AT_A_TIME],
  ['a start at the oldest kept message', { ...TRIMMED, ...having(1, 3, 4) }],
  ['a consumer that has ended', { isLive: false, ...having(0) }],
  ['a cursor beyond the retention', refused(20, [30, 21], { expiredUpTo: 20 })],
  ['a cursor that the backup lacks', restored(30, 20)],
  ['no advice if the shared history has expired', refused(30, [25], { sharedUpTo: 20 })],
  ['a healthy server without expired messages', {}, healthy(10, 10)],
  ['the loss of a message that the backup lacks', {}, { log: WITHOUT_NEWS }, { isForfeit: true }],
  ['the loss of a message that was not durable', {}, { log: WITHOUT_NEWS }, { isDurable: false }],
  ['an unknown fate that the logs no longer show', {}, {}, { ...NOT_FOUND, expiredUpTo: 40 }],
  ['an unknown fate at a member that leaves', {}, {}, { outcome: 'ERR_TUTTI_FATE_UNKNOWN', wasLeaving: true }],
]

test.each(BROKEN)('%s catches %s', (checker, _, ...change) => expect(failuresOf(...change)).toEqual([checker]))

test.each(ALLOWED)('the checkers allow %s', (_, ...change) => expect(failuresOf(...change)).toEqual([]))

test('every checker has a broken history', () => {
  expect(new Set(BROKEN.map(([checker]) => checker))).toEqual(new Set(Object.keys(FEED_CHECKERS)))
})

/** Each message comes a second and 10,000 bytes after the last one. */
function retentionOf(limits: RetentionOptions) {
  const publications = TOPICS.map((_, i) => ({ atMs: 1_000 * i, loggedBytes: 10_000 * i }))
  const run = { nowMs: 4_500, model: { bytes: 50_000, log: LOG }, publications }
  return { run, retention: new RetentionModel(limits, run) }
}

test.each([
  [{}, 0],
  [{ keepMs: 5_000, keepBytes: 60_000 }, 0],
  [{ keepMs: 3_000 }, 29],
  [{ keepBytes: 30_000 }, 39],
  [{ keepBytes: 0 }, Infinity],
])('a retention of %o demands the messages after %d', (limits, index) => {
  expect(retentionOf(limits).retention.expiredUpTo).toBe(index)
})

test('a full disk excuses only the messages up to its end', async () => {
  const { run, retention } = retentionOf({})
  run.nowMs = 2_500
  await retention.excuse(async () => expect(retention.expiredUpTo).toBe(Infinity))
  run.nowMs = 4_500
  expect(retention.expiredUpTo).toBe(39)
})

test('the workload needs logs', () => {
  expect(() => feedWorkload({ logs: false })).toThrow('the workload feed needs logs')
})

/** The seed selects the procedure. */
const seedOf = (procedure: Procedure): number => 2 * PROCEDURES.length + PROCEDURES.indexOf(procedure)

test.each([
  ['move to new servers', {}],
  ['backup and restore', { peers: true, confirm: 'majority' }],
] as const)('each consumer reads the final log after: %s, %o', { tags: 'slow' }, async (procedure, options) => {
  const { failed, figures } = await runWorkload(feedWorkload(options), seedOf(procedure), byTier(1, 1, 50))
  expect(failed).toEqual([])
  expect(figures[`fault: ${procedure}`]).toBeGreaterThan(0)
  expect(figures['of them kept files']).toBeGreaterThan(0)
  expect(figures['consumed messages']).toBeGreaterThan(figures['logged messages'])
})

test('clients that are followers rejoin after a restore', { tags: 'slow' }, async () => {
  const { failed, figures } = await runWorkload(feedWorkload({ votersMax: 3, peers: true }), 960_006, 1)
  expect(failed).toEqual([])
  expect(figures['fault: backup and restore']).toBeGreaterThan(0)
})
