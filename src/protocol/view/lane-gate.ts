// Schedule C16 is described in docs/internals/schedules.md.

import { distance } from '../../wire/seqno.js'
import type { FlowControl } from '../multicast/flow-control.js'
import { APPLICATION, type Lane, PROTOCOL, SERVICE } from '../multicast/lane.js'
import type { SendWindow } from '../multicast/send-window.js'
import type { LowWater } from '../multicast/stability.js'
import type { ReadMarks } from './read-marks.js'

/**
 * One in this many slots of the ring is reserved. Protocols may use half of the reserve. Order runs may use all of it,
 * because flow control must never block them (C16).
 */
const RESERVED_SHARE = 8
/** How many full packets protocols may send beyond the window. */
const RESERVE_PACKETS = 32

const LANES: readonly Lane[] = [APPLICATION, SERVICE, PROTOCOL]
const NO_LANE = LANES.length

interface Stream {
  readonly window: SendWindow
  readonly flow: FlowControl
  readonly consumed: LowWater
  readonly read: ReadMarks
}

/**
 * Decides which lanes of a stream have room in the window and the ring, and when to wake blocked writers. Sets of lanes
 * are bit masks.
 */
export class LaneGate {
  readonly #stream: Stream
  readonly #packetBytes: number
  /** The lanes that had no room for their last packet. */
  #closed = 0
  /** The lanes of services and protocols in which a message was refused. */
  #awaited = 0
  /** The first lane that had room when the last packet was opened. */
  #packetLane: number = APPLICATION

  constructor(stream: Stream, packetBytes: number) {
    this.#stream = stream
    this.#packetBytes = packetBytes
  }

  /** The lanes in which a message was refused. */
  get awaited(): number {
    return this.#stream.flow.isAwaited ? this.#awaited | (1 << APPLICATION) : this.#awaited
  }

  /** Some lane in which a message was refused has no room. */
  get isHolding(): boolean {
    return (this.awaited & this.#closed) !== 0 && LANES.some(lane => this.#isAwaited(lane) && !this.isOpen(lane))
  }

  /** Some lane in which a message was refused has room again. */
  get hasReopened(): boolean {
    return this.#firstReopened() !== undefined
  }

  /** Ranks of the receivers for which a closed lane waits. */
  get lastRanks(): number[] {
    const { consumed, read } = this.#stream
    return this.#hasRoomForTrains(SERVICE) ? read.lowest : consumed.lowest
  }

  /** Returns whether a message of that lane may open a packet, and opens or closes the lane accordingly. */
  admitToNewPacket(lane: Lane): boolean {
    this.#packetLane = this.#firstWithRoom()
    if (lane >= this.#packetLane) this.#closed &= ~(1 << lane)
    return this.admitToOpenPacket(lane)
  }

  /** Returns whether a message of that lane may join the open packet. If not, closes the lane. */
  admitToOpenPacket(lane: Lane): boolean {
    if (lane >= this.#packetLane) return true
    this.#closed |= 1 << lane
    return false
  }

  /** Records that a message of that lane was refused. */
  await(lane: Lane): void {
    if (lane === APPLICATION) this.#stream.flow.onRefused()
    else this.#awaited |= 1 << lane
  }

  /** Ends the wait of the first lane that has room again, and of those after it. Returns that lane. */
  wake(): Lane {
    const lane = this.#firstReopened()!
    this.#awaited &= (1 << lane) - 1
    if (lane === APPLICATION) this.#stream.flow.onDrained()
    return lane
  }

  /** Whether the lane has never closed, or has enough room to reopen. */
  isOpen(lane: Lane): boolean {
    if ((this.#closed & (1 << lane)) === 0) return true
    return lane === PROTOCOL ? this.#firstWithRoom() !== NO_LANE : this.#hasRoomForTrains(lane)
  }

  #firstReopened(): Lane | undefined {
    for (let lane = APPLICATION as Lane; lane < NO_LANE; lane++)
      if (this.#isAwaited(lane) && this.isOpen(lane)) return lane
    return undefined
  }

  #isAwaited(lane: Lane): boolean {
    return (this.awaited & (1 << lane)) !== 0
  }

  /** See `FlowControl.isOpen`. */
  #hasRoomForTrains(lane: Lane): boolean {
    const { window, consumed, flow } = this.#stream
    if (distance(window.last, consumed.min) > (window.capacity * 3) / 4 || !flow.isOpen(window.packedBytes))
      return false
    return lane !== APPLICATION || this.#applicationRoom() >= flow.windowBytes / 4
  }

  #applicationRoom(): number {
    const { window, flow, read } = this.#stream
    return flow.windowBytes - read.behind(window.packedBytes)
  }

  #firstWithRoom(): number {
    const { window, consumed, flow } = this.#stream
    const packetBytes = this.#packetBytes
    const room = flow.room(window.packedBytes)
    const free = window.capacity - distance(window.last, consumed.min)
    const reserved = window.capacity / RESERVED_SHARE
    if (room >= packetBytes && free > reserved) return this.#applicationRoom() >= packetBytes ? APPLICATION : SERVICE
    return room + RESERVE_PACKETS * packetBytes >= packetBytes && free > reserved / 2 ? PROTOCOL : NO_LANE
  }
}
