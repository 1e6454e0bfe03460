import type { EngineEvent, SendBlockReason } from '../contract/events.js'
import { BLOCKED_MS } from '../view/held-time.js'

const NOBODY: readonly string[] = []

/** Reports when messages have waited a long time, and when they are sent again. */
export class BlockageReporter {
  deadlineMs = Number.POSITIVE_INFINITY
  #reported: SendBlockReason | null = null
  /** The members that the events of this block have named. */
  #named = NOBODY
  /** The reason for which messages have waited for long without a break. */
  #overdue: SendBlockReason | null = null
  #progress = 0

  /** Why messages have waited for long, or null. */
  get reported(): SendBlockReason | null {
    return this.#reported
  }

  /**
   * @param reason  why messages wait now, or null
   * @param progress  a number that changes while parts of a large message are sent
   * @param waiting  returns the names of the members for which they wait
   * @param slowReaders  their names. The block lasts while there are any, although the window opens now and then
   */
  look(
    reason: SendBlockReason | null,
    progress: number,
    nowMs: number,
    waiting: (reason: SendBlockReason) => readonly string[],
    slowReaders = NOBODY,
  ): EngineEvent | null {
    this.#time(reason, progress, nowMs)
    const reported = this.#reported
    const due = this.#overdue ?? (slowReaders.length > 0 ? 'window' : null)
    if (reported !== null && due !== reported) {
      this.#reported = null
      this.#named = NOBODY
      return { type: 'unblocked', reason: reported }
    }
    if (due === null) return null
    if (due === reported && (due !== 'window' || slowReaders.every(name => this.#named.includes(name)))) return null
    const names = waiting(due)
    this.#reported = due
    this.#named = [...new Set([...this.#named, ...names])]
    return { type: 'blocked', reason: due, waiting: names }
  }

  #time(reason: SendBlockReason | null, progress: number, nowMs: number): void {
    if (reason === null || (this.#overdue !== null && reason !== this.#overdue)) {
      this.#overdue = null
      this.deadlineMs = Number.POSITIVE_INFINITY
    } else if (this.#overdue === null) {
      if (this.deadlineMs === Number.POSITIVE_INFINITY || progress !== this.#progress) {
        this.deadlineMs = nowMs + BLOCKED_MS
        this.#progress = progress
      }
      if (nowMs < this.deadlineMs) return
      this.deadlineMs = Number.POSITIVE_INFINITY
      this.#overdue = reason
    }
  }

  /** This incarnation ends. The next one knows nothing of a reported block, so the block ends too. */
  end(): EngineEvent[] {
    return this.#reported === null ? [] : [{ type: 'unblocked', reason: this.#reported }]
  }
}
