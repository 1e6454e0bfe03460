import type { MemberContext } from '../../runtime/context.js'

const PAUSE_MS_MIN = 1_000
const PAUSE_MS_MAX = 8_000
/** An attempt costs more for a large state, so the pause is at least a second for every 16 MiB. */
const BYTES_PER_MS = (16 << 20) / 1_000

/**
 * Repeats a failed checkpoint, with pauses that double. Only an attempt shows whether there is room, because the state
 * can shrink, and other programs share the disk. Waiting for the log to grow would use up the room that has been freed.
 */
export class CheckpointRetry {
  readonly #driver: MemberContext['driver']
  readonly #retry: () => void
  #pauseMs = PAUSE_MS_MIN

  constructor(driver: MemberContext['driver'], retry: () => void) {
    this.#driver = driver
    this.#retry = retry
  }

  /** @param bytes  the expected size of the checkpoint */
  onFailure(bytes: number): void {
    this.#driver.cancel(this.#retry)
    this.#driver.after(Math.max(this.#pauseMs, bytes / BYTES_PER_MS), this.#retry)
    this.#pauseMs = Math.min(2 * this.#pauseMs, PAUSE_MS_MAX)
  }

  onSuccess(): void {
    this.#driver.cancel(this.#retry)
    this.#pauseMs = PAUSE_MS_MIN
  }
}
