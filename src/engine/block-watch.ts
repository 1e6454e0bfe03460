import type { EngineEvent, SendBlockReason } from '../view/outbox.js'
import { holdOf } from '../view/send-limit.js'
import type { SendStream } from '../view/send-stream.js'

/** How long messages must wait before the application gets a 'blocked' event. */
const BLOCKED_MS = 500

/** Reports when messages have waited for long, and when they are sent again. */
export class BlockWatch {
  deadlineMs = Number.POSITIVE_INFINITY
  #reported: SendBlockReason | null = null
  #progress = 0

  /** Why messages have waited for long, or null. */
  get reported(): SendBlockReason | null {
    return this.#reported
  }

  /**
   * @param reason  why messages wait now, or null
   * @param progress  a number that changes while parts of a large message are sent
   * @param waiting  returns the names of the members for which they wait
   */
  look(
    reason: SendBlockReason | null,
    progress: number,
    nowMs: number,
    waiting: () => readonly string[],
  ): EngineEvent | null {
    const reported = this.#reported
    if (reason === null || (reported !== null && reason !== reported)) {
      this.#reported = null
      this.deadlineMs = Number.POSITIVE_INFINITY
      return reported === null ? null : { type: 'unblocked', reason: reported }
    }
    if (reported !== null) return null
    if (this.deadlineMs === Number.POSITIVE_INFINITY || progress !== this.#progress) {
      this.deadlineMs = nowMs + BLOCKED_MS
      this.#progress = progress
    }
    if (nowMs < this.deadlineMs) return null
    this.deadlineMs = Number.POSITIVE_INFINITY
    this.#reported = reason
    return { type: 'blocked', reason, waiting: waiting() }
  }

  /** This incarnation ends. The next one knows nothing of a reported block, so the block ends too. */
  end(): EngineEvent[] {
    return this.#reported === null ? [] : [{ type: 'unblocked', reason: this.#reported }]
  }
}

/** Why messages wait now, or null. @param out  the stream of the current view, if there is one */
export function reasonOf(hasQuorum: boolean, out: SendStream | undefined): SendBlockReason | null {
  if (!hasQuorum) return 'no-quorum'
  if (out === undefined || !out.isHeld) return null
  if (out.isWedged) return 'view-change'
  // The cap is the member's own choice, and lets messages through in time.
  return holdOf(out) === 'cap' ? null : 'window'
}
