/** The spacing for each member of the view, and its limit. */
const MS_PER_MEMBER = 0.2
const SPACING_MS_MAX = 4
/** The most runs that leave at once before the next attempt to wait. */
const SKIPS_MAX = 1_023

/**
 * Spaces out the order runs of safe packets, because every member answers each run. A run after a pause leaves at once.
 *
 * Senders that await their messages send nothing more meanwhile, so the wait would only slow them down. Each such
 * futile wait doubles the number of runs that skip it.
 */
export class RunSpacing {
  readonly ms: number
  #sentAtMs = Number.NEGATIVE_INFINITY
  /** The middle of the current wait, if there is one, and whether a packet has arrived after that. */
  #middleMs: number | undefined
  #hasPaid = false
  #skips = 0
  #skipsLeft = 0

  constructor(members: number) {
    this.ms = Math.min(SPACING_MS_MAX, MS_PER_MEMBER * members)
  }

  /** A safe packet has arrived. Returns when its run is due. */
  onPacket(nowMs: number): number {
    const dueAtMs = this.#sentAtMs + this.ms
    if (this.#middleMs !== undefined) this.#hasPaid = nowMs >= this.#middleMs
    else if (this.#skipsLeft > 0 || dueAtMs <= nowMs) return nowMs
    else this.#middleMs = (nowMs + dueAtMs) / 2
    return dueAtMs
  }

  onSent(nowMs: number): void {
    this.#sentAtMs = nowMs
    if (this.#middleMs === undefined) this.#skipsLeft = Math.max(0, this.#skipsLeft - 1)
    else this.#skipsLeft = this.#skips = this.#hasPaid ? 0 : Math.min(SKIPS_MAX, 2 * this.#skips + 1)
    this.#middleMs = undefined
    this.#hasPaid = false
  }
}
