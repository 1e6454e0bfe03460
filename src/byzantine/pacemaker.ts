import type { Consensus } from './consensus.js'

const DOUBLINGS_MAX = 7

/** Decides when a member gives up a round. */
export class Pacemaker {
  deadlineMs = Number.POSITIVE_INFINITY
  readonly #timeoutMs: number
  #attended = { height: 0, round: 0, sinceMs: 0 }

  constructor(timeoutMs: number) {
    this.#timeoutMs = timeoutMs
  }

  stop(): void {
    this.deadlineMs = Number.POSITIVE_INFINITY
  }

  /**
   * @param waitingSinceMs  of the oldest ready claim. It spans heights, so a primary that keeps deciding batches
   *   without that claim is replaced like a silent one
   * @param isConvicted  there is a proof against the primary
   */
  isDue(consensus: Consensus, waitingSinceMs: number, isConvicted: boolean, nowMs: number): boolean {
    const { round } = consensus
    const sinceMs = round === 0 ? waitingSinceMs : this.#attendedSinceMs(consensus, nowMs)
    this.deadlineMs = sinceMs + (isConvicted ? 0 : this.#timeoutMs * 2 ** Math.min(round, DOUBLINGS_MAX))
    return nowMs >= this.deadlineMs
  }

  #attendedSinceMs({ height, round, isRoundAttended }: Consensus, nowMs: number): number {
    if (!isRoundAttended) return Number.POSITIVE_INFINITY
    if (this.#attended.height !== height || this.#attended.round !== round)
      this.#attended = { height, round, sinceMs: nowMs }
    return this.#attended.sinceMs
  }
}
