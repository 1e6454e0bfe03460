import type { Controller, Round } from './controller.js'
import { DelayController } from './delay-controller.js'
import { PathEstimate } from './path-estimate.js'

/** The first window is a full train, and less if all members together would overflow a receive buffer. */
const INITIAL_PACKETS_MAX = 46
const INITIAL_PACKETS_MIN = 8
/** The copies of the first window should leave within a round trip. A gigabit link carries two trains per ms. */
const INITIAL_PACKETS_PER_MS = 2 * INITIAL_PACKETS_MAX
/** Above gigabit Ethernet, processors limit a stream before a link does. */
const LINK_BYTES_PER_MS_MAX = 160_000
/** A slower stream is link-limited even if CPU-bound: padding saves little, and bursts overflow a 100 Mbit/s link. */
const CPU_BOUND_BYTES_PER_MS_MIN = 20_000
/** Added to the time over which the delivery rate is measured, so that a few quick packets cannot inflate it. */
const PRIOR_MS = 1
/** The delivery rate that is assumed until the initial window has arrived: 12 Mbit/s. */
const INITIAL_BYTES_PER_MS = 1_500
/** The weight that earlier rounds keep in the delivery rate after each new one. */
const RATE_DECAY = 0.75

/** The congestion state of the path from a sender to its receivers. It carries over from view to view. */
export class Path {
  readonly estimate = new PathEstimate()
  readonly controller: Controller
  /** Whether the network limits the stream rather than a CPU, so that saving bytes is worth CPU time. */
  isLinkLimited = false
  /** Whether the rate is at most about a gigabit, whatever limits it. */
  isSlow = false
  /** The fractions of recent rounds that were that slow, link-limited, and CPU-bound. */
  #slowShare = 0
  #linkShare = 0
  #cpuBoundShare = 0
  /** The initial window for a round trip, and how much of it has yet to arrive. */
  readonly #initialBytesAt: (roundTripMs: number) => number
  #initialBytesLeft: number
  #deliveredBytes = 0
  #deliveryMs = 0

  /**
   * @param shareBytes  this member's share of the smallest receive buffer
   * @param copies  how often each packet leaves the host
   */
  constructor(shareBytes: number, packetBytes: number, copies = 1) {
    const packetsMax = Math.min(shareBytes / packetBytes, INITIAL_PACKETS_MAX)
    this.#initialBytesAt = roundTripMs =>
      packetBytes * Math.max(INITIAL_PACKETS_MIN, Math.min(packetsMax, (INITIAL_PACKETS_PER_MS * roundTripMs) / copies))
    this.#initialBytesLeft = this.#initialBytesAt(1)
    this.controller = new DelayController(this.#initialBytesLeft, packetBytes, this.estimate)
  }

  /** Whether the receivers have answered a request of the stream. Until then, the window is a guess. */
  get isMeasured(): boolean {
    return this.estimate.roundTripMs > 0
  }

  /**
   * Heartbeats measure the unloaded round trip, which a sender that starts under load cannot.
   * @param roundTripMs  at least 1, and infinite before the first measurement
   */
  onHeartbeat(roundTripMs: number): void {
    this.estimate.updateMin(roundTripMs)
    if (!this.isMeasured && Number.isFinite(roundTripMs))
      this.controller.windowBytes = this.#initialBytesLeft = this.#initialBytesAt(roundTripMs)
  }

  /** Whether the initial window has arrived. */
  get hasDeliveryRate(): boolean {
    return this.#initialBytesLeft <= 0
  }

  /** The recent delivery rate to all receivers, measured only while reports were outstanding. */
  get deliveredBytesPerMs(): number {
    return this.hasDeliveryRate ? this.#deliveredBytes / (this.#deliveryMs + PRIOR_MS) : INITIAL_BYTES_PER_MS
  }

  /** @param bytesMax  this stream's share of the receive buffers */
  endRound(round: Round, bytesMax: number): void {
    this.estimate.endRound(round)
    this.#deliveredBytes = RATE_DECAY * this.#deliveredBytes + round.sentBytes * (1 - round.lost / round.sent)
    this.#initialBytesLeft -= round.sentBytes
    this.#deliveryMs = RATE_DECAY * this.#deliveryMs + round.awaitedMs
    const isOverflow = this.controller.endRound(round, bytesMax)
    if (round.wasLimited) this.#updateBottleneck(round.bytesPerMs, round.isCpuBound && !isOverflow)
  }

  /** A CPU is the bottleneck if the rate exceeds common links, or if processes lag and no queue overflows. */
  #updateBottleneck(bytesPerMs: number, isCpuBound: boolean): void {
    const isLink = bytesPerMs < (isCpuBound ? CPU_BOUND_BYTES_PER_MS_MIN : LINK_BYTES_PER_MS_MAX)
    this.#linkShare += ((isLink ? 1 : 0) - this.#linkShare) / 8
    this.#slowShare += ((bytesPerMs < LINK_BYTES_PER_MS_MAX ? 1 : 0) - this.#slowShare) / 8
    this.isSlow = this.#slowShare > (this.isSlow ? 0.2 : 0.5)
    this.#cpuBoundShare += ((isCpuBound ? 1 : 0) - this.#cpuBoundShare) / 8
    this.isLinkLimited = this.#linkShare > (this.isLinkLimited ? 0.2 : 0.5)
    this.estimate.onBottleneck(!this.isLinkLimited && this.#cpuBoundShare > 0.3)
  }
}
