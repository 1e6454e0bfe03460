/** In a view of several members, turns are never further apart unless this process has paused. */
const PAUSE_MS = 300

/** Detects when this process stalled, from the distance of its turns. */
export class Pauses {
  /** The last pause, and when it ended. */
  last = { ms: 0, atMs: Number.NEGATIVE_INFINITY }
  #turnAtMs: number

  constructor(nowMs: number) {
    this.#turnAtMs = nowMs
  }

  /** A turn begins. Returns the length of the pause before it, or 0. */
  turn(nowMs: number): number {
    const ms = nowMs - this.#turnAtMs
    this.#turnAtMs = nowMs
    if (ms < PAUSE_MS) return 0
    this.last = { ms, atMs: nowMs }
    return ms
  }
}
