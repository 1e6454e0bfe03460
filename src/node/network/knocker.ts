import { createSocket, type Socket } from 'node:dgram'
import { NOTHING } from '../../base/async.js'
import { attempt } from '../../base/errors.js'
import type { Endpoint } from '../../base/types.js'
import { type InterfaceAddress, scoped } from '../addresses/interfaces.js'
import { multicastInterface } from '../sockets/udp-socket.js'

/** These knocks and their answers fit into the time for which a joiner looks for a group before it founds one. */
const QUICK_KNOCKS = 3
const QUICK_MS = 100

export interface KnockerOptions {
  readonly at: InterfaceAddress
  /** The group's multicast address and port. */
  readonly group: Endpoint
  readonly knock: Uint8Array
  /** With 0, it does not knock. */
  readonly ttl: number
  readonly onAnswer: (datagram: Uint8Array, from: Endpoint) => void
}

/**
 * A socket that asks whether a group runs on an interface that the member does not use. It knocks a few times as soon
 * as it is bound.
 *
 * Its errors are ignored. They mean that nobody can be reached there, and the member does not depend on that interface.
 */
export class Knocker {
  readonly #options: KnockerOptions
  readonly #socket: Socket
  #canKnock = false
  #timer: NodeJS.Timeout | undefined

  constructor(options: KnockerOptions) {
    const { at, ttl } = options
    this.#options = options
    const socket = createSocket(at.family === 6 ? 'udp6' : 'udp4').unref()
    this.#socket = socket
    socket.on('error', NOTHING).on('message', options.onAnswer)
    socket.bind({ address: scoped(at.address, at), port: 0, exclusive: true }, () => {
      if (ttl === 0) return
      attempt(() => {
        socket.setMulticastInterface(multicastInterface(at))
        socket.setMulticastTTL(ttl)
        this.#canKnock = true
        this.#knockQuickly(QUICK_KNOCKS)
      })
    })
  }

  knock(): void {
    if (this.#canKnock) this.unicast(this.#options.group, this.#options.knock)
  }

  unicast(to: Endpoint, bytes: Uint8Array): void {
    attempt(() => this.#socket.send(bytes, to.port, to.address, NOTHING))
  }

  close(): void {
    clearTimeout(this.#timer)
    attempt(() => this.#socket.close())
  }

  #knockQuickly(count: number): void {
    this.knock()
    if (count > 1) this.#timer = setTimeout(() => this.#knockQuickly(count - 1), QUICK_MS).unref()
  }
}
