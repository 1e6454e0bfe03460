import type { Round } from './controller.js'

/** The weight that earlier rounds keep after each new one. */
const DECAY = 0.875
const WEIGHT_MIN = 0.25
const WEIGHT_MAX = 4

/**
 * Compares the rate of a stream with the mean of all streams on its path. Delay and loss alone do not even out the
 * rates when, say, three members all send at full rate (`three`): the reports to a small sender wait behind the data of
 * the large ones, and a large one takes overflows for random loss. But every member receives every stream, so each
 * knows its share.
 */
export class LinkShare {
  /** 1 at an equal share. It scales the target queue and the window's growth, and softens the decrease after loss. */
  weight = 1
  #ownBytes = 0
  #meanBytes = 0

  endRound({ streams, knowsAllStreams, isByzantine, sentBytes, bytesPerMs, durationMs }: Round): void {
    if (streams === 1 || !knowsAllStreams || isByzantine || !Number.isFinite(durationMs)) {
      this.weight = 1
      return
    }
    this.#ownBytes = DECAY * this.#ownBytes + sentBytes
    this.#meanBytes = DECAY * this.#meanBytes + (bytesPerMs * durationMs) / streams
    this.weight = Math.max(WEIGHT_MIN, Math.min((this.#meanBytes / Math.max(1, this.#ownBytes)) ** 2, WEIGHT_MAX))
  }
}
