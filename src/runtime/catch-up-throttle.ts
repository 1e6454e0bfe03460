/** New messages may take this share of the rate at which old ones are processed, so the backlog shrinks. */
const LIVE_SHARE = 0.5

/**
 * Slows the senders down while this member is behind them: new messages keep their windows closed until older ones have
 * been processed.
 */
export class CatchUpThrottle {
  #allowedBytes: number
  readonly #unread: { readonly bytes: number; readonly consume: () => void }[] = []

  /** @param allowedBytes  how many bytes the others may send at first */
  constructor(allowedBytes: number) {
    this.#allowedBytes = allowedBytes
  }

  /** Queues new messages of that size, and calls `consume` once enough old ones have been processed. */
  consume(bytes: number, consume: () => void): void {
    this.#unread.push({ bytes, consume })
    this.advance(0)
  }

  /** Older messages of that size have been processed. */
  advance(bytes: number): void {
    this.#allowedBytes += LIVE_SHARE * bytes
    while (this.#unread.length > 0 && this.#unread[0].bytes <= this.#allowedBytes) {
      const { bytes, consume } = this.#unread.shift()!
      this.#allowedBytes -= bytes
      consume()
    }
  }

  end(): void {
    for (const { consume } of this.#unread.splice(0)) consume()
  }
}
