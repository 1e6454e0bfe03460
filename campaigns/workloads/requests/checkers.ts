import { PatternTree, TOPIC_PATTERNS } from '../../../src/base/pattern-tree.js'
import type { Violation } from '../../../src/sim/checkers/index.js'
import { type Finding, forEachSubject, judge, type WorkloadCheckers } from '../../cluster/checker.js'
import type { RequestRecord, Trial } from './history.js'

/** A timer fires on a later tick, and a busy process takes its turn late. */
const LATE_MS = 50

/** Under an overload of a quarter, 20 % of the requests must fail. Random arrivals add to that. */
const FAILURE_SHARE_MAX = 0.35
/**
 * A caller notices an overload once several requests were started and given up, and the requests that wait then are
 * lost too. So all calls may fail for that time plus one timeout. With one more timeout, at most this share may fail.
 */
const BURST_SHARE_MAX = 0.8
/** With two places, a worker needs this many successive handlers to waste several requests. */
const NOTICE_ROUNDS = 3
/** A caller needs this many failures to notice a broken worker. */
const FIRST_FAILURES = 5

const subjectsOf = (history: readonly RequestRecord[]): readonly RequestRecord[] => history
const findingOf = ({ process, name, topic }: RequestRecord, what: string): Finding => ({
  process,
  what: `${name} to ${topic} ${what}`,
})

function matches(pattern: string, topic: string): boolean {
  const tree = new PatternTree<true>(TOPIC_PATTERNS)
  tree.add(pattern, true)
  return tree.match(topic).length > 0
}

const OF_EACH_REQUEST = forEachSubject(subjectsOf, findingOf, {
  /** A request runs at most once, in a handler whose pattern matches, and with its own topic and caller. */
  *'request-at-most-once'({ topic, host, runs }) {
    if (runs.length > 1) yield `ran at ${runs.map(({ process }) => process).join(' and ')}`
    for (const run of runs) {
      if (!matches(run.pattern, topic)) yield `went to a handler for ${run.pattern}`
      if (run.topic !== topic || run.from !== host) yield `appeared as one of ${run.from} to ${run.topic}`
    }
  },

  /** A reply or an error of a handler is that of the request's run, and every other code has its stated cause. */
  *'request-outcome'({ outcome, runs, timeoutMs, isAborted, isLeaving }) {
    if (outcome === undefined || outcome === 'crashed') return
    const { reply, code, causeCode, afterMs } = outcome
    const results = runs.flatMap(({ result }) => result ?? [])
    const isEarly = afterMs < timeoutMs
    if (code === undefined) {
      if (!results.some(result => 'reply' in result && result.reply === reply)) yield `got ${reply}, which no run gave`
    } else if (code === 'ERR_TUTTI_ANSWER') {
      if (!results.some(result => 'thrown' in result && result.thrown === causeCode))
        yield `failed with the cause ${causeCode}, which no run threw`
    } else if (code === 'ERR_TUTTI_NO_LISTENER' || code === 'ERR_TUTTI_TIMEOUT') {
      if (code === 'ERR_TUTTI_NO_LISTENER' && runs.length > 0)
        yield `failed with ${code}, but ran at ${runs[0].process}`
      if (isEarly) yield `failed with ${code} after only ${afterMs} ms`
    } else {
      const reasons = { ERR_TUTTI_ABORTED: isAborted, ERR_TUTTI_LEFT: isLeaving, ERR_TUTTI_FATE_UNKNOWN: true }
      if (!Reflect.get(reasons, code)) yield `failed with ${code} without a reason`
    }
  },

  /**
   * No handler begins after `close`, except for a queued request, and none runs after `closed`. So the handlers of two
   * leaders do not overlap.
   */
  *'request-closing'({ runs }) {
    for (const { process, beganLate, outlasted } of runs) {
      if (beganLate) yield `began at ${process} after its responder was closed`
      if (outlasted) yield `was still running at ${process} when \`closed\` resolved`
    }
  },

  /**
   * A handler's signal is aborted only if its caller no longer waits, or is cut off and will get no answer. In a
   * healthy group, the signal is aborted once the caller has given up.
   */
  *'request-signal'({ outcome, runs, trial }) {
    for (const { process, abort } of runs) {
      if (abort === undefined && trial?.kind === 'cancellation')
        yield `was given up, but its signal at ${process} stayed`
      if (abort === undefined || outcome === undefined || outcome === 'crashed') continue
      const isAnswered = outcome.code === undefined || outcome.code === 'ERR_TUTTI_ANSWER'
      if (isAnswered || (outcome.atMs > abort.atMs && !abort.hadParted))
        yield `had its signal aborted at ${process}, although its caller still waited`
    }
  },

  /** Every request settles within `timeoutMs`. Once the faults have ended, it succeeds even in a rolling restart. */
  *'request-termination'({ outcome, timeoutMs, isCalm }) {
    if (outcome === undefined) yield 'still waits'
    if (outcome === undefined || outcome === 'crashed') return
    if (outcome.afterMs > timeoutMs + outcome.pausedMs + LATE_MS) yield `settled only after ${outcome.afterMs} ms`
    if (isCalm && outcome.code !== undefined) yield `failed with ${outcome.code} in a healthy group`
  },
})

const ofTrial = (history: readonly RequestRecord[], kind: Trial['kind']): RequestRecord[] =>
  history.filter(({ trial }) => trial?.kind === kind)

const failuresOf = (requests: readonly RequestRecord[]): number =>
  requests.filter(({ outcome }) => typeof outcome !== 'object' || outcome.code !== undefined).length

/** The requests that were made in each period to which BURST_SHARE_MAX applies. `all` is in the order of the calls. */
function periodsOf(all: readonly RequestRecord[]): RequestRecord[][] {
  return all.flatMap(({ calledAtMs, timeoutMs, trial }, first) => {
    const endMs = calledAtMs + NOTICE_ROUNDS * trial!.workMs + 2 * timeoutMs
    const last = all.findIndex(later => later.calledAtMs >= endMs)
    return last < 0 ? [] : [all.slice(first, last + 1)]
  })
}

export const REQUEST_CHECKERS: WorkloadCheckers<readonly RequestRecord[]> = {
  ...OF_EACH_REQUEST,

  /** Failures stay in proportion to an overload, and the calls of no period collapse. */
  *'request-overload'(history) {
    const all = ofTrial(history, 'overload')
    const excessive =
      failuresOf(all) > FAILURE_SHARE_MAX * all.length
        ? all
        : periodsOf(all).find(calls => failuresOf(calls) > BURST_SHARE_MAX * calls.length)
    if (excessive === undefined) return
    const [{ process, calledAtMs }] = excessive
    const what = `had ${failuresOf(excessive)} of ${excessive.length} successive requests fail in a slight overload`
    yield { process, what, atMs: calledAtMs }
  },

  /** A worker that fails at once gets no more than its share of the requests. */
  *'request-balance'(history) {
    const all = ofTrial(history, 'broken worker')
    if (all.length === 0) return
    const [{ process, trial }] = all
    const failures = failuresOf(all)
    if (failures > all.length / trial!.responders + FIRST_FAILURES)
      yield { process, what: `had ${failures} of ${all.length} requests fail at one of ${trial!.responders} workers` }
  },
}

export const checkRequests = (history: readonly RequestRecord[]): Violation[] =>
  judge(REQUEST_CHECKERS, history).violations
