import { distance } from '../../../wire/seqno.js'
import type { ByzantinePeer } from '../peers.js'

interface Receiver {
  readonly peer: Pick<ByzantinePeer, 'isExempt'>
  seen: number
  /** The receiver's count of missed packets at its last report, and how much that has risen in this period. */
  missed: number
  missedLately: number
}

/**
 * Merges the reports on a stream into those of one receiver: the one that fares worst once the k worst are left out.
 * Each figure then lies between those of two honest members, so k liars can neither close the window nor hold it open.
 */
export class QuorumReports {
  /** All but k receivers have seen this many packets. */
  seen = 0
  missed = 0
  /** By rank. */
  readonly #receivers: ReadonlyMap<number, Receiver>
  readonly #faultsMax: number
  // Losses are compared within periods of a round trip. Totals drift apart, and a liar could jump between two of them.
  #periodEnd = 0
  #missedBefore = 0

  constructor(peers: readonly Pick<ByzantinePeer, 'rank' | 'isExempt'>[], faultsMax: number) {
    this.#receivers = new Map(peers.map(peer => [peer.rank, { peer, seen: 0, missed: 0, missedLately: 0 }]))
    this.#faultsMax = faultsMax
  }

  /** Exempt members count as having seen everything. Without enough others, nothing would be left to follow. */
  get areAvailable(): boolean {
    let reporters = 0
    for (const { peer } of this.#receivers.values()) if (!peer.isExempt) reporters++
    return reporters > this.#faultsMax
  }

  /** Returns whether `seen` has risen. @param sent  the number of packets so far */
  add(rank: number, seen: number, missed: number, sent: number): boolean {
    const receiver = this.#receivers.get(rank)!
    if (seen < receiver.seen || seen > sent) return false
    // A repeated report may complete the quorum too, if others have turned out to be exempt since.
    if (seen > receiver.seen) {
      receiver.missedLately += Math.max(0, Math.min(distance(missed, receiver.missed), seen - receiver.seen))
      receiver.seen = seen
      receiver.missed = missed
    }
    const all = [...this.#receivers.values()]
    const quorumSeen = all.map(each => (each.peer.isExempt ? sent : each.seen)).sort((a, b) => a - b)[this.#faultsMax]
    if (quorumSeen <= this.seen) return false
    this.seen = quorumSeen
    this.missed = this.#missedBefore + all.map(each => each.missedLately).sort((a, b) => b - a)[this.#faultsMax]
    if (quorumSeen > this.#periodEnd) {
      this.#periodEnd = sent
      this.#missedBefore = this.missed
      for (const each of all) each.missedLately = 0
    }
    return true
  }
}
