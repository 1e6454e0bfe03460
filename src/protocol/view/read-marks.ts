import { distance } from '../../wire/seqno.js'
import { LowWater } from '../multicast/stability.js'

/** More than any window, and small enough for serial arithmetic. */
export const UNREAD_BYTES_MAX = 2 ** 29

/**
 * How far the application of each receiver has read a stream, in bytes: those that it has consumed, less those that it
 * has parked. Parking moves bytes from one number to the other, so a mark only rises.
 */
export class ReadMarks {
  readonly #marks: LowWater
  /** By rank: the parked bytes in the last report. */
  readonly #parked: Int32Array

  /** @param unreadBytes  what counts as unread at each receiver until it reports */
  constructor(receivers: number, unreadBytes: number) {
    this.#marks = new LowWater(receivers, -Math.min(unreadBytes, UNREAD_BYTES_MAX))
    this.#parked = new Int32Array(receivers)
  }

  /** Ranks of the receivers that have read the least. */
  get lowest(): number[] {
    return this.#marks.lowest
  }

  /** By how many bytes those receivers are behind the first `bytes` of the stream. */
  behind(bytes: number): number {
    return distance(bytes | 0, this.#marks.min)
  }

  /** The same for one receiver. */
  behindOf(rank: number, bytes: number): number {
    return distance(bytes | 0, this.#marks.of(rank))
  }

  /** Ranks of the receivers that have not read the first `bytes` of the stream. */
  ranksBehind(bytes: number): number[] {
    return [...this.#parked.keys()].filter(rank => this.behindOf(rank, bytes) > 0)
  }

  get hasAnyParked(): boolean {
    return this.#parked.some(bytes => bytes > 0)
  }

  hasParked(rank: number): boolean {
    return this.#parked[rank] > 0
  }

  onReport(rank: number, consumedBytes: number, parkedBytes: number): void {
    this.#parked[rank] = Math.min(parkedBytes, UNREAD_BYTES_MAX)
    this.#marks.raise(rank, (consumedBytes - this.#parked[rank]) | 0)
  }
}
