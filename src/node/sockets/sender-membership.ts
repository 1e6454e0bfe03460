import type { Socket } from 'node:dgram'
import { readFileSync } from 'node:fs'
import { attempt } from '../../base/errors.js'
import { canonical, hostOf, type InterfaceAddress } from '../addresses/interfaces.js'
import { withColons } from '../addresses/ipv6-table.js'
import { LISTING_MS } from '../addresses/own-addresses.js'
import { multicastInterface } from './udp-socket.js'

/**
 * Keeps the host in a multicast group for as long as a socket sends to that group. Otherwise Linux puts a multicast
 * with a TTL of 0 on the wire.
 */
export class SenderMembership {
  readonly #sockets: readonly Socket[]
  readonly #group: string
  readonly #at: InterfaceAddress
  #checkAtMs = 0
  #isLost = false

  /** @param receiving  it has joined already */
  constructor(sending: Socket, receiving: Socket, group: string, at: InterfaceAddress) {
    this.#sockets = [sending, receiving]
    this.#group = group
    this.#at = at
    sending.addMembership(group, multicastInterface(at))
  }

  /** A device forgets its IPv6 memberships if it loses IPv6 for a moment, for example through a low MTU. */
  pollLoss(): boolean {
    if (this.#at.family === 4 || this.#isLost || performance.now() < this.#checkAtMs) return this.#isLost
    this.#checkAtMs = performance.now() + LISTING_MS
    if (this.#isListed()) return false
    this.#isLost = true
    // Linux counts the members of a device. If these sockets left later, they would end the membership of new ones.
    for (const socket of this.#sockets) attempt(() => socket.dropMembership(this.#group, multicastInterface(this.#at)))
    return true
  }

  /** Other systems have no such table. */
  #isListed(): boolean {
    const table = attempt(() => readFileSync('/proc/net/igmp6', 'utf8'))
    if (table === undefined) return true
    const group = canonical(hostOf(this.#group))
    const rows = table.matchAll(new RegExp(`^${this.#at.scopeId} +\\S+ +(\\w{32})`, 'gm'))
    return rows.some(([, digits]) => canonical(withColons(digits)) === group)
  }
}
