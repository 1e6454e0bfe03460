/** A shorter gap between two turns does not count as blocking. */
const BLOCK_MS_MIN = 50
/** The leak rate of the bucket. Blocked time accumulates only if it exceeds three quarters of all time. */
const LEAK = 3
const BLOCKED_MS_MAX = 500

/**
 * Detects that this member's application blocks the event loop while it reads. Packets then wait in the socket, where
 * they are neither reported nor parked, and a sender could not tell the member from a slow link.
 */
export class EventLoopMonitor {
  #blockedMs = 0
  #turnAtMs: number | undefined
  #hasRead = false

  get isBlocked(): boolean {
    return this.#blockedMs > 0
  }

  /** The application has read messages that an earlier turn has delivered. */
  onRead(): void {
    this.#hasRead = true
  }

  beginTurn(nowMs: number): void {
    const ms = nowMs - (this.#turnAtMs ?? nowMs)
    if (this.#hasRead && ms >= BLOCK_MS_MIN) this.#blockedMs = Math.min(BLOCKED_MS_MAX, this.#blockedMs + ms)
    else if (this.#blockedMs > 0) this.#blockedMs = Math.max(0, this.#blockedMs - LEAK * ms)
    this.#turnAtMs = nowMs
    this.#hasRead = false
  }
}
