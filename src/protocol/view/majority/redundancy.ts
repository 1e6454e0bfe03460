import type { ControlBody } from '../../../wire/control-codec.js'
import type { Destination } from '../../contract/outbox.js'
import type { FeedbackOptions } from '../feedback.js'

/** So many extra frames follow a loss. At a loss of 1 %, the next one usually comes sooner. */
const FRAMES_A_LOSS = 256

/**
 * Adds frames to the rounds while packets are being lost: docs/internals/majority.md, "Under loss". Each step of a
 * round is a single packet. Nothing follows it that would reveal its loss, and a request has to wait for a slow sync.
 *
 * A request is no sign of a loss, because the members of a slow group ask too. A gap in a stream is one.
 */
export class Redundancy {
  readonly #parts: FeedbackOptions
  /** The packets that this member had missed at the last frame. Those before its first may have overtaken the view. */
  #missed: number | undefined
  #framesLeft = 0

  constructor(parts: FeedbackOptions) {
    this.#parts = parts
  }

  onLoss(): void {
    this.#framesLeft = FRAMES_A_LOSS
  }

  /** Sends the frame, and under loss a second copy. */
  send(to: Destination, body: ControlBody): void {
    this.#parts.control(to, body)
    this.sendIfLossy(to, body)
  }

  sendIfLossy(to: Destination, body: ControlBody): void {
    const { incoming, control } = this.#parts
    const missed = incoming.all.reduce((sum, stream) => sum + stream.missed, 0)
    if (missed !== (this.#missed ?? missed)) this.onLoss()
    this.#missed = missed
    if (this.#framesLeft === 0) return
    this.#framesLeft--
    control(to, body)
  }
}
