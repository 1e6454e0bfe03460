import { type AgreedView, compareViews, type Peer } from '../../../wire/view-codec.js'
import { pledgersOf } from './pledges.js'
import { excessTimeoutMs } from './stall-credit.js'

/** A log that is ready for a restart. */
interface Log {
  readonly view: AgreedView
  readonly seat?: string | undefined
}

/**
 * Keeps a server's pledges (pledges.ts): it takes no part in a restart while an absent server of its last view may
 * still hold locks. The restarted group then waits for the lease itself, as it always does.
 */
export class RestartDelay {
  /** When this process began, or entered its last view. It has supported no lease of another view since. */
  #sinceMs: number
  #last: { readonly tag: number; readonly receivedAtMs: ArrayLike<number> } | undefined

  constructor(nowMs: number) {
    this.#sinceMs = nowMs
  }

  /** @param receivedAtMs  by rank: when the last packet of that view arrived */
  onInstalled({ tag }: AgreedView, receivedAtMs: ArrayLike<number>, nowMs: number): void {
    this.#sinceMs = nowMs
    this.#last = { tag, receivedAtMs }
  }

  /**
   * The servers for which this one still waits.
   * @param present  the logs that are ready, beginning with this member's
   */
  awaited(present: readonly Log[], nowMs: number): Peer[] {
    const [{ view, seat }] = present
    const pledgers = pledgersOf(view)
    if (!pledgers.some(rank => view.members[rank].seat === seat)) return []
    // All servers have voted for that view, or its restart has waited already.
    if (present.some(log => compareViews(log.view, view) > 0)) return []
    const isBack = (rank: number): boolean =>
      present.some(log => log.seat === view.members[rank].seat && compareViews(log.view, view) === 0)
    const heardAtMs = (rank: number): number =>
      this.#last?.tag === view.tag ? Math.max(this.#sinceMs, this.#last.receivedAtMs[rank]) : this.#sinceMs
    return pledgers
      .filter(rank => !isBack(rank) && nowMs < heardAtMs(rank) + excessTimeoutMs(view.failureTimeoutMs))
      .map(rank => view.members[rank])
  }
}
