import { CONTROL, CONTROL_BYTES, MessageHeaders, NAME, NAME_BYTES, VECTOR, VECTORS } from './message-headers.js'
import { MSG_DONTWAIT, type NativeSocket } from './native-socket.js'

/** A socket address in the system's form, and where it lies in memory. */
export interface SocketAddress {
  readonly bytes: Uint8Array
  readonly pointer: number
  /** A control message that goes with each send to this address. */
  readonly control?: Uint8Array | undefined
}

/** Sends the same bytes to several addresses with one call of sendmmsg(2). */
export class FanOut<To extends SocketAddress> {
  readonly destinations: readonly To[]
  readonly #socket: NativeSocket
  readonly #headers: MessageHeaders

  constructor(socket: NativeSocket, destinations: readonly To[]) {
    const headers = new MessageHeaders(socket.libc, destinations.length, long => 2 * long)
    this.destinations = destinations
    this.#socket = socket
    this.#headers = headers
    for (const [i, { bytes, pointer, control }] of destinations.entries()) {
      headers.put(headers.at(i, NAME), pointer)
      headers.words[headers.at(i, NAME_BYTES)] = bytes.length
      headers.point(headers.at(i, VECTOR), headers.end)
      headers.put(headers.at(i, VECTORS), 1)
      if (control === undefined) continue
      headers.put(headers.at(i, CONTROL), socket.libc.addressOf(control))
      headers.put(headers.at(i, CONTROL_BYTES), control.length)
    }
  }

  /** Returns the number of destinations that were served. The system stops at its first error. */
  send(address: number, length: number): number {
    const { libc, fd } = this.#socket
    const headers = this.#headers
    headers.put(headers.end, address)
    headers.put(headers.end + headers.long, length)
    return Math.max(0, libc.sendmmsg?.(fd, headers.address, this.destinations.length, MSG_DONTWAIT) ?? 0)
  }
}
