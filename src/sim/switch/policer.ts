/** A token bucket that drops the frames which exceed a rate, and delays none. It begins full. */
export class Policer {
  #tokens = Infinity
  #filledAtMs = 0

  /** Whether the frame conforms. A full bucket admits any frame, and a larger one leaves it in debt. */
  admit(bytes: number, nowMs: number, bytesPerMs: number, burstBytes: number): boolean {
    this.#tokens = Math.min(burstBytes, this.#tokens + (nowMs - this.#filledAtMs) * bytesPerMs)
    this.#filledAtMs = nowMs
    if (this.#tokens < Math.min(bytes, burstBytes)) return false
    this.#tokens -= bytes
    return true
  }
}
