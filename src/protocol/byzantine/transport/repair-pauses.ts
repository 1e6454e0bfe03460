// Bulk repairs keep a queue at the sender's interface, and each step of a height waits in it. A share of the bytes does
// not help, because small messages need few. So the repairs get a share of the time instead. A quorum must be free of
// queues at once, and the heights are the only clock that the members share.

/** A rest begins at each multiple of this height, and ends after REST_HEIGHTS. */
const CYCLE_HEIGHTS = 32
const REST_HEIGHTS = 28
/** Ten times as long as the queue takes to drain. */
const REST_MS_MAX = 42

/** The times in which a member sends no bulk repairs. They take at most half of the time. */
export class RepairPauses {
  endMs = Number.NEGATIVE_INFINITY

  /** That height has been decided. */
  onDecided(height: number, nowMs: number): void {
    const phase = height % CYCLE_HEIGHTS
    if (phase === REST_HEIGHTS) this.endMs = Math.min(this.endMs, nowMs)
    else if (phase === 0 && nowMs > this.endMs) this.endMs = nowMs + Math.min(nowMs - this.endMs, REST_MS_MAX)
  }
}
