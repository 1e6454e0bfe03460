/** The share of a contested link that the streams of a member aim at together. */
const SHARE = 0.5
/** The window is cut to this part for a measurement. */
const PROBE = 0.5
/** The most that one measurement changes the window. */
const STEP_MAX = 2
/** Loss limits the step. At half of this rate the window no longer grows, whatever its share. */
const LOSS_RATE_MAX = 0.4

/**
 * Keeps a share of a link whose queue stays long although the sender has backed off. A flow such as TCP fills a queue
 * until it overflows, and would take all that a sender gives up to shorten it.
 *
 * Flows share a link as they share its queue. So the sender halves its window for one round, and sees by how much the
 * delay falls: by half if the queue is its own, and hardly at all if it is foreign. It then scales the window to SHARE.
 * Once the other flow has ended, that drains the queue. A path that has become longer looks like a foreign queue, and
 * is filled in the same way.
 */
export class Competition {
  #phase: 'rising' | 'high' | 'low' = 'rising'
  #highMs = 0
  /** The highest since the last measurement. */
  #lossRate = 0

  /** The round that ends now had the halved window. */
  get isProbing(): boolean {
    return this.#phase === 'low'
  }

  /**
   * The factor for the window after a round with that delay.
   * @param lossRate  the share of its packets that congestion has lost
   * @param streams  number of those that share SHARE
   */
  next(delayMs: number, lossRate: number, streams: number): number {
    this.#lossRate = Math.max(this.#lossRate, lossRate)
    switch (this.#phase) {
      case 'rising':
        // The least delay of this round is still that of the window before.
        this.#phase = 'high'
        return 1
      case 'high':
        this.#phase = 'low'
        this.#highMs = delayMs
        return PROBE
      case 'low': {
        this.#phase = 'rising'
        const share = (streams * (1 - delayMs / this.#highMs)) / (1 - PROBE)
        const stepMax = STEP_MAX * (1 - this.#lossRate / LOSS_RATE_MAX)
        this.#lossRate = 0
        return Math.max(1 / STEP_MAX, Math.min(SHARE / Math.max(share, 0), stepMax)) / PROBE
      }
    }
  }
}
