import type { tutti } from '../../../wire/generated/control.js'
import { distance } from '../../../wire/seqno.js'
import { STATUS_MS } from '../../../wire/timing.js'
import type { FailureTimeouts } from '../../membership/failure/failure-detector.js'
import type { FeedbackOptions } from '../feedback.js'
import { laggingReadersOf } from '../send-limit.js'

/** Round trips after which the reports of a section are overdue: data, tally and report make one and a half. */
const SECTION_ROUND_TRIPS = 3
/** Time after which the sender bypasses the heads. */
const DIRECT_MS = 100
/** The same time while no message waits. Members then report only once a period. */
const DIRECT_IDLE_MS = 1_000
/** The most members that one tail probe asks directly. Under overload, all of them would be late for all senders. */
const DIRECT_MEMBERS_MAX = 64
/** A member is unreachable if it has answered none of the direct requests in this time. */
const UNREACHABLE_MS = 1_200
/** As many as the slowest tail probes carry in that time. A sender that has stalled has sent fewer. */
const UNREACHABLE_REQUESTS = Math.ceil(UNREACHABLE_MS / STATUS_MS)

interface Requests {
  readonly sinceMs: number
  count: number
}

/**
 * Decides whom a sender asks while its stream makes no progress: first the late sections, then their members one by
 * one. That bypasses a broken link to a head, and finds the slow member behind a section's minimum.
 */
export class OverdueReports {
  /** Since when the sender has waited without progress, or Infinity if it is not waiting. */
  sinceMs = Number.POSITIVE_INFINITY
  readonly #options: FeedbackOptions
  #received: number
  #consumed: number
  #isUrgent = false
  #requestedAtMs = Number.NEGATIVE_INFINITY
  /** A safe message at another member waits for this stream. */
  #isAwaited = false
  /** By rank: direct requests without an answer. */
  readonly #requests = new Map<number, Requests>()
  /** By rank: the last packets that a member has reported directly as received and as read. */
  readonly #exact = new Map<number, { readonly received: number; readonly consumed: number }>()

  constructor(options: FeedbackOptions) {
    this.#options = options
    this.#received = options.out.received.min
    this.#consumed = options.out.consumed.min
  }

  /** A direct report. */
  onDirectReport(rank: number, received: number, consumed: number, asks: boolean): void {
    this.#requests.delete(rank)
    this.#exact.set(rank, { received, consumed })
    this.#isAwaited ||= asks
  }

  isExact(rank: number): boolean {
    const { received, consumed } = this.#options.out
    const exact = this.#exact.get(rank)
    return exact?.received === received.of(rank) && exact.consumed === consumed.of(rank)
  }

  /** Notes the progress of the stream. */
  update(nowMs: number): void {
    const { out, tailProbe } = this.#options
    const { window, received, consumed, isHeld, lastSafe } = out
    const isWaiting = isHeld || received.min !== window.last
    const hasAdvanced = received.min !== this.#received || consumed.min !== this.#consumed
    if (hasAdvanced || !isWaiting) this.#isAwaited = false
    const isUrgent =
      (this.#hasLimiting() ? out.isFlowHeld : isHeld) || this.#isAwaited || distance(lastSafe, received.min) > 0
    const begins = hasAdvanced || (isUrgent && !this.#isUrgent) || this.sinceMs === Number.POSITIVE_INFINITY
    this.#received = received.min
    this.#consumed = consumed.min
    this.#isUrgent = isUrgent
    if (isWaiting && !begins) return
    this.sinceMs = isWaiting ? nowMs : Number.POSITIVE_INFINITY
    if (this.#requests.size > 0) this.#requests.clear()
    // The window can close without a new packet, after the tail probe has ended.
    if (isHeld) tailProbe.onSent(nowMs, true, out.reportsMs)
  }

  /** The requests in a tail probe. @param slackMs  extends the times, because many members are sending */
  requests(nowMs: number, slackMs: number): Pick<tutti.Announce.$Properties, 'sections' | 'waiting'> {
    const { topology, roundTrip, out } = this.#options
    const waitedMs = nowMs - this.sinceMs - slackMs
    // A view change may need the votes of the unreachable members, and only an answer ends their suspicion.
    if (out.isWedged) return { waiting: [...this.#requests.keys()] }
    const limiting = this.#hasLimiting() && !out.isFlowHeld ? out.waitingFor : []
    // These are asked at once, because a reader that is slow but steady makes progress all the time.
    const readers = [...new Set([...laggingReadersOf(out), ...out.blockingReaders, ...limiting])].slice(
      0,
      DIRECT_MEMBERS_MAX,
    )
    if (waitedMs < (this.#isUrgent ? SECTION_ROUND_TRIPS * roundTrip.groupMs : DIRECT_IDLE_MS))
      return { waiting: readers }
    // Each new packet and each member that waits causes probes. If all were answered, a queue would only grow.
    if (nowMs - this.#requestedAtMs < Math.min(waitedMs, STATUS_MS) / 2) return { waiting: readers }
    this.#requestedAtMs = nowMs
    const late = this.#late()
    const sections = [...new Set(late.map(rank => topology.sectionOf(rank)))]
    if (waitedMs < DIRECT_MS) return { sections, waiting: readers }
    const waiting = late.slice(0, DIRECT_MEMBERS_MAX)
    for (const rank of waiting) {
      if (!this.#requests.has(rank)) this.#requests.set(rank, { sinceMs: nowMs, count: 0 })
      this.#requests.get(rank)!.count++
    }
    return { sections, waiting }
  }

  unreachable(nowMs: number, timeouts: FailureTimeouts): number[] {
    const ranks: number[] = []
    for (const [rank, { sinceMs, count }] of this.#requests) {
      if (count < UNREACHABLE_REQUESTS) continue
      if (nowMs - sinceMs >= Math.max(UNREACHABLE_MS, timeouts.toleratedMs(rank, sinceMs))) ranks.push(rank)
    }
    return ranks.length === 0 ? ranks : this.#late().filter(rank => ranks.includes(rank))
  }

  /** The congestion window waits only for members that report directly. */
  #hasLimiting(): boolean {
    return this.#options.out.throttle.congestion?.limiting?.ranks !== undefined
  }

  #late(): number[] {
    const { contacts, out, rank: self } = this.#options
    const last = new Set(out.isFlowHeld ? out.waitingFor : [])
    const isLate = (rank: number): boolean => out.received.of(rank) !== out.window.last || last.has(rank)
    return [...contacts.endpoints.keys()].filter(rank => rank !== self && isLate(rank))
  }
}
