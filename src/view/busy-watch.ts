/** A shorter gap between two turns does not count as blocking. */
const SPELL_MS_MIN = 50
/** The leak rate of the bucket. Blocked time accumulates only if it exceeds three quarters of all time. */
const LEAK = 3
const BUSY_MS_MAX = 500

/**
 * Detects that this member's application blocks the event loop while it reads. Packets then wait in the socket, where
 * they are neither reported nor parked, and a sender could not tell the member from a slow link.
 */
export class BusyWatch {
  #busyMs = 0
  #turnAtMs: number | undefined
  #hasRead = false

  get isBusy(): boolean {
    return this.#busyMs > 0
  }

  /** The application has read messages that an earlier turn has delivered. */
  read(): void {
    this.#hasRead = true
  }

  beginTurn(nowMs: number): void {
    const ms = nowMs - (this.#turnAtMs ?? nowMs)
    if (this.#hasRead && ms >= SPELL_MS_MIN) this.#busyMs = Math.min(BUSY_MS_MAX, this.#busyMs + ms)
    else if (this.#busyMs > 0) this.#busyMs = Math.max(0, this.#busyMs - LEAK * ms)
    this.#turnAtMs = nowMs
    this.#hasRead = false
  }
}
