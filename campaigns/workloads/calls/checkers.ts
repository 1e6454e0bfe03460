import type { Violation } from '../../../src/sim/checkers/index.js'
import { type Finding, forEachSubject, judge } from '../../cluster/checker.js'

/** One run of a handler. Replicas are identified by name and incarnation. */
export interface Execution {
  readonly replica: string
  /** Position among all executions of the history. */
  readonly step: number
  /** Null if the handler threw. */
  readonly value: string | null
  /** The application's state, if the handler is synchronous. */
  readonly state?: string | undefined
  /** The lineage of the replica's side, if that has continued beside the rest of the group. See `ForkTracker`. */
  fork?: string | undefined
}

/** A call, as its caller and the replicas saw it. */
export interface CallRecord {
  readonly request: string
  readonly caller: string
  readonly mode: 'first' | 'all' | 'majority'
  readonly electorateMin: number | undefined
  /** What a correct replica answers. */
  readonly correct: string
  readonly executions: Execution[]
  /** Replicas that had a handler before the call, and were in the view when it was delivered. */
  required: readonly string[]
  /** 'resolved', an error code, or 'crashed' with its caller. */
  outcome?: string
  reply?: { readonly value: string; readonly electorate: readonly string[] }
  tally?: { readonly agreed: readonly string[]; readonly disagreed: readonly string[] }
  /** Whether the call was made after all faults had ended. */
  readonly isCalm: boolean
}

const subjectsOf = (history: readonly CallRecord[]): readonly CallRecord[] => history
const findingOf = ({ caller, request }: CallRecord, what: string): Finding => ({
  process: caller,
  what: `${what} (${request})`,
})

export const CALL_CHECKERS = forEachSubject(subjectsOf, findingOf, {
  /**
   * The electorate omits no replica, more than half of it gave the reply, and no lone replica is a majority. With
   * `electorateMin`, no wrong answer wins.
   */
  *majority({ mode, reply, executions, electorateMin, correct, required }) {
    if (reply === undefined) return
    const electorate = new Set([...reply.electorate, ...required, ...executions.map(({ replica }) => replica)])
    for (const replica of electorate)
      if (!reply.electorate.includes(replica)) yield `left ${replica} out of the electorate`
    const votes = executions.filter(({ value }) => value === reply.value).length
    const size = mode === 'majority' ? Math.max(electorate.size, electorateMin ?? 2) : 1
    if (2 * votes <= size) yield `accepted "${reply.value}" with ${votes} of ${size} votes`
    // Without `electorateMin`, the wrong replicas can be a true majority of those that remain.
    if (electorateMin !== undefined && reply.value !== correct) yield `accepted the wrong answer "${reply.value}"`
  },

  /** The final tally matches what the handlers returned. */
  *dissent({ reply, tally, executions, isCalm }) {
    if (reply === undefined || tally === undefined) return
    const agrees = new Map(executions.map(({ replica, value }) => [replica, value === reply.value]))
    for (const replica of tally.agreed) if (agrees.get(replica) !== true) yield `says that ${replica} agreed`
    for (const replica of tally.disagreed) if (agrees.get(replica) !== false) yield `says that ${replica} disagreed`
    if (isCalm && tally.agreed.length + tally.disagreed.length < agrees.size) yield 'overlooked an answer'
  },

  /**
   * Replicas run each request at most once, in one order; synchronous handlers see the same state. Each fork
   * has an order of its own.
   */
  *'call-order'({ executions }, history) {
    if (new Set(executions.map(({ replica }) => replica)).size < executions.length)
      yield 'had its request run twice by one replica'
    for (const fork of new Set(executions.map(each => each.fork))) {
      const side = executions.filter(each => each.fork === fork)
      const steps = new Map(side.map(({ replica, step }) => [replica, step]))
      const states = new Set(side.flatMap(({ state }) => state ?? []))
      if (states.size > 1) yield `was answered from the states ${[...states].join(' and ')}`
      for (const other of history) {
        const shared = other.executions.filter(each => each.fork === fork && steps.has(each.replica))
        if (new Set(shared.map(({ replica, step }) => step < steps.get(replica)!)).size > 1)
          yield `had its request run both before and after ${other.request}`
      }
    }
  },

  /** Every call settles, and succeeds once the faults have ended. */
  *'call-termination'({ outcome, reply, tally, isCalm }) {
    if (outcome === undefined) yield 'still waits'
    else if (isCalm && outcome !== 'resolved') yield `failed with ${outcome} in a healthy group`
    else if (outcome === 'resolved' && reply !== undefined && tally === undefined) yield 'has no final tally'
  },
})

export const checkCalls = (history: readonly CallRecord[]): Violation[] => judge(CALL_CHECKERS, history).violations
