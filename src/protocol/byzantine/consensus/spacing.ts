import type { Claim } from '../messages.js'
import { BLOCK_BYTES_MIN, batchBytesMin } from './block-sizer.js'

const SPACING_MS_MAX = 30

export interface BulkTraffic {
  /** What this member has sent or received in bulk so far. */
  readonly carriedBytes: number
  /** A block is under way, and a link limits it. */
  readonly isLinkFull: boolean
}

/**
 * Decides when a primary proposes the next batch. On a slow link, the votes on a batch for each small message would
 * take a fifth of the room that a block under way needs. So batches then keep a distance in bytes, which a fast link
 * covers at once.
 */
export class Spacing {
  deadlineMs = Number.POSITIVE_INFINITY
  readonly #bytes: number
  readonly #msMax: number
  #lastAtBytes = 0
  #lastAtMs = Number.NEGATIVE_INFINITY

  /** @param msMax  a delay that brings no member near its round timeout */
  constructor(members: number, msMax: number) {
    this.#bytes = batchBytesMin(members)
    this.#msMax = Math.min(msMax, SPACING_MS_MAX)
  }

  stop(): void {
    this.deadlineMs = Number.POSITIVE_INFINITY
  }

  /**
   * Returns whether a batch of these claims may be proposed now, and if so, counts it. The sender of a large block is
   * idle until its decision.
   */
  admit(claims: readonly Claim[], { carriedBytes, isLinkFull }: BulkTraffic, nowMs: number): boolean {
    const dueMs = this.#lastAtMs + this.#msMax
    const isSmall = claims.every(({ length }) => length < BLOCK_BYTES_MIN / 2)
    if (isSmall && isLinkFull && carriedBytes - this.#lastAtBytes < this.#bytes && nowMs < dueMs) {
      this.deadlineMs = dueMs
      return false
    }
    this.#lastAtBytes = carriedBytes
    this.#lastAtMs = nowMs
    return true
  }
}
