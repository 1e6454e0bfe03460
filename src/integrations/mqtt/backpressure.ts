import type { ConnectedClient } from './aedes.js'

const UNSENT_BYTES_MAX = 16 * 2 ** 20

/**
 * Bounds the messages that a broker has accepted and the group has not delivered yet.
 *
 * aedes reads from a connection when it has finished the last packets, but also at each 'readable' event. So it would
 * go on accepting messages while the group takes none. Beyond the bound, a publisher's connection loses the listener
 * of that event. `client.pause` does not do: a paused client misses the end of its packets, and may never read again.
 */
export class Backpressure {
  readonly #sends = new Set<Promise<void>>()
  readonly #suspended = new Map<ConnectedClient, (() => void)[]>()
  #bytes = 0

  /** @param sent  resolves when the message has been delivered or has failed */
  add(sent: Promise<void>, bytes: number, publisher: ConnectedClient | undefined): void {
    this.#sends.add(sent)
    this.#bytes += bytes
    if (this.#bytes > UNSENT_BYTES_MAX && publisher !== undefined) this.#suspend(publisher)
    void sent.finally(() => {
      this.#sends.delete(sent)
      this.#bytes -= bytes
      if (this.#bytes <= UNSENT_BYTES_MAX / 2) this.#resume()
    })
  }

  /** Resolves when the messages so far have been delivered or have failed. */
  async settled(): Promise<void> {
    await Promise.allSettled(this.#sends)
  }

  #suspend(client: ConnectedClient): void {
    if (this.#suspended.has(client)) return
    this.#suspended.set(client, client.conn.listeners('readable') as (() => void)[])
    client.conn.removeAllListeners('readable')
  }

  #resume(): void {
    for (const [client, listeners] of this.#suspended) {
      this.#suspended.delete(client)
      if (!client.closed) for (const listener of listeners) client.conn.on('readable', listener)
    }
  }
}
