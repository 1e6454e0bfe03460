/** A stream counts as active for this long after it has requested a report. */
const ACTIVE_MS = 300
/** A member that reads this many packets in one turn, more than one train, has a backlog in its socket. */
const BEHIND_PACKETS = 64

/**
 * The streams that carry bulk data from or to this member. They pass the same interface, switch port, receive buffer
 * and event loop, so each congestion window aims at its share of these. Streams are numbered as in `streamOfRank`, or
 * by their tag.
 */
export class BulkStreams {
  /** Bytes that have arrived, here or at this member's receivers. */
  arrivedBytes = 0
  /** Whether the last turn that read packets found a backlog in the socket. A saturated link causes no such backlog. */
  isBehind = false
  #turnPackets = 0
  readonly #activeAtMs = new Map<number, number>()
  #sweptAtMs = Number.NEGATIVE_INFINITY

  /** Counts packets that have arrived from another member. */
  onReceived(packets: number, bytes: number): void {
    this.#turnPackets += packets
    this.arrivedBytes += bytes
  }

  /** Called when all packets of a turn have been read. */
  endTurn(): void {
    if (this.#turnPackets > 0) this.isBehind = this.#turnPackets >= BEHIND_PACKETS
    this.#turnPackets = 0
  }

  /** Marks a stream as active, because one of its packets requests a report. */
  markActive(stream: number, nowMs: number): void {
    this.#activeAtMs.set(stream, nowMs)
  }

  /** The number of active streams, which is at least 1. */
  count(nowMs: number): number {
    if (nowMs - this.#sweptAtMs >= ACTIVE_MS / 4) {
      this.#sweptAtMs = nowMs
      for (const [stream, atMs] of this.#activeAtMs) if (nowMs - atMs > ACTIVE_MS) this.#activeAtMs.delete(stream)
    }
    return Math.max(1, this.#activeAtMs.size)
  }
}

/** The id of a member's multicast stream. It is negative, so it cannot collide with the tag of a direct stream. */
export const streamOfRank = (rank: number): number => -1 - rank
