/** A token bucket. It may be overdrawn, so that a packet of any size can leave while some credit is left. */
export class Pacer {
  #bytesPerMs = 0
  #burstBytes: number
  #creditBytes: number
  #atMs = Number.NEGATIVE_INFINITY

  constructor(burstBytes: number) {
    this.#burstBytes = this.#creditBytes = burstBytes
  }

  get creditBytes(): number {
    return this.#creditBytes
  }

  get hasCredit(): boolean {
    return this.#creditBytes > 0
  }

  /** When the bucket has credit again. */
  get readyAtMs(): number {
    return this.#atMs + (1 - this.#creditBytes) / this.#bytesPerMs
  }

  spend(bytes: number): void {
    this.#creditBytes -= bytes
  }

  /**
   * Adds the credit since the last call.
   * @param bytesPerMs  above 0
   * @param owedBytes  how much of it may exceed a burst. The excess lasts until it is spent
   */
  refill(bytesPerMs: number, burstBytes: number, nowMs: number, owedBytes = 0): void {
    // Added capacity comes filled, so that a window that has grown can be used at once.
    const grownBytes = Math.max(0, burstBytes - this.#burstBytes)
    const bytesMax = burstBytes + Math.max(owedBytes, this.#creditBytes - this.#burstBytes)
    this.#creditBytes = Math.min(bytesMax, this.#creditBytes + grownBytes + (nowMs - this.#atMs) * bytesPerMs)
    this.#bytesPerMs = bytesPerMs
    this.#burstBytes = burstBytes
    this.#atMs = nowMs
  }
}
