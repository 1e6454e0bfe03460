import { SYNC_HEIGHTS_MAX } from './catch-up.js'
import type { Position } from './messages.js'
import type { Peer } from './peers.js'

const PAUSE_MS_MAX = 100
/** All senders rest after the same batches: each time that the ledger has grown by this weight, and at a checkpoint. */
const REST_WEIGHT = 8_388_608
const REST_MS_MAX = 400
/** Of the time since the last rest. */
const REST_SHARE = 0.5

/**
 * When a sender waits for members that lag. It waits at most half of the time, because they may be faulty.
 *
 * A pause after each block helps a member that is a little behind. It does not help one behind a slow port, whose queue
 * stays full of multicasts. That needs a long rest of all senders at once.
 */
export class Pauses {
  #pauseEndMs = 0
  #restEndMs = 0
  #stretch = 0

  /** This member's block is decided, after `ms`. */
  settled(ms: number, nowMs: number): void {
    this.#pauseEndMs = nowMs + Math.min(ms, PAUSE_MS_MAX)
  }

  /** A batch is decided. */
  advanced({ weight }: Position, nowMs: number): void {
    const stretch = Math.floor(weight / REST_WEIGHT)
    if ((stretch !== this.#stretch || weight === 0) && nowMs >= this.#restEndMs)
      this.#restEndMs = nowMs + Math.min(REST_SHARE * (nowMs - this.#restEndMs), REST_MS_MAX)
    this.#stretch = stretch
  }

  /** Until when the next large block waits. */
  endMs(height: number, peers: readonly Peer[], isLinkLimited: boolean): number {
    const lag = Math.max(0, ...peers.map(peer => height - peer.height))
    if (isLinkLimited && lag > SYNC_HEIGHTS_MAX) return this.#restEndMs
    return lag > 2 ? this.#pauseEndMs : 0
  }
}
