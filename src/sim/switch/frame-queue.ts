import { SimEvent } from '../event-heap.js'
import type { SimWorld } from '../sim-world.js'

/** Frames that have left are removed from the array in batches of this size. */
const LEFT_MAX = 1_024

/** A packet with its headers, in one queue. */
export interface QueuedFrame {
  readonly bytes: number
  /** Called when its last byte has left the queue. */
  leave(): void
}

/** The wire behind a queue. It is asked for each frame, so a new rate applies to the frames that wait already. */
export interface QueueWire {
  bytesPerMs(): number
  /** How late a frame leaves, as a share of its own time on the wire. This does not delay the next one. */
  lateness(): number
}

/** Frames that leave in order, at the rate of a wire. Only the first one is in the heap. */
export class FrameQueue extends SimEvent {
  /** The size of all frames that have not completely left. */
  bytes = 0
  readonly #world: SimWorld
  readonly #wire: QueueWire
  readonly #frames: QueuedFrame[] = []
  #left = 0
  /** When the first frame is on the wire completely. */
  #sentMs = 0

  constructor(world: SimWorld, wire: QueueWire) {
    super()
    this.#world = world
    this.#wire = wire
  }

  /** Returns false if the frame would fill the queue beyond `bytesMax`. An idle wire takes any frame. */
  offer(frame: QueuedFrame, bytesMax: number): boolean {
    const isIdle = this.bytes === 0
    if (!isIdle && this.bytes + frame.bytes > bytesMax) return false
    this.bytes += frame.bytes
    this.#frames.push(frame)
    if (isIdle) this.#sendFirst(this.#world.nowMs)
    return true
  }

  /** Drops the frames behind the one that is on the wire, and returns their number. */
  discard(): number {
    const waiting = this.#frames.splice(this.#left + 1)
    for (const { bytes } of waiting) this.bytes -= bytes
    return waiting.length
  }

  fire(): void {
    const frame = this.#frames[this.#left++]
    this.bytes -= frame.bytes
    if (this.bytes === 0 || this.#left === LEFT_MAX) {
      this.#frames.splice(0, this.#left)
      this.#left = 0
    }
    if (this.bytes > 0) this.#sendFirst(this.#sentMs)
    frame.leave()
  }

  #sendFirst(fromMs: number): void {
    const ms = this.#frames[this.#left].bytes / this.#wire.bytesPerMs()
    this.#sentMs = fromMs + ms
    this.#world.at(this.#sentMs + ms * this.#wire.lateness(), this)
  }
}
