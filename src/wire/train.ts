import { NOT_REUSED, type Slab } from '../base/slab.js'
import {
  ARRIVAL_REQUEST,
  BODY_CHECKED,
  flagsOf,
  headerChecksumOf,
  kindOf,
  lengthOf,
  rankOf,
  seqOf,
  signedViewTagOf,
  stableOf,
} from './header.js'
import { TRAIN_PACKETS_MAX } from './limits.js'
import { plus } from './seqno.js'

/**
 * Data packets or tells of one sender that arrived side by side and follow each other in its stream. `validateHeader`
 * has accepted them. Work that is the same for all of them is done once for the train.
 */
export class Train {
  /** The slab that contains the packets. */
  slab = NOT_REUSED
  /** DATA or TELL. */
  kind = 0
  /** The tag of the view or of the direct stream, as a signed integer. */
  tag = 0
  rank = 0
  /** Number of the first packet. */
  first = 0
  count = 0
  /** Every receiver holds the stream up to this number, according to the last packet. */
  stable = 0
  /** Size of the longest packet. */
  longest = 0
  /** The flags of all packets together. */
  flags = 0
  /** Offset of each packet in the slab. */
  readonly offsets = new Int32Array(TRAIN_PACKETS_MAX)

  /** Empties the train, for packets in `slab`. */
  begin(slab: Slab): void {
    this.slab = slab
    this.count = 0
  }

  /** Adds the packet at `at`. Returns false if it does not continue this train. */
  add(at: number): boolean {
    const { count } = this
    const { bytes } = this.slab
    const kind = kindOf(bytes, at)
    const seq = seqOf(bytes, at)
    const rank = rankOf(bytes, at)
    const tag = signedViewTagOf(bytes, at)
    const length = lengthOf(bytes, at)
    if (count === 0) {
      this.kind = kind
      this.first = seq
      this.rank = rank
      this.tag = tag
      this.longest = length
      this.flags = 0
    } else {
      if (seq !== plus(this.first, count) || rank !== this.rank || tag !== this.tag) return false
      if (kind !== this.kind || count === TRAIN_PACKETS_MAX) return false
      if (length > this.longest) this.longest = length
    }
    this.stable = stableOf(bytes, at)
    this.flags |= flagsOf(bytes, at)
    this.offsets[count] = at
    this.count = count + 1
    return true
  }

  /**
   * Adds the packets from `at` up to `end` whose headers are predictable: they begin like that of the last packet,
   * which `validateHeader` has accepted, and have the next number, a sound checksum and no request. Returns where they
   * end.
   */
  extend(at: number, end: number): number {
    const { view } = this.slab
    const last = this.offsets[this.count - 1]
    const length = view.getUint16(last + 14)
    let { count } = this
    for (; end - at >= length && count < TRAIN_PACKETS_MAX; at += length) {
      if (view.getInt32(at) !== view.getInt32(last) || view.getInt32(at + 4) !== view.getInt32(last + 4)) break
      if (view.getInt32(at + 8) !== this.tag || view.getInt32(at + 12) !== view.getInt32(last + 12)) break
      const flags = view.getUint8(at + 27)
      if (view.getInt32(at + 16) !== plus(this.first, count) || flags & (ARRIVAL_REQUEST | BODY_CHECKED)) break
      if (view.getInt32(at + 28) !== headerChecksumOf(view, at)) break
      this.stable = view.getInt32(at + 20)
      this.flags |= flags
      this.offsets[count++] = at
    }
    this.count = count
    return at
  }
}
