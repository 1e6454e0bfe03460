import { CallbackEvent, type SimWorld } from '../sim-world.js'
import type { QueuedFrame } from './frame-queue.js'

const FRAME_BYTES = 1_514
const SEGMENT_BYTES = 1_448
const WINDOW_FIRST = 10
/** The receiver's window, in segments: about 6 MB, as on Linux. */
const WINDOW_MAX = 4_096
const TIMEOUT_MS = 200
/** The constants of CUBIC (RFC 9438). */
const BETA = 0.7
const C = 0.4
const ALPHA = (3 * (1 - BETA)) / (1 + BETA)

/** The network as a flow sees it. */
export interface TcpPath {
  /** Hands a frame to the receiver's port, which may drop it. */
  forward(frame: QueuedFrame): void
  /** Draws when the acknowledgement of a frame that leaves the port now reaches the sender. */
  acknowledgedAtMs(): number
  onReceived(bytes: number): void
}

/**
 * An endless TCP transfer with the window of CUBIC, from a host with a fast link. Segments are numbered and never sent
 * again: a new one stands for the retransmission, and takes the same room.
 */
export class TcpFlow {
  readonly #world: SimWorld
  readonly #path: TcpPath
  /** All windows are in segments. */
  #window = WINDOW_FIRST
  #threshold = Infinity
  /** The window before the last loss, and the one that Reno would have now. */
  #peak = 0
  #reno = 0
  #reducedAtMs = 0
  #sent = 0
  #acknowledged = 0
  /** Losses up to this segment belong to the last reduction. */
  #recoveryEnd = 0
  #heardAtMs: number
  #isStopped = false

  constructor(world: SimWorld, path: TcpPath) {
    this.#world = world
    this.#path = path
    this.#heardAtMs = world.nowMs
    this.#send()
    this.#watch()
  }

  stop(): void {
    this.#isStopped = true
  }

  #send(): void {
    while (this.#sent - this.#acknowledged < this.#window) {
      const segment = ++this.#sent
      const leave = (): void => {
        this.#path.onReceived(SEGMENT_BYTES)
        this.#world.at(this.#path.acknowledgedAtMs(), new CallbackEvent(() => this.#acknowledge(segment)))
      }
      this.#path.forward({ bytes: FRAME_BYTES, leave })
    }
  }

  #acknowledge(segment: number): void {
    if (this.#isStopped || segment <= this.#acknowledged) return
    this.#heardAtMs = this.#world.nowMs
    const hasGap = segment > this.#acknowledged + 1
    if (hasGap && segment - 1 > this.#recoveryEnd) this.#reduce()
    else if (this.#window < this.#threshold) this.#window = Math.min(WINDOW_MAX, this.#window + 1)
    else if (segment > this.#recoveryEnd) this.#window = Math.min(WINDOW_MAX, this.#grown())
    this.#acknowledged = segment
    this.#send()
  }

  #reduce(): void {
    this.#peak = this.#window
    this.#window = this.#threshold = this.#reno = Math.max(2, BETA * this.#window)
    this.#reducedAtMs = this.#world.nowMs
    this.#recoveryEnd = this.#sent
  }

  #grown(): number {
    const window = this.#window
    const secondsFromPeak = (this.#world.nowMs - this.#reducedAtMs) / 1_000 - Math.cbrt(((1 - BETA) * this.#peak) / C)
    const target = Math.min(1.5 * window, Math.max(window, this.#peak + C * secondsFromPeak ** 3))
    this.#reno += ALPHA / window
    return Math.max(this.#reno, window + (target - window) / window)
  }

  #watch(): void {
    if (this.#isStopped) return
    if (this.#world.nowMs >= this.#heardAtMs + TIMEOUT_MS) {
      this.#reduce()
      this.#window = 1
      this.#acknowledged = this.#sent
      this.#heardAtMs = this.#world.nowMs
      this.#send()
    }
    this.#world.at(this.#heardAtMs + TIMEOUT_MS, new CallbackEvent(() => this.#watch()))
  }
}
