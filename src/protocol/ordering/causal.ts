// Schedule C8 is described in docs/internals/schedules.md.

import { invariant } from '../../base/errors.js'
import { later } from '../../wire/seqno.js'
import type { OrderClass, OrderingEffects } from './order-class.js'
import { PacketQueue } from './packet-queue.js'

export interface CausalEffects extends OrderingEffects {
  /**
   * Adds the vector of packet `seq` of `rank` to `sums`: how many causal packets its sender delivered since its
   * previous one.
   */
  addVector(rank: number, seq: number, sums: Float64Array): void
  /** A packet arrived before one that it depends on. */
  onWait(): void
}

/** The causal packets of one sender, in the order of their numbers. */
class CausalQueue {
  readonly queue = new PacketQueue()
  /** By rank: how many causal packets must be delivered before the first of the queue. */
  readonly needs: Float64Array
  /** Whether `needs` includes the vector of the first packet. */
  isRead = false
  /** A rank from which a required packet has not been delivered, or -1 if none is known. */
  missingRank = -1
  /**
   * Null until the first packet of the queue, a safe one, has all packets that it needs. Then, by rank: the last packet
   * delivered before that. It depends on no later ones.
   */
  past: Int32Array | null = null

  constructor(members: number) {
    this.needs = new Float64Array(members)
  }

  onVectorRead(): void {
    this.isRead = true
  }

  shift(): void {
    this.queue.shift()
    this.isRead = false
    this.past = null
  }

  follows(delivered: Float64Array, sender: number): boolean {
    const { needs } = this
    for (let rank = 0; rank < needs.length; rank++) if (rank !== sender && needs[rank] > delivered[rank]) return false
    return this.isRead
  }
}

/**
 * Causal order with vectors that count causal packets (after Birman, Schiper, Stephenson: Lightweight causal and atomic
 * group multicast, 1991, section 5.1, with packets instead of messages and differences instead of whole vectors). A
 * packet waits until every packet that its sender had delivered is delivered here. One vector for each packet is
 * enough, because a sender that has delivered more since then opens another packet.
 */
export class CausalOrder implements OrderClass {
  waiting = 0
  /** Number of causal packets delivered, of all senders. */
  deliveredCount = 0
  readonly #effects: CausalEffects
  readonly #lanes: (CausalQueue | undefined)[]
  /** By rank: number of causal packets delivered, and the sequence number of the last one. */
  readonly #delivered: Float64Array
  readonly #last: Int32Array

  /** @param before  the number before the first of every stream */
  constructor(members: number, before: number, effects: CausalEffects) {
    this.#effects = effects
    this.#lanes = new Array(members).fill(undefined)
    this.#delivered = new Float64Array(members)
    this.#last = new Int32Array(members).fill(before)
  }

  /** By rank: number of causal packets delivered. It only grows. */
  get delivered(): Float64Array {
    return this.#delivered
  }

  /** The packets that wait, by rank. */
  get queues(): (PacketQueue | undefined)[] {
    return this.#lanes.map(lane => lane?.queue)
  }

  add(rank: number, seq: number, isSafe: boolean): void {
    this.#lanes[rank] ??= new CausalQueue(this.#lanes.length)
    const lane = this.#lanes[rank]
    lane.queue.push(seq, isSafe)
    this.waiting++
    if (lane.queue.length === 1 && !this.#pollCovered(rank, lane)) this.#effects.onWait()
  }

  /**
   * Every member has delivered all packets of `rank` up to `seq`. Without this, `#last` could fall so far behind that
   * numbers compare wrongly.
   */
  onPassed(rank: number, seq: number): void {
    this.#last[rank] = later(this.#last[rank], seq)
  }

  drain(): void {
    for (let before = -1; this.waiting > 0 && before !== this.waiting;) {
      before = this.waiting
      for (const [rank, lane] of this.#lanes.entries()) if (lane !== undefined) this.#drain(rank, lane)
    }
  }

  /**
   * Packets that wait after this call are never delivered: they depend on packets that no member of the next view has.
   */
  close(): void {
    this.drain()
  }

  #drain(rank: number, lane: CausalQueue): void {
    const { queue } = lane
    while (queue.length > 0 && this.#pollCovered(rank, lane) && this.#pollDeliverable(rank, lane)) {
      const { first, isFirstSafe } = queue
      invariant(lane.follows(this.#delivered, rank), 'a causal packet follows all that its vector names')
      lane.shift()
      this.waiting--
      this.#delivered[rank]++
      this.deliveredCount++
      this.#last[rank] = first
      this.#effects.deliver(rank, first, isFirstSafe)
    }
  }

  /** Returns whether all causes of the first packet are delivered. Reads its vector once, and notes a missing cause. */
  #pollCovered(rank: number, lane: CausalQueue): boolean {
    const { needs } = lane
    const delivered = this.#delivered
    if (!lane.isRead) {
      this.#effects.addVector(rank, lane.queue.first, needs)
      lane.onVectorRead()
    } else if (lane.missingRank < 0 || needs[lane.missingRank] <= delivered[lane.missingRank]) lane.missingRank = -1
    else return false
    for (let other = 0; other < needs.length; other++) {
      // The order of the stream already puts the sender's own earlier packets first.
      if (other === rank || needs[other] <= delivered[other]) continue
      lane.missingRank = other
      return false
    }
    lane.missingRank = -1
    return true
  }

  /**
   * Returns whether the first packet, if it is safe, can be delivered: all members must hold it and every packet that
   * it depends on (C8). The first call fixes those as the packets delivered so far. Packets that other members send
   * later do not count, because the packet could otherwise wait forever.
   */
  #pollDeliverable(rank: number, lane: CausalQueue): boolean {
    if (!lane.queue.isFirstSafe) return true
    lane.past ??= this.#last.slice()
    const effects = this.#effects
    if (!effects.isCommitted(rank, lane.queue.first)) return false
    for (let other = 0; other < lane.past.length; other++) {
      if (!effects.isCommitted(other, lane.past[other])) return false
    }
    return true
  }
}
