const PAUSE_MS_MAX = 100
const REST_MS_MAX = 400
/** A member lags if it is more heights behind than this and, on a full link, also more blocks. */
const LAG_HEIGHTS = 2
const LAG_BLOCKS = 1.5
/** One that advances by less than this share of the group's heights cannot catch up, and gets half as much rest. */
const PACE_MIN = 0.25

export interface Surroundings {
  readonly height: number
  /** The height of the reachable member that is furthest behind. */
  readonly lowestHeight: number
  /** On a full link: how much data that member lacks, in multiples of this member's block size. */
  readonly lagBlocks: number
  readonly isLinkLimited: boolean
  /** 2k other members are multicasting blocks. */
  readonly isCrowded: boolean
}

/** Small batches pass quickly, and a member that lacks only those needs no room on the link. */
const hasLaggard = ({ height, lowestHeight, lagBlocks, isLinkLimited }: Surroundings): boolean =>
  height - lowestHeight > LAG_HEIGHTS && (!isLinkLimited || lagBlocks > LAG_BLOCKS)

/**
 * When a sender holds its next large block back. Each kind of wait takes at most half of the time, because the members
 * that cause it may be faulty.
 *
 * - Where processors are the limit, a sender pauses after each block for a member that lags.
 * - On a full link, other senders would fill such a pause, and the port's queue would outlast it. So all senders rest
 *   together: they begin at the same batch, and stop when the member has caught up.
 * - A sender's port does not carry its own multicasts. With more than 2k senders, at most k members would see the whole
 *   load, and their reports would be left out. So a further sender waits for its turn.
 */
export class BlockPauses {
  #pauseEndMs = 0
  #crowdEndMs = 0
  /** The current or last rest, with the surroundings at its beginning. */
  #rest: { readonly sinceMs: number; endMs: number; readonly from: Surroundings } | undefined

  /** This member's block is decided, after `ms`. */
  onBlockDecided(ms: number, nowMs: number): void {
    this.#pauseEndMs = nowMs + Math.min(ms, PAUSE_MS_MAX)
    this.#crowdEndMs = nowMs + Math.min(ms, REST_MS_MAX)
  }

  /** A batch is decided. */
  onBatchDecided(now: Surroundings, nowMs: number): void {
    if (hasLaggard(now) && nowMs >= this.#nextRestMs(now))
      this.#rest = { sinceMs: nowMs, endMs: nowMs + REST_MS_MAX, from: now }
    else this.#endRest(now, nowMs)
  }

  /** The time until which the next large block waits. */
  endMs(now: Surroundings, nowMs: number): number {
    this.#endRest(now, nowMs)
    if (!now.isLinkLimited) return hasLaggard(now) ? this.#pauseEndMs : 0
    return Math.max(now.isCrowded ? this.#crowdEndMs : 0, this.#rest?.endMs ?? 0)
  }

  #nextRestMs({ height, lowestHeight }: Surroundings): number {
    if (this.#rest === undefined) return 0
    const { sinceMs, endMs, from } = this.#rest
    const keepsPace = lowestHeight - from.lowestHeight >= PACE_MIN * (height - from.height)
    return endMs + (keepsPace ? 1 : 2) * (endMs - sinceMs)
  }

  #endRest(now: Surroundings, nowMs: number): void {
    if (this.#rest !== undefined && !hasLaggard(now)) this.#rest.endMs = Math.min(this.#rest.endMs, nowMs)
  }
}
