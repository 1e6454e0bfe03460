// Schedule C23 is described in docs/internals/schedules.md.

/** The highest loss rate that counts as random. */
const RANDOM_MAX = 0.3
/**
 * The most that is added to the estimated rate for its error. This matters on a path with 1 % loss and a round trip of
 * 20 ms (`loss1-rtt20`).
 */
const MARGIN_MAX = 0.03
/** The loss rates are averaged over about this many packets. */
const MEMORY_PACKETS = 1_000
/** Prior: a new path counts as having delivered this many packets without loss. */
const PRIOR_PACKETS = 50
/** Decay: a round that may be congested counts as loss-free, with this weight. */
const DECAY = 0.035
/** The burst length is averaged over about this many lost packets. */
const BURST_MEMORY_PACKETS = 30
/** A mean burst length above this cannot come from independent losses. */
const BURSTY_PACKETS = 5

class LossRate {
  #sent = PRIOR_PACKETS
  #lost = 0

  get value(): number {
    return this.#lost / this.#sent
  }

  add(sent: number, lost: number): void {
    const kept = MEMORY_PACKETS / (MEMORY_PACKETS + sent)
    this.#sent = kept * this.#sent + sent
    this.#lost = kept * this.#lost + lost
  }
}

/** Estimates how many packets a path loses whatever the sender does, to tell congestion from random loss (C23). */
export class RandomLoss {
  readonly #uncongested = new LossRate()
  /**
   * The loss rate of all rounds. It lowers the estimate once the path has recovered and no back-off samples it.
   * Otherwise the sender would be slow to yield to TCP again (loss-bursts.test.ts).
   */
  readonly #overall = new LossRate()
  /**
   * The mean number of packets that are lost together. Longer bursts raise the variance of a round's loss. Allowing for
   * that keeps latency low when a policer drops a part of each video frame (`frames-policer`).
   */
  #burstPackets = 1

  /** @param isUncongested  the link had spare capacity, so the sender has not caused these losses */
  add(sent: number, lost: number, isUncongested: boolean): void {
    this.#overall.add(sent, lost)
    if (isUncongested && lost > 0) {
      const together = Math.max(1, lost - sent * this.rate)
      this.#burstPackets += ((together - this.#burstPackets) * lost) / (lost + BURST_MEMORY_PACKETS)
    }
    // Without the decay, losses that other flows once caused would count as random for ever, as when four senders that
    // stall now and then share a shallow queue (`four-q32-stalls`).
    if (isUncongested) this.#uncongested.add(sent, lost)
    else this.#uncongested.add(DECAY * sent, 0)
  }

  /** The share of the packets that are lost at random. */
  get rate(): number {
    return Math.min(RANDOM_MAX, this.#uncongested.value, this.#overall.value)
  }

  get isBursty(): boolean {
    return this.#burstPackets > BURSTY_PACKETS
  }

  /**
   * The most of `sent` packets that random loss explains: the mean, a margin, and three standard deviations.
   * @param isAlone  no other stream is active. Otherwise bursts of loss may be overflows, and get no allowance
   */
  lostMax(sent: number, isAlone: boolean): number {
    const { rate } = this
    return (
      sent * (rate + Math.min(rate / 2, MARGIN_MAX)) + 3 * Math.sqrt(sent * rate * (isAlone ? this.#burstPackets : 1))
    )
  }
}
