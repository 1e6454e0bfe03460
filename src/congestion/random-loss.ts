/** The highest loss rate that counts as random. */
const RANDOM_MAX = 0.3
/** The most that is added to the estimated rate for its error. */
const MARGIN_MAX = 0.03
/** The estimates rest on about so many packets. */
const MEMORY_PACKETS = 1_000
/** A path counts as lossless at first, with the weight of so many packets. */
const PRIOR_PACKETS = 50
/** A round that is not calm counts with this weight, as if it had lost nothing. */
const FADING = 0.035
/** The length of bursts rests on about so many lost packets. */
const BURST_MEMORY_PACKETS = 30
/** Independent losses do not look like longer bursts. */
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
  readonly #calm = new LossRate()
  /** The rate of all rounds. It lowers the estimate once a path has recovered, when calm rounds no longer occur. */
  readonly #overall = new LossRate()
  /** How many packets are lost together. Chance decides on such bursts, and not on each packet. */
  #burstPackets = 1

  /** @param isCalm  the sender has backed off until the link was not full, so it has not caused these losses */
  add(sent: number, lost: number, isCalm: boolean): void {
    this.#overall.add(sent, lost)
    if (isCalm && lost > 0) {
      const together = Math.max(1, lost - sent * this.rate)
      this.#burstPackets += ((together - this.#burstPackets) * lost) / (lost + BURST_MEMORY_PACKETS)
    }
    // The estimate fades unless calm rounds renew it, or losses of other flows' making could count as random for ever.
    if (isCalm) this.#calm.add(sent, lost)
    else this.#calm.add(FADING * sent, 0)
  }

  /** The share of the packets that are lost at random. */
  get rate(): number {
    return Math.min(RANDOM_MAX, this.#calm.value, this.#overall.value)
  }

  get isBursty(): boolean {
    return this.#burstPackets > BURSTY_PACKETS
  }

  /**
   * How many of so many packets chance may lose, with a margin for the estimate and three standard deviations.
   * @param isAlone  no other stream is active. Several streams overflow a short queue in bursts too
   */
  lostMax(sent: number, isAlone: boolean): number {
    const { rate } = this
    return (
      sent * (rate + Math.min(rate / 2, MARGIN_MAX)) + 3 * Math.sqrt(sent * rate * (isAlone ? this.#burstPackets : 1))
    )
  }
}
