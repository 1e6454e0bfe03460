import type { SendStream } from './send-stream.js'

/** Finds members that keep this member's window closed because their applications do not read. */
export class SlowWatch {
  readonly #out: SendStream
  readonly #hasReported: (rank: number) => boolean
  readonly #slowMs: number
  /** Since when nothing has been consumed, and up to which packet. */
  #sinceMs = 0
  #consumed = Number.NaN

  /**
   * @param hasReported  whether the numbers of another member in `out` come from itself
   * @param slowMs  how long a member may keep the window closed; 0: forever
   */
  constructor(out: SendStream, hasReported: (rank: number) => boolean, slowMs: number) {
    this.#out = out
    this.#hasReported = hasReported
    this.#slowMs = slowMs
  }

  /** Ranks of the members that have kept the window closed for too long. */
  members(nowMs: number): readonly number[] {
    if (this.#slowMs === 0) return []
    const { consumed, slowReaders, isFlowHeld, isWedged, isPaused } = this.#out
    if (!isFlowHeld || isWedged || isPaused || consumed.min !== this.#consumed) {
      this.#sinceMs = nowMs
      this.#consumed = consumed.min
    }
    if (nowMs - this.#sinceMs < this.#slowMs) return []
    // Only a member that reports messages as received and not as read is slow. From any other one no report may have arrived.
    return slowReaders.filter(rank => this.#hasReported(rank))
  }
}
