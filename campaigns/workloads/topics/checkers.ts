import type { Violation } from '../../../src/sim/checkers/index.js'
import { type Finding, forEachSubject, judge } from '../../cluster/checker.js'
import {
  isAtWonMerge,
  matches,
  type ProcessRecord,
  type SubscriptionRecord,
  type Token,
  type TopicCall,
  type TopicReceipt,
  type TopicsHistory,
} from './history.js'

interface History extends TopicsHistory {
  /** The safe messages that some member has received, in their order. */
  readonly ordered: readonly TopicReceipt[]
}

const subjectsOf = (history: History): readonly ProcessRecord[] => history.processes
const findingOf = ({ id }: ProcessRecord, what: string): Finding => ({ process: id, what })

export const TOPIC_CHECKERS = forEachSubject(subjectsOf, findingOf, {
  /** A message has the topic, data and sender with which it was published, and matches the pattern. */
  *'topic-integrity'({ receipts, subscriptions }, { calls }) {
    for (const { id, topic } of receipts)
      if (calls[id]?.topic !== topic || calls[id].kind === 'clear')
        yield `received ${id} on ${topic}, which nobody published`
    for (const { pattern, yields } of subscriptions)
      for (const { id, topic, from, retained } of yields) {
        if (!matches(pattern, topic)) yield `got ${topic} for the pattern ${pattern}`
        if (calls[id]?.topic !== topic || calls[id].host !== from) yield `got ${id} on ${topic} from ${from}`
        else if (retained && calls[id].kind !== 'retain') yield `got ${id} as a retained value`
      }
  },

  /**
   * All topics have one order, which is that of each publisher's calls. Only a separation of the publisher repeats or
   * delays a message, and only in a group without logs.
   */
  *'topic-order'({ receipts }, { calls, processes }) {
    const lives = new Map(processes.map(({ id, life }) => [id, life]))
    const last = new Map<string, number>()
    const follows = (key: string, id: number, mayRepeat: boolean): boolean => {
      const before = last.get(key) ?? -1
      last.set(key, Math.max(before, id))
      return id > before || (mayRepeat && id === before)
    }
    let token = -1n
    for (const receipt of receipts) {
      const call = calls[receipt.id]
      const isOnce =
        call.isLookedUp || (call.outcome === 'confirmed' ? call.safe : lives.get(call.process) === call.life)
      if (isOnce && !follows(`${call.process} ${call.order}`, call.id, false))
        yield `received ${call.id} twice, or after a later message of ${call.process}`
      if (call.kind === 'retain' && !follows(`${call.process} on ${call.topic}`, call.id, true))
        yield `received ${call.id} after a later retained value of ${call.process}`
      if (!isOrdered(call)) continue
      if (receipt.token! <= token) yield `received ${call.id} after a message that follows it in the total order`
      token = receipt.token!
    }
  },

  /** A message arrives at most once, except with `queue: true` and without logs. One that was refused never does. */
  *'topic-at-most-once'({ id: process, receipts }, { calls, ordered }) {
    // No single subscriber may have got both, so the publisher also answers for the group's order.
    for (const list of [receipts, ordered.filter(({ id }) => calls[id].process === process)]) {
      const seen = new Set<number>()
      for (const { id } of list.filter(({ id }) => calls[id].awaitsQuorum || calls[id].isLookedUp)) {
        if (seen.has(id)) yield `${list === receipts ? 'received' : 'published'} ${id} twice`
        seen.add(id)
      }
    }
    for (const { id } of receipts)
      if (calls[id].outcome?.startsWith('ERR_TUTTI_EXCLUDED')) yield `received ${id}, whose call says that nobody has`
  },

  /** Between two events 'missed', a subscriber gets every message that another one gets. */
  *'topic-no-gap'({ receipts }, history) {
    const own = receipts.filter(({ id, isUndone }) => isOrdered(history.calls[id]) && !isUndone)
    const places = new Map(history.ordered.map(({ token }, place) => [token, place]))
    for (const [i, { token, segment }] of own.entries()) {
      const next = history.ordered[places.get(token)! + 1]
      if (own[i + 1]?.segment === segment && own[i + 1].token !== next?.token)
        yield `did not receive ${next?.id}, and emitted no 'missed'`
    }
  },

  /** A bus emits 'missed' only when its member has rejoined or has won a merge, and only once for each such view. */
  *'topic-missed'({ id, gaps }, { trace }) {
    for (const [i, gap] of gaps.entries()) {
      const { lineage, view, hasRejoined } = gap
      if (gaps[i - 1]?.lineage === lineage && gaps[i - 1].view === view) yield `emitted 'missed' twice in view ${view}`
      else if (!hasRejoined && !isAtWonMerge(gap, id, trace))
        yield `emitted 'missed' in view ${view}, without a separation or a merge`
    }
  },

  /**
   * A subscription yields the messages of its pattern from its beginning on, except for those that it counts as
   * dropped. With 'wait' and without the option `missed`, those are retained ones whose topic is gone after a gap.
   */
  *'subscription-stream'({ id: process, receipts, subscriptions, life, gaps }, { calls, trace }) {
    // The winner of a merge has a gap too, although its life continues.
    const mergesWon = gaps.filter(gap => isAtWonMerge(gap, process, trace)).length
    const mayBeGone = ({ id, topic, segment }: TopicReceipt): boolean =>
      segment < life + mergesWon &&
      calls[id].kind === 'retain' &&
      (!calls[id].safe || calls.some(call => call.kind === 'clear' && call.topic === topic))
    for (const subscription of subscriptions) {
      const { pattern, overflow, begin, yields, isComplete } = subscription
      const live = yields.filter(({ retained }) => !retained)
      const all = receipts.slice(begin).filter(({ topic }) => matches(pattern, topic))
      const isOptional = (receipt: TopicReceipt): boolean => subscription.gaps === 'event' && mayBeGone(receipt)
      const name = `the subscription to ${pattern} with '${overflow}'`
      const { dropped } = subscription
      if (overflow === 'wait') {
        const skipped: TopicReceipt[] = []
        let read = 0
        for (const receipt of all) {
          if (receipt.id === live[read]?.id) read++
          else if (read < live.length) skipped.push(receipt)
        }
        const mayDrop = all.filter(isOptional).length
        if (read < live.length || !skipped.every(isOptional) || skipped.length > dropped || dropped > mayDrop)
          yield `has a gap or a repeat in ${name}`
      }
      const topics = overflow === 'latest' ? [...new Set([...all, ...live].map(({ topic }) => topic))] : ['>']
      for (const topic of topics) {
        const [wanted, got] = [all, live].map(each => each.filter(one => matches(topic, one.topic)).map(({ id }) => id))
        if (!isSubsequence(got, wanted)) yield `has a wrong order in ${name}`
        const newest = all.findLast(one => matches(topic, one.topic))
        if (isComplete && got.at(-1) !== newest?.id && !(newest && isOptional(newest)))
          yield `lacks the newest message of ${topic} in ${name}`
      }
      if (isComplete && live.length + dropped !== all.length)
        yield `got ${live.length} and dropped ${dropped} of ${all.length} messages in ${name}`
    }
  },

  /** The option `missed` is called after the messages from before a gap, and before those from after it. */
  *'subscription-gap'({ receipts, subscriptions }) {
    for (const { pattern, yields } of subscriptions)
      for (const { id, retained, segment, markedSegment } of yields) {
        if (retained || markedSegment === undefined) continue
        const segments = receipts.filter(receipt => receipt.id === id).map(receipt => receipt.segment)
        if (segments.every(each => each < markedSegment)) yield `got ${id} for ${pattern} after the gap that follows it`
        else if (segments.every(each => each === segment && each > markedSegment))
          yield `got ${id} for ${pattern} before it was told of the gap`
      }
  },

  /**
   * A subscription that has accepted no gaps skips no plain message, up to the place where it throws. With logs, it
   * gets its messages once and in order.
   */
  *'subscription-whole'({ receipts, strict }, { calls, ordered, hasLogs }) {
    const isOwn = ({ id, isUndone }: TopicReceipt): boolean => isOrdered(calls[id]) && !isUndone
    for (const { pattern, begin, ids, isComplete } of strict) {
      // A subscription may begin right after a gap, which is then not its own.
      const first = receipts.slice(begin).find(isOwn)?.token
      if (first === undefined) continue
      const all = ordered.filter(({ token, topic }) => token! >= first && matches(pattern, topic))
      const got = ids.filter(id => all.some(each => each.id === id))
      const end = isComplete ? all.length : all.findIndex(({ id }) => id === got.at(-1)) + 1
      const skipped = all.slice(0, end).find(({ id }) => calls[id].kind === 'plain' && !got.includes(id))
      if (skipped !== undefined) yield `skipped ${skipped.id} in the subscription to ${pattern}, and did not throw`
      const order = all.map(({ id }) => id)
      if (hasLogs && !isSubsequence(got, order)) yield `has a repeat or a wrong order in the subscription to ${pattern}`
    }
  },

  /** Such a subscription throws only after a separation without logs, or after a merge. */
  *'subscription-refusal'({ id, strict, life }, { hasLogs, trace }) {
    const hasMerged = trace.some(line => line.process === id && 'event' in line && line.event === 'merged')
    if (hasMerged || (life > 0 && !hasLogs)) return
    for (const { pattern, hasThrown } of strict)
      if (hasThrown) yield `threw for ${pattern}, ${life > 0 ? 'although the logs have the gap' : 'without a gap'}`
  },

  /** A message without `queue: true` whose call has resolved reaches every member that stays in the group. */
  *'topic-confirmation'({ receipts, life, isFinal }, { calls }) {
    const first = receipts.find(({ id }) => isOrdered(calls[id]))?.token
    if (!isFinal || life > 0 || first === undefined) return
    for (const { id, awaitsQuorum, outcome, after = -1n } of calls) {
      const isDue = awaitsQuorum && (outcome === 'confirmed' || outcome === 'resolved')
      if (isDue && after >= first && !receipts.some(receipt => receipt.id === id))
        yield `never received ${id}, whose call has resolved`
    }
  },

  /** A queued value does not overwrite a later one that was confirmed while its publisher was out of the group. */
  *'retained-conflict'({ id }, { calls, ordered }) {
    const last = new Map<string, TopicReceipt>()
    for (const receipt of ordered.filter(each => calls[each.id].kind === 'retain')) {
      const before = last.get(receipt.topic)
      last.set(receipt.topic, receipt)
      // A publisher that was out of the group has returned in a later view.
      if (before === undefined || before.view === receipt.view) continue
      const [call, newer] = [calls[receipt.id], calls[before.id]]
      if (call.process !== id || !call.mustYield || newer.outcome !== 'confirmed') continue
      const mayBeCleared = calls.some(
        ({ kind, topic, outcome, step }) =>
          kind === 'clear' && topic === call.topic && (outcome !== 'confirmed' || step > call.step),
      )
      if (newer.step > call.step && newer.hosts?.includes(call.host) === false && !mayBeCleared)
        yield `overwrote ${newer.id} with the older ${call.id}`
    }
  },

  /**
   * `highWaterMark` bounds what is unread. Messages from before a separation have a bound of their own, and 'latest'
   * keeps one per topic.
   */
  *'subscription-bound'({ receipts, subscriptions }) {
    const topics = new Set(receipts.map(({ topic }) => topic)).size
    for (const { pattern, overflow, highWaterMark, unreadMax, segment } of subscriptions) {
      const parts = overflow !== 'wait' && (receipts.at(-1)?.segment ?? 0) > segment ? 2 : 1
      // The reader may not have run since it was handed a message.
      const bound = parts * Math.max(highWaterMark, overflow === 'latest' ? topics : 0) + 1
      if (unreadMax > bound) yield `had ${unreadMax} unread messages of ${pattern}, more than ${bound}`
    }
  },

  /**
   * A subscription begins with the last retained value of each topic, unless a change since then has replaced or
   * cleared it.
   */
  *'retained-start'(process, history) {
    for (const subscription of process.subscriptions) {
      const { begin, segment, isStartCalm } = subscription
      const first = process.receipts.slice(begin).find(({ id }) => isOrdered(history.calls[id]))
      if (isStartCalm && first?.segment === segment && !first.isUndone)
        yield* wrongStart(subscription, first.token!, history)
    }
  },

  /**
   * In the end, all members have the same retained values, and every subscription that drops no newest message has seen
   * them.
   */
  *'retained-convergence'({ isFinal, subscriptions }, { processes }) {
    const finalOf = ({ subscriptions }: Pick<ProcessRecord, 'subscriptions'>) =>
      subscriptions.at(-1)?.yields.filter(({ retained }) => retained)
    const own = isFinal ? finalOf({ subscriptions }) : undefined
    if (own === undefined) return
    for (const other of processes.filter(({ isFinal }) => isFinal))
      if (String((finalOf(other) ?? own).map(({ id }) => id)) !== String(own.map(({ id }) => id)))
        yield `has other retained values than ${other.id}`
    for (const { pattern, overflow, yields, isComplete } of subscriptions)
      for (const { id, topic } of isComplete ? own : []) {
        const isReplaceable =
          overflow === 'drop-oldest' || (overflow === 'latest' && yields.some(one => one.topic === topic))
        if (matches(pattern, topic) && !isReplaceable && !yields.some(one => one.id === id))
          yield `never got the retained value ${id} in the subscription to ${pattern}`
      }
  },

  /** A call fails only without logs, if it lacks `queue: true`, and a separation of its member has interrupted it. */
  *'topic-refusal'({ id, life }, { calls }) {
    for (const call of calls) {
      if (call.process !== id || !call.outcome?.startsWith('ERR')) continue
      const codes = call.kind === 'retain' ? /^ERR_TUTTI_(FATE_UNKNOWN|EXCLUDED)/ : /^ERR_TUTTI_FATE_UNKNOWN/
      const isInterrupted = call.awaitsQuorum && !call.isLookedUp && life > call.life && codes.test(call.outcome)
      if (!isInterrupted) yield `could not publish ${call.id}: ${call.outcome}`
    }
  },

  /** Every call ends, and in a healthy group every member gets every message. */
  *'topic-termination'({ id, isFinal, receipts }, { calls }) {
    for (const call of calls) {
      if (call.process === id && call.outcome === undefined) yield `still waits for ${call.id}`
      const isDue = isFinal && call.isCalm && call.kind !== 'clear'
      if (isDue && !receipts.some(({ id }) => id === call.id)) yield `never received ${call.id}`
    }
  },
})

export const checkTopics = (recorded: TopicsHistory): Violation[] =>
  judge(TOPIC_CHECKERS, { ...recorded, ordered: orderedReceipts(recorded) }).violations

/** An excluded member may have delivered other messages in an order of its own. */
const isOrdered = ({ order, safe }: TopicCall): boolean => order === 'total' && safe

function orderedReceipts({ processes, calls }: TopicsHistory): TopicReceipt[] {
  const all = processes.flatMap(({ receipts }) =>
    receipts.filter(({ id, isUndone }) => isOrdered(calls[id]) && !isUndone),
  )
  return [...new Map(all.map(receipt => [receipt.token, receipt])).values()].sort((a, b) => Number(a.token! - b.token!))
}

function isSubsequence(part: readonly number[], whole: readonly number[]): boolean {
  let at = 0
  for (const id of whole) if (id === part[at]) at++
  return at === part.length
}

/** @param first  the first message of any topic since the subscription began */
function* wrongStart(
  { pattern, yields }: SubscriptionRecord,
  first: Token,
  { calls, ordered }: History,
): Iterable<string> {
  const start = yields.slice(
    0,
    yields.findIndex(({ retained }) => !retained),
  )
  const changes = calls.filter(({ kind, topic }) => kind !== 'plain' && matches(pattern, topic))
  /** A `clear` has its place before the caller's next message. */
  const endOf = ({ id, process, life }: TopicCall): Token | undefined =>
    ordered.find(each => each.id > id && calls[each.id].process === process && calls[each.id].life === life)?.token
  for (const topic of new Set(changes.map(({ topic }) => topic))) {
    const own = changes.filter(call => call.topic === topic)
    if (own.some(({ safe }) => !safe)) continue
    const values = ordered.filter(({ id }) => calls[id].kind === 'retain' && calls[id].topic === topic)
    const last = values.findLast(({ id, token }) => token! < first && calls[id].outcome === 'confirmed')
    const clears = own.filter(({ kind }) => kind === 'clear')
    const got = start.filter(each => each.topic === topic)
    if (got.length > 1) yield `got two retained values of ${topic}`
    if (got.length === 0) {
      const mayFollow = (call: TopicCall): boolean =>
        call.kind === 'clear'
          ? call.outcome !== 'confirmed' || (endOf(call) ?? last!.token! + 1n) > last!.token!
          : (values.findLast(({ id }) => id === call.id)?.token ?? first) >= first
      if (last !== undefined && !own.some(call => call.step < yields[0].step && mayFollow(call)))
        yield `did not get the retained value ${last.id} of ${topic}`
      continue
    }
    const { id } = got[0]
    const places = values.filter(each => each.id === id)
    const place = places.findLast(({ token }) => token! < first)?.token
    if (place === undefined) {
      if (places.length > 0 && calls[id].outcome === 'confirmed') yield `got ${id} as a retained value before its time`
    } else if (place < (last?.token ?? place)) yield `got the retained value ${id}, which ${last!.id} had replaced`
    else if (
      clears.some(
        each => each.outcome === 'confirmed' && (each.after ?? -1n) >= place && (endOf(each) ?? first) < first,
      )
    )
      yield `got the retained value ${id}, which was cleared`
  }
}
