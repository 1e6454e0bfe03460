import type { Socket } from 'node:dgram'
import { deviceOf, type InterfaceAddress } from '../addresses/interfaces.js'
import { multicastInterface } from './udp-socket.js'

/** How long the members of a host stay out of the multicast group, so that all of them are out at one moment. */
const UNSUBSCRIBED_MS = 50

/**
 * The devices on which a socket receives its multicast group. The system keeps one membership for each device, so
 * leaving by a second address would also end that of the first.
 */
export class Memberships {
  readonly #socket: Pick<Socket, 'addMembership' | 'dropMembership'>
  readonly #group: string
  readonly #home: InterfaceAddress
  /** By device: the address by which the socket has joined. */
  readonly #others = new Map<string, InterfaceAddress>()
  #renewal: NodeJS.Timeout | undefined

  /** @param home  where the socket has joined already */
  constructor(socket: Pick<Socket, 'addMembership' | 'dropMembership'>, group: string, home: InterfaceAddress) {
    this.#socket = socket
    this.#group = group
    this.#home = home
  }

  get hasOthers(): boolean {
    return this.#others.size > 0
  }

  get isRenewing(): boolean {
    return this.#renewal !== undefined
  }

  /** Receives the group on the devices of these addresses too, and on no others. */
  setOthers(addresses: readonly InterfaceAddress[]): void {
    const wanted = new Map(addresses.map(at => [deviceOf(at), at]))
    wanted.delete(deviceOf(this.#home))
    for (const [device, at] of this.#others) {
      if (wanted.get(device)?.address === at.address) continue
      // The former address may be gone, and the system would then not find the device.
      this.#call('dropMembership', wanted.get(device) ?? at)
      this.#others.delete(device)
    }
    for (const [device, at] of wanted) {
      if (!this.#others.has(device)) this.#call('addMembership', at)
      this.#others.set(device, at)
    }
  }

  /**
   * Leaves the multicast group for a moment. Unless another socket of this host stays in it, the system sends a new
   * report (RFC 3376), from which a switch that has forgotten the host learns it again.
   */
  renew(): void {
    if (this.isRenewing) return
    this.#call('dropMembership', this.#home)
    this.#renewal = setTimeout(() => {
      this.#renewal = undefined
      this.#call('addMembership', this.#home)
    }, UNSUBSCRIBED_MS).unref()
  }

  close(): void {
    clearTimeout(this.#renewal)
  }

  #call(name: 'addMembership' | 'dropMembership', at: InterfaceAddress): void {
    try {
      this.#socket[name](this.#group, multicastInterface(at))
    } catch {
      // The interface or the socket has just gone, or the system allows no more multicast groups.
    }
  }
}
