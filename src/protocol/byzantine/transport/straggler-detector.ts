import { Recent } from '../../../base/recent.js'
import { distance } from '../../../wire/seqno.js'

/** A receiver's port has a queue of its own if this many reports in a row are this late. A stall delays only one. */
const LATE_REPORTS = 3
const LATE_MS = 16
/** A receiver's port overflows if it misses this share of this many packets, beyond what the quorum misses. */
const EXCESS_LOSS = 1 / 3
const SPAN_PACKETS = 32
const REQUESTS_KEPT = 1_024

interface Request {
  readonly number: number
  readonly sentAtMs: number
  /** When the quorum had seen the request. Infinite until then. */
  seenAtMs: number
}

interface Receiver {
  baseMs: number
  lateReports: number
  /** The report with which the current span of packets began, and the quorum's losses then. */
  from: { readonly seen: number; readonly missed: number; readonly quorumMissed: number } | undefined
}

/** Finds the receivers of a stream that fare much worse than the quorum. */
export class StragglerDetector {
  /** The latest requests, by packet number. */
  readonly #requests = new Recent<number, Request>(REQUESTS_KEPT)
  /** The requests that the quorum has not seen, oldest first. */
  readonly #open: Request[] = []
  /** By rank. */
  readonly #receivers = new Map<number, Receiver>()
  #quorumBaseMs = Number.POSITIVE_INFINITY
  #quorumMissed = 0

  onRequested(number: number, nowMs: number): void {
    if (this.#requests.has(number)) return
    const request = { number, sentAtMs: nowMs, seenAtMs: Number.POSITIVE_INFINITY }
    this.#requests.set(number, request)
    this.#open.push(request)
  }

  get awaitsQuorum(): boolean {
    return this.#open.length > 0
  }

  onQuorumReport(seen: number, missed: number, nowMs: number): void {
    this.#quorumMissed = missed
    while (this.awaitsQuorum && distance(seen, this.#open[0].number) >= 0) {
      const request = this.#open.shift()!
      request.seenAtMs = nowMs
      this.#quorumBaseMs = Math.min(this.#quorumBaseMs, nowMs - request.sentAtMs)
    }
  }

  /** That receiver's shortest round trip so far. */
  baseMsOf(rank: number): number {
    return this.#receiverOf(rank).baseMs
  }

  /** Takes a report on packet `seen`. Returns whether packets wait in a queue of that receiver alone. */
  detectQueue(rank: number, seen: number, nowMs: number): boolean {
    const request = this.#requests.get(seen)
    if (request === undefined) return false
    const receiver = this.#receiverOf(rank)
    receiver.baseMs = Math.min(receiver.baseMs, nowMs - request.sentAtMs)
    const distanceMs = Math.max(0, receiver.baseMs - this.#quorumBaseMs)
    receiver.lateReports = nowMs - request.seenAtMs > distanceMs + LATE_MS ? receiver.lateReports + 1 : 0
    return receiver.lateReports >= LATE_REPORTS
  }

  /**
   * Takes a report. Returns whether the port of that receiver alone overflows, or undefined if the report does not
   * tell.
   */
  detectOverflow(rank: number, seen: number, missed: number): boolean | undefined {
    const receiver = this.#receiverOf(rank)
    const { from } = receiver
    if (from !== undefined && distance(seen, from.seen) < SPAN_PACKETS) return undefined
    receiver.from = { seen, missed, quorumMissed: this.#quorumMissed }
    if (from === undefined) return undefined
    const excess = distance(missed, from.missed) - distance(this.#quorumMissed, from.quorumMissed)
    return excess > EXCESS_LOSS * distance(seen, from.seen)
  }

  #receiverOf(rank: number): Receiver {
    const receiver = this.#receivers.getOrInsertComputed(rank, () => ({
      baseMs: Number.POSITIVE_INFINITY,
      lateReports: 0,
      from: undefined,
    }))
    return receiver
  }
}
