import { invariant } from '../../base/errors.js'
import type { Slab } from '../../base/slab.js'
import { PacketRing } from '../../wire/packet-ring.js'
import { distance, plus } from '../../wire/seqno.js'
import type { Train } from '../../wire/train.js'

/** Results of `insert`. */
export const FRESH = 0
export const DUPLICATE = 1
/** The number is so far ahead that no sender of this view can have sent it. */
export const BEYOND = 2

/**
 * The packets that this member has received from one origin. A packet stays, delivered or not, until every member holds
 * it or the view is over, because any member may have to resend it when its sender cannot.
 */
export class ReceiveWindow extends PacketRing {
  /** Lowest number not yet received in sequence. */
  next: number

  /** @param firstSeq  number of the origin's first packet  @param capacity  packets, a power of two */
  constructor(firstSeq: number, capacity: number) {
    super(firstSeq, capacity)
    this.next = firstSeq
  }

  /** Last number up to which every packet has been received. */
  get received(): number {
    return plus(this.next, -1)
  }

  get hasGap(): boolean {
    return distance(this.last, this.next) >= 0
  }

  /**
   * Adds the packets of a train that continues the stream: none is missing before it, and none is known after it.
   * Returns how many packets the ring had room for. The caller inserts the others one by one.
   */
  append({ first, count, offsets, slab }: Train): number {
    if (first !== this.next || this.hasGap) return 0
    const appended = Math.min(count, this.capacity + 1 - distance(first, this.released))
    for (let i = 0; i < appended; i++) this.put(plus(first, i), slab, offsets[i])
    slab.hold(appended)
    this.next = plus(first, appended)
    this.last = plus(this.next, -1)
    this.#checkRange()
    return appended
  }

  /** Adds the packet at `offset` in `slab`. Returns FRESH, DUPLICATE or BEYOND. */
  insert(seq: number, slab: Slab, offset: number): number {
    if (distance(seq, this.next) < 0) return DUPLICATE
    if (this.#isBeyond(seq)) return BEYOND
    if (this.isTaken(seq)) return DUPLICATE
    this.put(seq, slab, offset)
    slab.hold()
    if (distance(seq, this.last) > 0) this.last = seq
    if (seq === this.next) {
      // The slot of `next` may still contain the oldest packet of a full ring: only numbers up to `last` can be there.
      do this.next = plus(this.next, 1)
      while (distance(this.last, this.next) >= 0 && this.isTaken(this.next))
    }
    this.#checkRange()
    return FRESH
  }

  /** The origin has sent packets up to `last`. Returns false if that is impossible. */
  extendTo(last: number): boolean {
    if (distance(last, this.next) < 0) return true
    if (this.#isBeyond(last)) return false
    if (distance(last, this.last) > 0) this.last = last
    return true
  }

  /**
   * Whether `seq`, which is not before `next`, is too far ahead for the ring. The distance is computed in two steps,
   * because the distance from `released` turns negative for a number that is 2^31 ahead.
   */
  #isBeyond(seq: number): boolean {
    return distance(seq, this.next) + distance(this.next, this.released) > this.capacity
  }

  /** Releases every packet up to `seq`. Packets behind a gap stay. */
  release(seq: number): void {
    this.releaseUpTo(seq, this.received)
    this.#checkRange()
  }

  #checkRange(): void {
    const { released, next, last } = this
    invariant(
      distance(next, released) > 0 && distance(next, last) <= 1,
      'released <= received <= the last known packet',
    )
    invariant(distance(last, released) <= this.capacity, 'the receive window spans at most its ring')
  }
}
