const BYTES_MIN = 65_536
/** Larger memory serves one huge message, and is not worth keeping. */
const KEPT_BYTES_MAX = 4 << 20
const KEPT_MAX = 2

/**
 * Large buffers that are used again. V8 frees such memory only in a major collection, so a new buffer for each MiB of a
 * long read would cost more than the read.
 */
export class ReusedMemory {
  readonly #free: Buffer[] = []

  /** Returns at least that many bytes, with any content. */
  take(bytes: number): Buffer {
    const buffer = this.#free.pop()
    if (buffer !== undefined && buffer.length >= bytes) return buffer
    return Buffer.allocUnsafeSlow(Math.max(BYTES_MIN, 2 ** Math.ceil(Math.log2(bytes))))
  }

  give(buffer: Buffer): void {
    if (buffer.length <= KEPT_BYTES_MAX && this.#free.length < KEPT_MAX) this.#free.push(buffer)
  }
}
