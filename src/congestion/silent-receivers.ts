/** While a receiver catches up, the sender adds one byte for every two that it reports (compare RFC 6937). */
const CATCH_UP = 0.5
/**
 * A shorter silence is common on a busy host. Running further ahead than a receive buffer holds would turn each one
 * into a loss.
 */
const BRIEF_MS = 100

/** How a sender treats a receiver that does not answer. */
export interface Patience {
  /** After how long an answer is overdue. */
  readonly overdueMs: number
  /** The rate at which packets then count as leaving the network. */
  readonly bytesPerMs: number
  /** How many bytes may be in flight, and how many the receiver's buffer holds. */
  readonly windowBytes: number
  readonly bufferBytes: number
}

interface Absence {
  readonly sinceMs: number
  isSilent: boolean
  /** So many bytes of the stream count as having left the network, as of `leftAtMs`. */
  leftBytes: number
  leftAtMs: number
  seenBytes: number
}

/**
 * The receivers that the congestion window does not wait for. A receiver whose answer is overdue has probably paused,
 * dozes or is dead, and its packets still leave the network at the rate from before. But its port may be congested
 * instead. So once it answers again, it has to work off what was sent meanwhile, and is not excused again until it has.
 *
 *   answering ── overdue ──▶ silent ── answers ──▶ catching up ── has caught up ──▶ answering
 */
export class SilentReceivers {
  readonly #absences = new Map<number, Absence>()

  get isEmpty(): boolean {
    return this.#absences.size === 0
  }

  /** That receiver has answered a request. Returns whether it was silent until now. */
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
   * How many of the stream's `packedBytes` count as having left the network on their way to that receiver.
   * @param owedSinceMs  since when it owes an answer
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
