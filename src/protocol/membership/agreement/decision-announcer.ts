import type { Endpoint } from '../../../base/types.js'
import type { Topology } from '../../../wire/topology.js'
import type { ViewDecision } from '../../../wire/view-codec.js'
import type { MembershipEffects } from '../effects.js'
import type { InstalledView } from '../installed-view.js'
import { ResendTimer } from '../resend-timer.js'
import { type DecisionLog, decideFrame, type PastRank, REPEAT_MS } from './decision-log.js'

const DECISION_MS_MIN = 15
const DECISION_MS_MAX = 240
/** How long a proposer resends its decision at most. */
const DECISION_MS_TOTAL = 1_000
/**
 * For this long, followers get a missed decision only from the proposer, by multicast. A decision spans several
 * packets, so many followers miss one.
 */
const MULTICAST_ONLY_MS = 500
/** Frames that arrive this soon were on their way before the decision. */
const IN_FLIGHT_MS = 10
/** How many times a member that remains alone resends the decision, so that the others can leave. */
const FINAL_RESENDS = 4

/** How long a leaver waits until the others can do without it. */
export const LINGER_MS = 2_000
const REQUEST_MS = 40

/**
 * The duties of a member after a view has closed, so that its decision never disappears
 * (C4 in docs/internals/schedules.md): the proposer resends the decision, a leaver stays until a quorum has installed
 * the next view, and each member sends the decision to those that do not know it.
 */
export class DecisionAnnouncer {
  readonly #decisions: DecisionLog
  readonly #send: MembershipEffects['send']
  #resend: DecisionResend | null = null
  #lingering: Lingering | null = null
  /** The view that this member has closed last. */
  #closed: { readonly tag: number; readonly topology: Topology; readonly atMs: number } | null = null

  constructor(decisions: DecisionLog, send: MembershipEffects['send']) {
    this.#decisions = decisions
    this.#send = send
  }

  get deadlineMs(): number {
    const resendAtMs = this.#resend?.timer.atMs ?? Number.POSITIVE_INFINITY
    return Math.min(resendAtMs, this.#lingering?.requestAtMs ?? Number.POSITIVE_INFINITY)
  }

  get isResending(): boolean {
    return this.#resend !== null
  }

  /** This member has left its view, and waits until the others can do without it. */
  get isLingering(): boolean {
    return this.#lingering !== null
  }

  lingersFor(viewTag: number): boolean {
    return this.#lingering?.tag === viewTag
  }

  linger({ tag, rank }: PastRank, nowMs: number): void {
    this.#lingering = { tag, rank, requestAtMs: nowMs, untilMs: nowMs + LINGER_MS }
  }

  /** This member has learnt the decision about that view. */
  onClosed({ view, streams }: InstalledView, nowMs: number): void {
    this.#closed = { tag: view.tag, topology: streams.topology, atMs: nowMs }
  }

  /** Resends a decision until the core of the next view has installed it, and while followers still miss it. */
  resend(closed: PastRank, decision: ViewDecision, nowMs: number): void {
    const timer = new ResendTimer(nowMs, DECISION_MS_MIN, DECISION_MS_MAX)
    this.#resend = { ...closed, decision, timer, untilMs: nowMs + DECISION_MS_TOTAL, times: 0, isMissed: true }
  }

  stopResending(): void {
    this.#resend = null
  }

  /** Returns whether a lingering member may now exit. @param installed  the current view, or null */
  pollExit(installed: InstalledView | null, nowMs: number): boolean {
    if (this.#resend?.timer.pollSend(nowMs, installed?.streams.roundTrip.typicalMs))
      this.#resendDue(this.#resend, installed, nowMs)
    const lingering = this.#lingering
    if (lingering === null) return false
    if (nowMs >= lingering.untilMs) return true
    if (nowMs >= lingering.requestAtMs) {
      lingering.requestAtMs = nowMs + REQUEST_MS
      this.#send(null, lingering.tag, lingering.rank, { wish: { leave: true } })
    }
    return false
  }

  /**
   * Sends the decision about the view with that tag to its member `rank`, unless it is unknown or was sent there just
   * before.
   */
  answer(viewTag: number, rank: number, installed: InstalledView | null, nowMs: number): void {
    const closed = this.#closed
    if (closed?.tag === viewTag && closed.topology.isFollower(rank) && nowMs < closed.atMs + MULTICAST_ONLY_MS) {
      if (rank < closed.topology.size && nowMs >= closed.atMs + IN_FLIGHT_MS) this.#onMissed(nowMs)
      return
    }
    const answer = this.#decisions.answer(viewTag, rank, nowMs)
    if (answer === undefined) return
    this.#send(answer.to, viewTag, answer.rank, decideFrame(answer, isSettled(answer.decision, installed)))
  }

  /** Sends the decision about the view with that tag to a member that has moved since. */
  forward(viewTag: number, to: Endpoint, installed: InstalledView | null): void {
    const known = this.#decisions.about(viewTag)
    this.#send(to, viewTag, known.rank, decideFrame(known, isSettled(known.decision, installed)))
  }

  #onMissed(nowMs: number): void {
    const resend = this.#resend
    if (resend === null) return
    resend.isMissed = true
    resend.timer.atMs = Math.min(resend.timer.atMs, nowMs + REPEAT_MS)
  }

  #resendDue(resend: DecisionResend, installed: InstalledView | null, nowMs: number): void {
    const { tag, rank, decision } = resend
    resend.times++
    const isInstalled = installed !== null && installed.view.tag === decision.next?.tag && installed.isInstalledByCore
    const isAlone = installed?.view.members.length === 1
    const hadFollowers = this.#closed?.topology.hasFollowers === true
    if (nowMs >= resend.untilMs || (isAlone ? resend.times >= FINAL_RESENDS : isInstalled && !hadFollowers))
      this.#resend = null
    else if (isAlone || !isInstalled || resend.isMissed) {
      resend.isMissed = false
      const frame = decideFrame({ decision, index: this.#decisions.indexOf(tag) }, isSettled(decision, installed))
      this.#send(null, tag, rank, frame)
    }
  }
}

interface DecisionResend extends PastRank {
  readonly decision: ViewDecision
  readonly timer: ResendTimer
  readonly untilMs: number
  times: number
  /** Whether a follower may still lack the decision. */
  isMissed: boolean
}

/** A closed view that this member has left, and for which it still answers. */
interface Lingering extends PastRank {
  /** When to request again to leave. */
  requestAtMs: number
  readonly untilMs: number
}

/** Whether the next view is established, so that departed members need no longer pass on the decision. */
function isSettled({ next }: ViewDecision, installed: InstalledView | null): boolean {
  return installed !== null && (next?.tag !== installed.view.tag || installed.isSettled)
}
