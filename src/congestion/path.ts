import type { Controller, Round } from './controller.js'
import { DelayController } from './delay-controller.js'
import { PathEstimate } from './path-estimate.js'

/** The first window is a full train, and less if all members together would overflow a receive buffer. */
const INITIAL_PACKETS_MAX = 46
const INITIAL_PACKETS_MIN = 8
/** Above gigabit Ethernet, processors limit a stream before a link does. */
const LINK_BYTES_PER_MS_MAX = 160_000
/**
 * At a lower rate, padding saves a processor next to nothing, and large bursts overflow the likely link of 100 Mbit/s.
 */
const BUSY_BYTES_PER_MS_MIN = 20_000
/** The proven rate counts this much time in addition, so that a few quick packets prove little. */
const PRIOR_MS = 1
/** Until its first window has arrived, a path counts as having 12 Mbit/s. */
const UNPROVEN_BYTES_PER_MS = 1_500
/** The weight that earlier rounds keep in the proven rate after each new one. */
const PROOF_KEPT = 0.75

/** What a sender knows of the way to its receivers. It outlives the views. */
export class Path {
  readonly estimate = new PathEstimate()
  readonly controller: Controller
  /** The network limits the stream rather than a processor, so bytes on the wire are worth more than time. */
  isLinkLimited = false
  /** The rate is within that of a gigabit link, whatever limits it. */
  isSlow = false
  /** The shares of the recent rounds in which that was so, the network was the limit, and a busy process was. */
  #slowShare = 0
  #linkShare = 0
  #busyShare = 0
  /** What is missing of the first window. */
  #unprovenBytes: number
  #provenBytes = 0
  #provenMs = 0

  /** @param shareBytes  this member's share of the smallest receive buffer */
  constructor(shareBytes: number, packetBytes: number) {
    const packets = Math.max(INITIAL_PACKETS_MIN, Math.min(shareBytes / packetBytes, INITIAL_PACKETS_MAX))
    this.#unprovenBytes = packets * packetBytes
    this.controller = new DelayController(packets * packetBytes, packetBytes, this.estimate)
  }

  /** The first window has arrived. */
  get isProven(): boolean {
    return this.#unprovenBytes <= 0
  }

  /** The rate at which all receivers have lately taken packets while they had some to report. */
  get provenBytesPerMs(): number {
    return this.isProven ? this.#provenBytes / (this.#provenMs + PRIOR_MS) : UNPROVEN_BYTES_PER_MS
  }

  /** @param bytesMax  this stream's share of the receive buffers */
  endRound(round: Round, bytesMax: number): void {
    this.estimate.endRound(round)
    this.#provenBytes = PROOF_KEPT * this.#provenBytes + round.sentBytes * (1 - round.lost / round.sent)
    this.#unprovenBytes -= round.sentBytes
    this.#provenMs = PROOF_KEPT * this.#provenMs + round.awaitedMs
    const isOverflow = this.controller.endRound(round, bytesMax)
    if (round.wasLimited) this.#judgeLimit(round.bytesPerMs, round.isBusy && !isOverflow)
  }

  /** Processors are the limit if the rate is beyond common links, or if processes fall behind and nothing overflows. */
  #judgeLimit(bytesPerMs: number, isBusy: boolean): void {
    const isLink = bytesPerMs < (isBusy ? BUSY_BYTES_PER_MS_MIN : LINK_BYTES_PER_MS_MAX)
    this.#linkShare += ((isLink ? 1 : 0) - this.#linkShare) / 8
    this.#slowShare += ((bytesPerMs < LINK_BYTES_PER_MS_MAX ? 1 : 0) - this.#slowShare) / 8
    this.isSlow = this.#slowShare > (this.isSlow ? 0.2 : 0.5)
    this.#busyShare += ((isBusy ? 1 : 0) - this.#busyShare) / 8
    this.isLinkLimited = this.#linkShare > (this.isLinkLimited ? 0.2 : 0.5)
    this.estimate.isBusy = !this.isLinkLimited && this.#busyShare > 0.3
  }
}
