import type { SendStream } from './send-stream.js'

/** Finds members that keep this member's window closed because their applications do not read. */
export class SlowWatch {
  readonly #out: SendStream
  readonly #self: number
  readonly #slowMs: number
  /** Since when nothing has been consumed, and up to which packet. */
  #sinceMs = 0
  #consumed = Number.NaN

  /** @param slowMs  how long a member may keep the window closed; 0: forever */
  constructor(out: SendStream, self: number, slowMs: number) {
    this.#out = out
    this.#self = self
    this.#slowMs = slowMs
  }

  /** Ranks of the members that have kept the window closed for too long. */
  members(nowMs: number): readonly number[] {
    if (this.#slowMs === 0) return []
    const { consumed, received, isHeld, isWedged, isPaused } = this.#out
    if (!isHeld || isWedged || isPaused || consumed.min !== this.#consumed) {
      this.#sinceMs = nowMs
      this.#consumed = consumed.min
    }
    if (nowMs - this.#sinceMs < this.#slowMs) return []
    // Only a member that reports messages as received and not as read is slow. From any other one no report may have arrived.
    return consumed.lowest.filter(rank => rank !== this.#self && received.of(rank) !== consumed.of(rank))
  }
}
