/** While a receiver catches up, the sender adds one byte for every two that it reports (compare RFC 6937). */
const CATCH_UP = 0.5
/**
 * Shorter silences are common on a loaded host. During them, the sender stays within the receiver's buffer, or each one
 * would cause loss (flight.test.ts).
 */
const BRIEF_MS = 100

/** How a sender treats a receiver that does not answer. */
export interface SilencePolicy {
  /** The time after which a report is overdue. */
  readonly overdueMs: number
  /** The rate at which packets to a silent receiver are assumed to leave the network. */
  readonly bytesPerMs: number
  /** How many bytes may be in flight, and how many the receiver's buffer holds. */
  readonly windowBytes: number
  readonly bufferBytes: number
}

interface Silence {
  readonly sinceMs: number
  isSilent: boolean
  /** How many bytes of the stream are assumed to have left the network by `drainedAtMs`. */
  drainedBytes: number
  drainedAtMs: number
  seenBytes: number
}

/**
 * The receivers that the congestion window does not wait for. One whose report is overdue is probably paused, asleep or
 * dead, so its packets are assumed to leave the network at the earlier rate. But its port may be congested instead. So
 * once it answers again, it must catch up before it can count as silent a second time.
 *
 *   answering ── overdue ──▶ silent ── answers ──▶ catching up ── has caught up ──▶ answering
 */
export class SilentReceivers {
  readonly #silences = new Map<number, Silence>()

  get isEmpty(): boolean {
    return this.#silences.size === 0
  }

  /** Records that a receiver has answered a request. Returns whether it was silent until now. */
  onAnswer(receiver: number, seenBytes: number): boolean {
    const silence = this.#silences.get(receiver)
    if (silence === undefined) return false
    const wasSilent = silence.isSilent
    if (!wasSilent) silence.drainedBytes += CATCH_UP * (seenBytes - silence.seenBytes)
    silence.isSilent = false
    silence.seenBytes = seenBytes
    return wasSilent
  }

  /**
   * How many of the stream's `packedBytes` are no longer in flight to a receiver.
   * @param unansweredSinceMs  since when a report from it has been outstanding
   */
  drainedBytesOf(
    receiver: number,
    seenBytes: number,
    packedBytes: number,
    unansweredSinceMs: number,
    { overdueMs, bytesPerMs, windowBytes, bufferBytes }: SilencePolicy,
    nowMs: number,
  ): number {
    let silence = this.#silences.get(receiver)
    if (silence === undefined) {
      const sinceMs = unansweredSinceMs + overdueMs
      if (nowMs <= sinceMs) return seenBytes
      silence = { sinceMs, isSilent: true, drainedBytes: seenBytes, drainedAtMs: sinceMs, seenBytes }
      this.#silences.set(receiver, silence)
    }
    if (silence.isSilent) {
      const isBrief = nowMs - silence.sinceMs < BRIEF_MS
      const bytesMax = isBrief ? seenBytes + bufferBytes - windowBytes : packedBytes
      silence.drainedBytes = Math.min(silence.drainedBytes + bytesPerMs * (nowMs - silence.drainedAtMs), bytesMax)
      silence.drainedAtMs = nowMs
    }
    const drainedBytes = Math.max(seenBytes, Math.min(silence.drainedBytes, packedBytes))
    silence.drainedBytes = drainedBytes
    // The packets after the last request stay unreported, so a receiver that is close behind has caught up too.
    if (!silence.isSilent && seenBytes >= Math.min(drainedBytes, packedBytes - windowBytes / 2))
      this.#silences.delete(receiver)
    return drainedBytes
  }
}
