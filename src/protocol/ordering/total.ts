// Schedules such as C8 are described in docs/internals/schedules.md.

import { distance, later } from '../../wire/seqno.js'
import type { OrderClass, OrderingEffects } from './order-class.js'
import { PacketQueue } from './packet-queue.js'

export interface TotalEffects extends OrderingEffects {
  /** Whether all packets of `rank` up to `seq` have arrived, and those of total order among them have been added. */
  hasCome(rank: number, seq: number): boolean
  /** Whether `rank` can have sent packet `seq`, as far as this member knows. */
  mayBe(rank: number, seq: number): boolean
}

interface Run {
  readonly rank: number
  readonly last: number
  /** Number of the sequencer's packet that contains this run. */
  readonly placedBy: number
}

/**
 * Total order. Rank 0, the sequencer, sends in its own stream in which order packets are delivered. The data itself is
 * sent by its senders (a fixed sequencer, variant BB of Kaashoek and Tanenbaum, 1991). A run places all of one member's
 * packets of total order up to a number.
 *
 * The runs are in packets like any other. When a view closes, all members that continue therefore have the same runs,
 * and the decision need not contain an order (C9).
 */
export class TotalOrder implements OrderClass {
  waiting = 0
  /** Number of packets that the close of the view had to order, because no run named them. */
  orderedAtClose = 0
  /** So many packets at the beginning of this order are known to be committed, each with its place. */
  committed = 0
  /** The sequencer's packet that has placed the packet which is being delivered. */
  placedBy = 0
  #delivered = 0
  readonly #effects: TotalEffects
  /** The packets that wait, by rank. */
  readonly queues: (PacketQueue | undefined)[]
  #runs: Run[] = []
  #head = 0
  /** By rank: number of the packet delivered last. */
  readonly #last: Int32Array
  /** By rank: number up to which runs have placed its packets. */
  readonly #placed: Int32Array

  /** @param before  the number before the first of every stream */
  constructor(members: number, before: number, effects: TotalEffects) {
    this.#effects = effects
    this.queues = new Array(members).fill(undefined)
    this.#last = new Int32Array(members).fill(before)
    this.#placed = new Int32Array(members).fill(before)
  }

  add(rank: number, seq: number, isSafe: boolean): void {
    this.queues[rank] ??= new PacketQueue()
    this.queues[rank].push(seq, isSafe)
    this.waiting++
  }

  /**
   * Packet `placedBy` of the sequencer places the packets of `rank` up to `last` next. Returns false if the run is
   * invalid. A valid run places at least one packet that can exist, so the number of runs kept is bounded by the number
   * of packets.
   */
  place(rank: number, last: number, placedBy: number): boolean {
    if (rank >= this.queues.length || distance(last, this.#placed[rank]) <= 0) return false
    if (!this.#effects.mayBe(rank, last)) return false
    this.#placed[rank] = last
    this.#runs.push({ rank, last, placedBy })
    return true
  }

  /** Whether a run has placed packet `seq` of `rank`. */
  isPlaced(rank: number, seq: number): boolean {
    return distance(this.#placed[rank], seq) >= 0
  }

  /** Every packet of `rank` up to `seq` was placed and delivered. */
  onPassed(rank: number, seq: number): void {
    this.#placed[rank] = later(this.#placed[rank], seq)
    this.#last[rank] = later(this.#last[rank], seq)
  }

  drain(): void {
    for (; this.#head < this.#runs.length; this.#head++) {
      const { rank, last, placedBy } = this.#runs[this.#head]
      if (!this.#deliver(rank, last, placedBy)) break
      // Packets that have not arrived may still belong to the run.
      if (!this.#effects.hasCome(rank, last)) break
    }
    if (this.#head > this.#runs.length / 2) {
      this.#runs = this.#runs.slice(this.#head)
      this.#head = 0
    }
  }

  /**
   * The view has closed, and all packets that count in it have arrived. First come the packets that runs have placed,
   * without those beyond the cut, so that the indices have no gap. The other packets follow, by rank.
   */
  close(): void {
    const { committed } = this
    for (const { rank, last, placedBy } of this.#runs.slice(this.#head)) this.#deliver(rank, last, placedBy)
    this.orderedAtClose = this.waiting
    for (const rank of this.queues.keys()) this.#deliver(rank, null, 0)
    // These packets are safe only at the members that know the cut.
    this.committed = committed
  }

  /**
   * Delivers the packets of `rank` up to `last`, or all of them (null). Returns false if one of them waits to be safe.
   */
  #deliver(rank: number, last: number | null, placedBy: number): boolean {
    const queue = this.queues[rank]
    while (queue !== undefined && queue.length > 0) {
      const { first, isFirstSafe } = queue
      if (last !== null && distance(first, last) > 0) break
      if (isFirstSafe && this.#delivered >= this.committed) {
        if (!this.#isSafe(rank, first, placedBy)) return false
        this.committed = this.#delivered + 1
      }
      queue.shift()
      this.waiting--
      this.#delivered++
      this.placedBy = placedBy
      this.#last[rank] = first
      this.#effects.deliver(rank, first, isFirstSafe)
    }
    return true
  }

  /**
   * A safe packet also needs a place that cannot change (C8). The run that places it, the runs before that, and the
   * data of every earlier index must be committed too.
   */
  #isSafe(rank: number, seq: number, placedBy: number): boolean {
    const effects = this.#effects
    if (!effects.isCommitted(rank, seq) || !effects.isCommitted(0, placedBy)) return false
    for (let other = 0; other < this.#last.length; other++) {
      if (!effects.isCommitted(other, this.#last[other])) return false
    }
    return true
  }
}
