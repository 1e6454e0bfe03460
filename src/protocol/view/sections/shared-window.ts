import { distance, later, plus } from '../../../wire/seqno.js'
import type { FlowControl, WindowShape } from '../../multicast/flow-control.js'
import type { SendWindow } from '../../multicast/send-window.js'

/** The minimum initial window. It is small, because many senders may start at once, unaware of each other. */
const INITIAL_PACKETS = 8
/** A quarter of the window must have room for a packet. */
const PACKETS_MIN = 4

interface Stream {
  readonly flow: FlowControl
  readonly window: SendWindow
}

/**
 * Divides the receive buffers among the members that are sending, rather than among all members.
 *
 * Receivers do not know a sender's window, so the sender requests a report after each quarter of it. The same requests
 * show who is active. A window begins at what all members may use at once, and grows by the
 * bytes that are read, up to its share.
 */
export class SharedWindow {
  readonly #flow: FlowControl
  readonly #packets: SendWindow
  readonly #shape: WindowShape
  readonly #packetBytes: number
  readonly #self: number
  readonly #initialBytes: number
  /** Ranks of the members that have requested reports in this period, and in the one before. */
  #active = new Set<number>()
  #wereActive = new Set<number>()
  /** The last packet with a request, or the last one that all members have read. */
  #requested: number
  #consumedBytes = 0

  constructor({ flow, window: packets }: Stream, shape: WindowShape, packetBytes: number, self: number) {
    this.#flow = flow
    this.#packets = packets
    this.#shape = shape
    this.#packetBytes = packetBytes
    this.#self = self
    this.#requested = packets.last
    this.#initialBytes = Math.max(INITIAL_PACKETS * packetBytes, shape.idleBytes)
    this.#resize(this.#initialBytes)
  }

  /** Returns whether the packet after the last closed one must request a report. If so, counts that request. */
  pollReportRequest(): boolean {
    const packets = this.#packets
    const bytes = packets.packedBytes - packets.bytesUpTo(this.#requested) + this.#packetBytes
    const isDue = bytes >= this.#flow.windowBytes / 4 || distance(packets.last, this.#requested) >= packets.capacity / 4
    if (isDue) this.#requested = plus(packets.last, 1)
    return isDue
  }

  /** A packet of member `rank` requests a report. */
  onReportRequest(rank: number): void {
    if (this.#active.has(rank)) return
    this.#active.add(rank)
    this.#resize(this.#flow.windowBytes)
  }

  /** Every member has read this stream up to packet `seq`. */
  onConsumed(seq: number): void {
    const bytes = this.#packets.bytesUpTo(seq)
    this.#requested = later(this.#requested, seq)
    if (this.#isActive()) this.#resize(this.#flow.windowBytes + bytes - this.#consumedBytes)
    this.#consumedBytes = bytes
  }

  /** Ends a heartbeat period. After two idle ones, the window returns to its initial size. */
  endPeriod(): void {
    if (!this.#isActive()) this.#resize(this.#initialBytes)
    this.#wereActive = this.#active
    this.#active = new Set()
  }

  #isActive(): boolean {
    return this.#active.has(this.#self) || this.#wereActive.has(this.#self)
  }

  #resize(bytes: number): void {
    const { windowBytes, totalBytes } = this.#shape
    const share = totalBytes / Math.max(1, this.#active.size, this.#wereActive.size)
    this.#flow.windowBytes = Math.floor(Math.max(PACKETS_MIN * this.#packetBytes, Math.min(bytes, share, windowBytes)))
  }
}
