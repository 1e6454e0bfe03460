import type { Consensus } from './consensus.js'

const DOUBLINGS_MAX = 7

/**
 * The primaries for which a member does not wait: silent ones first, then convicted ones. They are at most k, because a
 * convicted member may run correctly again, and if every round ended at once, none would decide.
 */
export function skippedPrimaries(silent: readonly number[], convicted: readonly number[], faultsMax: number): number[] {
  // If more than k are silent, there is no quorum, or this member has itself been unable to receive.
  const absent = silent.length > faultsMax ? [] : silent
  return [...new Set([...absent, ...convicted.toSorted((a, b) => a - b)])].slice(0, faultsMax)
}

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
   * Sets `deadlineMs` to the end of the current round, and returns whether that time has come.
   * @param waitingSinceMs  when the oldest claim became ready. The wait spans heights, so a primary that keeps deciding
   *   batches without that claim is replaced like a silent one
   * @param isSkipped  see `skippedPrimaries`
   */
  pollTimeout(consensus: Consensus, waitingSinceMs: number, isSkipped: boolean, nowMs: number): boolean {
    const { round } = consensus
    const sinceMs = round === 0 ? waitingSinceMs : this.#attendedSinceMs(consensus, nowMs)
    this.deadlineMs = sinceMs + (isSkipped ? 0 : this.#timeoutMs * 2 ** Math.min(round, DOUBLINGS_MAX))
    return nowMs >= this.deadlineMs
  }

  #attendedSinceMs({ height, round, isRoundAttended }: Consensus, nowMs: number): number {
    if (!isRoundAttended) return Number.POSITIVE_INFINITY
    if (this.#attended.height !== height || this.#attended.round !== round)
      this.#attended = { height, round, sinceMs: nowMs }
    return this.#attended.sinceMs
  }
}
