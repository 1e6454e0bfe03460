import { NOTHING } from '../../base/async.js'
import type { ConnectedClient } from './aedes.js'

const UNSENT_BYTES_MAX = 16 * 2 ** 20

interface Suspension {
  /** The listeners of 'readable' that the connection has lost. */
  readonly listeners: readonly (() => void)[]
  /** The client's last message. */
  last: Promise<void>
}

/**
 * Bounds the messages that a broker has accepted and the group has not delivered yet.
 *
 * aedes reads from a connection when it has finished the last packets, but also at each 'readable' event. So it would
 * go on accepting messages while the group takes none. Beyond the bound, a publisher's connection loses the listener
 * of that event. `client.pause` does not do: a paused client misses the end of its packets, and may never read again.
 *
 * A client is resumed when its own messages are delivered. If it waited for the whole backlog to shrink, busy clients
 * could keep a quiet one unread until its keep-alive expires.
 */
export class Backpressure {
  readonly #sends = new Set<Promise<void>>()
  readonly #suspended = new Map<ConnectedClient, Suspension>()
  #bytes = 0

  /** @param sent  resolves when the message has been delivered or has failed */
  add(sent: Promise<void>, bytes: number, publisher: ConnectedClient | undefined): void {
    this.#sends.add(sent)
    this.#bytes += bytes
    if (publisher !== undefined) this.#limit(publisher, sent)
    void sent.finally(() => {
      this.#sends.delete(sent)
      this.#bytes -= bytes
      if (publisher !== undefined) this.#onSent(publisher, sent)
    })
  }

  /** Resolves when the messages so far have been delivered or have failed. */
  async settled(): Promise<void> {
    await Promise.allSettled(this.#sends)
  }

  #limit(client: ConnectedClient, last: Promise<void>): void {
    const suspension = this.#suspended.get(client)
    if (suspension !== undefined) suspension.last = last
    else if (this.#bytes > UNSENT_BYTES_MAX) {
      this.#suspended.set(client, { listeners: client.conn.listeners('readable') as (() => void)[], last })
      // Without any listener of 'readable', a stream that has one of 'data' flows, and aedes never gets those bytes.
      client.conn.removeAllListeners('readable').on('readable', NOTHING)
    }
  }

  #onSent(client: ConnectedClient, sent: Promise<void>): void {
    const suspension = this.#suspended.get(client)
    if (suspension?.last !== sent) return
    this.#suspended.delete(client)
    if (client.closed) return
    for (const listener of suspension.listeners) client.conn.on('readable', listener)
    // The stream does not announce again what has arrived in the meantime.
    client.conn.off('readable', NOTHING).emit('readable')
  }
}
