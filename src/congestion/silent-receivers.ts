/** While a receiver catches up, the sender adds one byte for every two that it reports (compare RFC 6937). */
const CATCH_UP = 0.5
/**
 * Shorter silences are common on a loaded host. During them, the sender stays within the receiver's buffer, or each one
 * would cause loss.
 */
const BRIEF_MS = 100

/** How a sender treats a receiver that does not answer. */
export interface Patience {
  /** The time after which a report is overdue. */
  readonly overdueMs: number
  /** The rate at which packets to a silent receiver are assumed to leave the network. */
  readonly bytesPerMs: number
  /** How many bytes may be in flight, and how many the receiver's buffer holds. */
  readonly windowBytes: number
  readonly bufferBytes: number
}

interface Absence {
  readonly sinceMs: number
  isSilent: boolean
  /** How many bytes of the stream are assumed to have left the network by `drainedAtMs`. */
  leftBytes: number
  leftAtMs: number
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
  readonly #absences = new Map<number, Absence>()

  get isEmpty(): boolean {
    return this.#absences.size === 0
  }

  /** Records that a receiver has answered a request. Returns whether it was silent until now. */
  answered(receiver: number, seenBytes: number): boolean {
    const absence = this.#absences.get(receiver)
    if (absence === undefined) return false
    const wasSilent = absence.isSilent
    if (!wasSilent) absence.leftBytes += CATCH_UP * (seenBytes - absence.seenBytes)
    absence.isSilent = false
    absence.seenBytes = seenBytes
    return wasSilent
  }

  /**
   * How many of the stream's `packedBytes` are no longer in flight to a receiver.
   * @param unansweredSinceMs  since when a report from it has been outstanding
   */
  leftBytesOf(
    receiver: number,
    seenBytes: number,
    packedBytes: number,
    owedSinceMs: number,
    { overdueMs, bytesPerMs, windowBytes, bufferBytes }: Patience,
    nowMs: number,
  ): number {
    let absence = this.#absences.get(receiver)
    if (absence === undefined) {
      const sinceMs = owedSinceMs + overdueMs
      if (nowMs <= sinceMs) return seenBytes
      absence = { sinceMs, isSilent: true, leftBytes: seenBytes, leftAtMs: sinceMs, seenBytes }
      this.#absences.set(receiver, absence)
    }
    if (absence.isSilent) {
      const isBrief = nowMs - absence.sinceMs < BRIEF_MS
      const bytesMax = isBrief ? seenBytes + bufferBytes - windowBytes : packedBytes
      absence.leftBytes = Math.min(absence.leftBytes + bytesPerMs * (nowMs - absence.leftAtMs), bytesMax)
      absence.leftAtMs = nowMs
    }
    const leftBytes = Math.max(seenBytes, Math.min(absence.leftBytes, packedBytes))
    absence.leftBytes = leftBytes
    // The packets after the last request stay unreported, so a receiver that is close behind has caught up too.
    if (!absence.isSilent && seenBytes >= Math.min(leftBytes, packedBytes - windowBytes / 2))
      this.#absences.delete(receiver)
    return leftBytes
  }
}
