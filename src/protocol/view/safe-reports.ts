import { distance, earlier, later } from '../../wire/seqno.js'
import { STATUS_MS } from '../../wire/timing.js'
import type { RoundTrip } from '../multicast/round-trip.js'

/**
 * A member waits for the reports of others on a safe message as long as for a repair, and at least this long, before it
 * requests them. The time doubles with each request.
 */
const REQUEST_MS_MIN = 4

/**
 * Decides when to report for safe messages, which are delivered once all members hold them: at the end of the turn in
 * which one arrived, when another member requests it, and again while a message waits here, because a report may have
 * been lost.
 */
export class SafeReports {
  deadlineMs = Number.POSITIVE_INFINITY
  /** Another member requests a report of this one. */
  isRequested = false
  /** Whether the next report asks the other members for theirs. */
  asks = false
  /** Whether another member has asked for the stable number of this member's stream. */
  #isStableWanted = false
  readonly #roundTrip: RoundTrip
  readonly #firstMsMin: number
  #intervalMs = 0
  #reportedAtMs = Number.NEGATIVE_INFINITY
  #sentUpTo: number

  /** @param waitMs  the least time before a request */
  constructor(before: number, roundTrip: RoundTrip, waitMs = 0) {
    this.#roundTrip = roundTrip
    this.#firstMsMin = Math.max(REQUEST_MS_MIN, waitMs)
    this.#sentUpTo = before
  }

  /** The current wait between two requests. */
  get intervalMs(): number {
    return this.#intervalMs
  }

  /** Whether to report now. @param hasNews  a safe message has arrived  @param isWaiting  a safe message waits here */
  pollReport(hasNews: boolean, isWaiting: boolean, nowMs: number): boolean {
    // A request that follows a report closely has probably crossed it. Without this, n requests cause n² reports.
    const answers = this.isRequested && nowMs - this.#reportedAtMs >= this.#intervalMs / 2
    this.isRequested = false
    const begins = hasNews || (isWaiting && this.deadlineMs === Number.POSITIVE_INFINITY)
    this.asks = isWaiting && !begins && nowMs >= this.deadlineMs
    if (begins) this.#intervalMs = Math.max(this.#firstMsMin, Math.min(this.#roundTrip.timeoutMs(0), STATUS_MS))
    else if (this.asks) this.#intervalMs = Math.min(2 * this.#intervalMs, STATUS_MS)
    if (!isWaiting) this.deadlineMs = Number.POSITIVE_INFINITY
    else if (begins || this.asks) this.deadlineMs = nowMs + this.#intervalMs
    const isDue = hasNews || answers || this.asks
    if (isDue) this.#reportedAtMs = nowMs
    return isDue
  }

  /** The sequencer has announced the stable number of this member's stream. */
  onStableSent(stable: number): void {
    this.#sentUpTo = later(this.#sentUpTo, stable)
  }

  /** Returns whether the stable number has risen within the safe packets, in which case the caller sends it. */
  advanceStable(stable: number, lastSafe: number): boolean {
    const upTo = earlier(stable, lastSafe)
    if (distance(upTo, this.#sentUpTo) <= 0) return false
    this.#sentUpTo = upTo
    return true
  }

  onReportRequest(): void {
    this.isRequested = true
  }

  /** A safe message of another sender may depend on packets of this one that are not safe themselves. */
  onStableRequest(): void {
    this.#isStableWanted = true
  }

  /** Returns whether there was a request, which the caller then answers. */
  takeStableRequest(): boolean {
    const isWanted = this.#isStableWanted
    this.#isStableWanted = false
    return isWanted
  }
}
