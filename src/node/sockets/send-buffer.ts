import { shrinkSendBuffer, type UdpSocket } from './udp-socket.js'

/**
 * Keeps the send buffer of a socket small while its member relays. A full buffer of the usual size holds four seconds
 * of a link with 10 Mbit/s, and heartbeats wait behind all of it. What does not fit into a small one waits in dgram's
 * queue, where `DatagramSender` sees it.
 */
export class SendBuffer {
  readonly #socket: UdpSocket
  /** Exists while the buffer is small. */
  #restore: (() => void) | undefined
  #isWantedSmall = false

  constructor(socket: UdpSocket) {
    this.#socket = socket
  }

  /** Holds until the second `tick` from now. */
  keepSmall(): void {
    this.#isWantedSmall = true
    this.#restore ??= shrinkSendBuffer(this.#socket)
  }

  tick(): void {
    if (!this.#isWantedSmall) {
      this.#restore?.()
      this.#restore = undefined
    }
    this.#isWantedSmall = false
  }
}
