import { expect, test } from 'vitest'
import { runWorkload } from '../../campaigns/workload.js'
import { checkTopics } from '../../campaigns/workloads/topics/checkers.js'
import type { ProcessRecord, SubscriptionRecord, TopicCall, Yield } from '../../campaigns/workloads/topics/history.js'
import { outcomeOf } from '../../campaigns/workloads/topics/history.js'
import { topicsWorkload } from '../../campaigns/workloads/topics/run.js'
import { watchSplit } from '../../campaigns/workloads/topics/split.js'
import type { TraceLine } from '../../src/sim/trace.js'
import { EVERY_CASE } from '../tier.js'

/** a retains 0 and 1 on x and 2 on y, clears y, and publishes 4. Then b subscribes, and a publishes 5 and 6. */
function history() {
  const script = ['retain x', 'retain x', 'retain y', 'clear y', 'plain y', 'plain x', 'plain x']
  const calls = script.map((line, id): TopicCall => {
    const [kind, topic] = line.split(' ') as [TopicCall['kind'], string]
    const how = { order: 'total', safe: true, life: 0, isCalm: true, outcome: 'confirmed' } as const
    return { id, process: 'a', host: 'a', kind, topic, step: id, after: BigInt(id - 1), ...how }
  })
  const got = (id: number, retained = false): Yield => ({ id, topic: calls[id].topic, from: 'a', retained, step: 9 })
  const [a, b] = ['a', 'b'].map((id): ProcessRecord => {
    const receipts = [0, 1, 2, 4, 5, 6].map(id => ({
      id,
      topic: calls[id].topic,
      token: BigInt(id),
      view: id,
      segment: 0,
    }))
    const options = { pattern: '*', overflow: 'wait', highWaterMark: 2 } as const
    const result = { yields: [got(1, true), got(5), got(6)], dropped: 0, unreadMax: 2, isComplete: true }
    const subscription: SubscriptionRecord = { ...options, begin: 4, segment: 0, isStartCalm: true, ...result }
    const strict = [{ pattern: '*', begin: 1, ids: [1, 2, 4, 5, 6], hasThrown: false, isComplete: true }]
    return { id, receipts, subscriptions: [subscription], strict, life: 0, gaps: [], isFinal: true }
  })
  const [subscription] = b.subscriptions
  const trace: TraceLine[] = []
  const parts = { receipts: b.receipts, subscription, yields: subscription.yields, strict: b.strict[0] }
  return { calls, processes: [a, b], trace, hasLogs: false, got, ...parts }
}

test('a correct history passes', () => {
  expect(checkTopics(history())).toEqual([])
})

const { assign } = Object

test('two values of one view do not conflict, even if a publisher crashes before the confirmation', () => {
  const concurrent = history()
  assign(concurrent.calls[0], { step: 2, hosts: ['b'] })
  assign(concurrent.calls[1], { mustYield: true })
  for (const { receipts } of concurrent.processes) assign(receipts[1], { view: 0 })
  expect(checkTopics(concurrent)).toEqual([])
})

test.each([
  [['misled', 'merged'], undefined, []],
  [['misled', 'merged'], 3, ['topic-confirmation']],
  [['merged'], undefined, ['topic-no-gap', 'subscription-whole', 'topic-confirmation']],
])(
  'after the events %j with servers: %s, a confirmed message of a side that gives way breaks %j',
  (events, servers, broken) => {
    const split = history()
    const trace: object[] = []
    const markUndone = watchSplit({ sim: { trace }, options: { servers } } as never, split)
    trace.push(...events.map(event => ({ event })))
    split.calls.push({ ...split.calls[6], id: 7, process: 'c', isCalm: false, awaitsQuorum: true })
    const receipts = [{ id: 7, topic: 'x', token: 3n, view: 3, life: 0, segment: 0 }]
    split.processes.push({
      id: 'c',
      receipts,
      subscriptions: [],
      strict: [],
      life: 1,
      gaps: [],
      isFinal: false,
    })
    markUndone()
    expect([...new Set(checkTopics(split).map(({ checker }) => checker))]).toEqual(broken)
  },
)

test('without logs, a subscription may throw at a separation, and may skip retained messages', () => {
  const separated = history()
  separated.processes[1].life++
  assign(separated.strict, { ids: [4], hasThrown: true, isComplete: false })
  expect(checkTopics(separated)).toEqual([])
})

const GAP = { lineage: 'L', view: 7, hasRejoined: false }
const merged = (won: boolean, process = 'b') => ({ process, event: 'merged', lineage: 'L', won })
const view = (id: number, lineage = 'L') => ({ process: 'b', event: 'view', lineage, id })
const WON_MERGE = [merged(true), view(7)]

test.each([
  ['it has rejoined', [{ ...GAP, hasRejoined: true }], [view(7)], false],
  ['it has won a merge', [GAP], WON_MERGE, false],
  ['its bus reads the view of a won merge late', [GAP], [...WON_MERGE, view(8)], false],
  ['it has won two merges', [GAP, { ...GAP, view: 8 }], [...WON_MERGE, merged(true), view(8)], false],
  ['nothing has happened', [GAP], [view(7)], true],
  ['only another process has won a merge', [GAP], [merged(true, 'a'), view(7)], true],
  ['it has won a merge one view earlier', [GAP], [merged(true), view(6), view(7)], true],
  ['it wins a merge one view later', [GAP], [view(7), merged(true), view(8)], true],
  ['it has won a merge in another lineage', [GAP], [merged(true), view(7, 'K'), view(7)], true],
  ['it has lost a merge, but has not rejoined', [GAP], [merged(false), view(7)], true],
  ['it has reported that merge already', [GAP, GAP], WON_MERGE, true],
])("a process emits 'missed', and %s", (_, gaps, trace, isViolation) => {
  const reported = assign(history(), { trace })
  assign(reported.processes[1], { gaps })
  expect(checkTopics(reported)).toMatchObject(isViolation ? [{ checker: 'topic-missed', process: 'b' }] : [])
})

/** b reads from the start, emits 'missed' at the end, and has dropped one message. */
function dropAtGap(id: number, gaps: SubscriptionRecord['gaps'], life = 1, trace: object[] = []) {
  const spoiled = assign(history(), { trace })
  const yields = [0, 1, 2, 4, 5, 6].filter(each => each !== id).map(each => spoiled.got(each))
  assign(spoiled.subscription, { begin: 0, dropped: 1, gaps, yields })
  assign(spoiled.processes[1], { life, gaps: [{ ...GAP, hasRejoined: life > 0 }] })
  return checkTopics(spoiled).some(({ checker }) => checker === 'subscription-stream')
}

test("with 'wait', only the retained message of a cleared topic may be dropped, at a gap that is not marked", () => {
  expect([dropAtGap(2, 'event'), dropAtGap(2, 'event', 0, WON_MERGE)]).toEqual([false, false])
  expect([
    dropAtGap(1, 'event'),
    dropAtGap(4, 'event'),
    dropAtGap(2, 'option'),
    dropAtGap(2, 'event', 0),
    dropAtGap(1, 'event', 0, WON_MERGE),
  ]).not.toContain(false)
})

test.each([
  ['has kept its quorum', true, 1, true],
  ['had lost its quorum when the call resolved, but was never excluded', false, 0, true],
  ['had lost its quorum when the call resolved, and was excluded', false, 1, false],
])('a queued message arrives twice, and its publisher %s', (_, hasQuorum, life, isViolation) => {
  const repeated = history()
  const atCall = { hasQuorum: true, quorumLosses: 0, life: 0 }
  repeated.calls[6].outcome = outcomeOf(atCall, { ...atCall, hasQuorum })
  repeated.processes[0].life = life
  repeated.receipts.push({ ...repeated.receipts[5], token: 7n })
  expect(checkTopics(repeated).some(({ checker }) => checker === 'topic-order')).toBe(isViolation)
})

test.each<[string, string, (broken: ReturnType<typeof history>) => unknown]>([
  ['topic-integrity', 'which nobody published', ({ receipts }) => assign(receipts[0], { topic: 'y' })],
  ['topic-integrity', 'for the pattern x.>', ({ subscription }) => assign(subscription, { pattern: 'x.>' })],
  ['topic-integrity', 'from c', ({ yields }) => assign(yields[1], { from: 'c' })],
  ['topic-integrity', 'as a retained value', ({ yields }) => assign(yields[1], { retained: true })],
  ['topic-order', 'twice', ({ receipts }) => receipts.push({ ...receipts[5], token: 7n })],
  ['topic-order', 'follows it in the total order', ({ receipts }) => receipts.reverse()],
  [
    'topic-order',
    'after a later retained value',
    ({ receipts, calls, processes }) => {
      calls[0].outcome = 'resolved'
      processes[0].life++
      receipts.push({ ...receipts[0], token: 7n })
    },
  ],
  [
    'topic-at-most-once',
    'received 6 twice',
    ({ receipts, calls, processes }) => {
      assign(calls[6], { awaitsQuorum: true, outcome: 'resolved' })
      processes[0].life++
      receipts.push({ ...receipts[5], token: 7n })
    },
  ],
  [
    'topic-at-most-once',
    'published 6 twice',
    ({ receipts, calls }) => assign(calls[6], { awaitsQuorum: true }) && assign(receipts[5], { token: 7n }),
  ],
  [
    'topic-at-most-once',
    'says that nobody has',
    ({ calls }) => assign(calls[1], { outcome: 'ERR_TUTTI_EXCLUDED: no' }),
  ],
  [
    'topic-at-most-once',
    'received 6 twice',
    ({ receipts, calls, processes }) => {
      assign(calls[6], { isLookedUp: true, outcome: 'resolved' })
      processes[0].life++
      receipts.push({ ...receipts[5], token: 7n })
    },
  ],
  ['topic-no-gap', "did not receive 1, and emitted no 'missed'", ({ receipts }) => receipts.splice(1, 1)],
  ['subscription-stream', 'a gap or a repeat', ({ yields }) => yields.splice(1, 1)],
  ['subscription-stream', 'a gap or a repeat', ({ yields, got }) => yields.push(got(6))],
  [
    'subscription-stream',
    'lacks the newest message of x',
    ({ subscription, yields }) => yields.pop() && assign(subscription, { overflow: 'latest', dropped: 1 }),
  ],
  [
    'subscription-stream',
    'got 1 and dropped 0 of 2',
    ({ subscription, yields }) => yields.splice(1, 1) && assign(subscription, { overflow: 'drop-oldest' }),
  ],
  ['subscription-whole', 'skipped 4', ({ strict }) => assign(strict, { ids: [1, 2, 5, 6] })],
  ['subscription-whole', 'skipped 6', ({ strict }) => strict.ids.pop()],
  [
    'subscription-whole',
    'skipped 4',
    ({ strict }) => assign(strict, { ids: [1, 5], hasThrown: true, isComplete: false }),
  ],
  ['subscription-whole', 'a repeat', broken => assign(broken, { hasLogs: true }).strict.ids.push(6)],
  ['subscription-whole', 'a wrong order', broken => assign(broken, { hasLogs: true }).strict.ids.reverse()],
  ['subscription-refusal', 'without a gap', ({ strict }) => assign(strict, { hasThrown: true })],
  [
    'subscription-refusal',
    'although the logs have the gap',
    broken => {
      assign(broken, { hasLogs: true }).processes[1].life++
      broken.strict.hasThrown = true
    },
  ],
  ['subscription-gap', 'after the gap that follows it', ({ yields }) => assign(yields[1], { markedSegment: 1 })],
  [
    'subscription-gap',
    'before it was told',
    ({ yields, receipts }) =>
      assign(receipts[5], { segment: 1 }) && assign(yields[2], { segment: 1, markedSegment: 0 }),
  ],
  [
    'topic-confirmation',
    'never received 6',
    ({ calls, receipts }) => receipts.pop() && assign(calls[6], { awaitsQuorum: true }),
  ],
  [
    'topic-confirmation',
    'whose call has resolved',
    ({ calls, receipts }) => receipts.pop() && assign(calls[6], { awaitsQuorum: true, outcome: 'resolved' }),
  ],
  [
    'retained-conflict',
    'overwrote 0 with the older 1',
    ({ calls }) => assign(calls[0], { step: 2, hosts: ['b'] }) && assign(calls[1], { mustYield: true }),
  ],
  ['subscription-bound', 'more than 3', ({ subscription }) => assign(subscription, { unreadMax: 4 })],
  ['retained-start', 'did not get the retained value 1', ({ yields }) => yields.shift()],
  ['retained-start', 'which 1 had replaced', ({ yields, got }) => yields.splice(0, 1, got(0, true))],
  ['retained-start', 'which was cleared', ({ yields, got }) => yields.unshift(got(2, true))],
  ['retained-start', 'before its time', ({ subscription }) => assign(subscription, { begin: 1 })],
  ['retained-convergence', 'other retained values than a', ({ yields }) => yields.shift()],
  [
    'retained-convergence',
    'never got the retained value 1',
    ({ processes, subscription, yields }) =>
      processes[1].subscriptions.unshift({ ...subscription, yields: yields.slice(1) }),
  ],
  ['topic-refusal', 'could not publish 3', ({ calls }) => assign(calls[3], { outcome: 'ERR_TUTTI_STATE: broken' })],
  [
    'topic-refusal',
    'could not publish 6',
    ({ calls }) => assign(calls[6], { awaitsQuorum: true, outcome: 'ERR_TUTTI_FATE_UNKNOWN: without a separation' }),
  ],
  [
    'topic-refusal',
    'although it was queued',
    ({ calls, processes }) =>
      assign(processes[0], { life: 1 }) &&
      assign(calls[6], { outcome: 'ERR_TUTTI_FATE_UNKNOWN: although it was queued' }),
  ],
  [
    'topic-refusal',
    'although the group has logs',
    ({ calls, processes }) =>
      assign(processes[0], { life: 1 }) &&
      assign(calls[6], {
        awaitsQuorum: true,
        isLookedUp: true,
        outcome: 'ERR_TUTTI_FATE_UNKNOWN: although the group has logs',
      }),
  ],
  ['topic-termination', 'still waits for 3', ({ calls }) => assign(calls[3], { outcome: undefined })],
  ['topic-termination', 'never received 6', ({ receipts }) => receipts.pop()],
])('%s reports: %s', (checker, text, spoil) => {
  const broken = history()
  spoil(broken)
  expect(checkTopics(broken)).toContainEqual(expect.objectContaining({ checker, what: expect.stringContaining(text) }))
})

test('topics keep their guarantees through faults', { tags: 'slow' }, async () => {
  const { failed, figures } = await runWorkload(topicsWorkload(), 1, EVERY_CASE ? 15 : 4)
  expect(failed).toEqual([])
  expect(figures['retained values read']).toBeGreaterThan(0)
})

test("a member stays separated if 'missed' comes after its next exclusion", { tags: 'slow' }, async () => {
  expect((await runWorkload(topicsWorkload({ votersMax: 3 }), 120_418, 1)).failed).toEqual([])
})
