import type { MemoryPort, MemoryReading } from '../../base/ports.js'
import type { StateSize } from '../machines/state-size.js'

/** The limit that stands in if a port knows only its share. Any state is negligible beside it. */
const UNKNOWN_BYTES = 2 ** 80
/** The growth of the states, as a share of a limit, for which an estimate of the rest has to last. */
const GROWTH = 0.02

/** One limit of the process, and how much of it is taken. */
export interface MemoryPool {
  readonly bytesMax: number
  /** What the process holds besides this member's counted states and their cache. */
  readonly restBytes: number
  /** The part of the rest that has lasted while the states grew, and the part that a later collection has found too. */
  readonly lastingBytes: number
  readonly confirmedBytes: number
  /** What those states count against the limit, and what they really take of it. */
  readonly countedBytes: number
  readonly takenBytes: number
}

/**
 * The memory of the rest of the process. A reading includes garbage, so it gives an upper bound. One after a major
 * collection also gives a lower bound, although it may include whatever the states have dropped since the one before.
 */
class RestEstimate {
  #bytes = Number.POSITIVE_INFINITY
  #ownPeakBytes = 0

  /** @param unsureBytes  how much more than `ownBytes` this member may hold */
  update(usedBytes: number, ownBytes: number, unsureBytes: number, isMajor: boolean): number {
    this.#ownPeakBytes = Math.max(this.#ownPeakBytes, ownBytes + unsureBytes)
    if (isMajor) {
      this.#bytes = Math.max(this.#bytes, usedBytes - this.#ownPeakBytes)
      this.#ownPeakBytes = ownBytes + unsureBytes
    }
    this.#bytes = Math.max(0, Math.min(this.#bytes, usedBytes - ownBytes))
    return this.#bytes
  }
}

/**
 * Tells the application's data from its garbage. A collection is reported after its turn, so even that reading includes
 * whatever a request has allocated, and the next request can mislead the next reading. But states that grow bring on
 * further collections. So only the lowest estimate during their last growth counts against them.
 */
class LastingRest {
  /** The lowest estimates during the last whole step of growth, and since then. */
  #earlierBytes = Number.POSITIVE_INFINITY
  #recentBytes = Number.POSITIVE_INFINITY
  #stepFromBytes = 0
  #confirmedBytes = 0

  update(pool: Omit<MemoryPool, 'lastingBytes' | 'confirmedBytes'>, isMajor: boolean): MemoryPool {
    const { bytesMax, restBytes, countedBytes } = pool
    this.#recentBytes = Math.min(this.#recentBytes, restBytes)
    this.#stepFromBytes = Math.min(this.#stepFromBytes, countedBytes)
    if (countedBytes - this.#stepFromBytes >= GROWTH * bytesMax) {
      this.#earlierBytes = this.#recentBytes
      this.#recentBytes = restBytes
      this.#stepFromBytes = countedBytes
    }
    const lastingBytes = Math.min(this.#earlierBytes, this.#recentBytes)
    this.#confirmedBytes = isMajor ? lastingBytes : Math.min(this.#confirmedBytes, lastingBytes)
    return { lastingBytes, confirmedBytes: this.#confirmedBytes, ...pool }
  }
}

/** Relates the counted size of a member's states to the memory of its process. */
export class MemoryGauge {
  readonly #port: MemoryPort
  readonly #heapRest = new RestEstimate()
  readonly #bufferRest = new RestEstimate()
  readonly #lastingRests = [new LastingRest(), new LastingRest()]

  constructor(port: MemoryPort) {
    this.#port = port
  }

  /** False if the port knows only a share, which then has to stand for the states too. */
  get knowsBytes(): boolean {
    return this.#port.read !== undefined
  }

  /**
   * Returns the pools of the heap and of the host.
   * @param unsureBytes  how much more than `size` this member may hold
   * @param isMajor  a major collection has just ended
   */
  measure(size: StateSize, unsureBytes: number, isMajor: boolean): MemoryPool[] {
    const { heapBytes, heapBytesMax, bufferBytes, hostBytesMax } = this.#port.read?.() ?? this.#scaledShare()
    const restBytes = this.#heapRest.update(heapBytes, size.heapBytes, unsureBytes, isMajor)
    const otherBuffers = this.#bufferRest.update(bufferBytes, size.bytes - size.heapBytes, unsureBytes, isMajor)
    const pools = [
      { bytesMax: heapBytesMax, restBytes, countedBytes: size.bytes - size.binaryBytes, takenBytes: size.heapBytes },
      { bytesMax: hostBytesMax, restBytes: restBytes + otherBuffers, countedBytes: size.bytes, takenBytes: size.bytes },
    ]
    // A share does not show whether the states grow.
    if (!this.knowsBytes) return pools.map(pool => ({ lastingBytes: restBytes, confirmedBytes: restBytes, ...pool }))
    return pools.map((pool, i) => this.#lastingRests[i].update(pool, isMajor))
  }

  #scaledShare(): MemoryReading {
    const heapBytes = this.#port.usedShare() * UNKNOWN_BYTES
    return { heapBytes, heapBytesMax: UNKNOWN_BYTES, bufferBytes: 0, hostBytesMax: UNKNOWN_BYTES }
  }
}
