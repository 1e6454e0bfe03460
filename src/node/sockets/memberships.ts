import type { Socket } from 'node:dgram'
import { attempt } from '../../base/errors.js'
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
  /** By device: where the socket should receive besides its home. */
  #wanted = new Map<string, InterfaceAddress>()
  #isAtHome = true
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

  /** Receives the group on the devices of these addresses too, and on no others. Repeats the joins that have failed. */
  setOthers(addresses: readonly InterfaceAddress[]): void {
    const wanted = new Map(addresses.map(at => [deviceOf(at), at]))
    wanted.delete(deviceOf(this.#home))
    for (const [device, at] of this.#others) {
      if (wanted.get(device)?.address === at.address) continue
      // The former address may be gone, and the system would then not find the device.
      this.#drop(wanted.get(device) ?? at)
      this.#others.delete(device)
    }
    this.#wanted = wanted
    if (!this.isRenewing) this.#joinMissing()
  }

  /**
   * Leaves the multicast group for a moment. Unless another socket of this host stays in it, the system sends a new
   * report (RFC 3376), from which a switch that has forgotten the host learns it again.
   */
  renew(): void {
    if (this.isRenewing) return
    this.#drop(this.#home)
    this.#isAtHome = false
    this.#renewal = setTimeout(() => {
      this.#renewal = undefined
      this.#joinMissing()
    }, UNSUBSCRIBED_MS).unref()
  }

  close(): void {
    clearTimeout(this.#renewal)
  }

  /** A socket has a limited number of memberships, 20 on Linux. So no other device may take the place of the home. */
  #joinMissing(): void {
    this.#isAtHome ||= this.#join(this.#home)
    if (!this.#isAtHome) return
    for (const [device, at] of this.#wanted)
      if (!this.#others.has(device) && this.#join(at)) this.#others.set(device, at)
  }

  /** Returns false if the interface or the socket has just gone, or the socket has all the memberships that it may. */
  #join(at: InterfaceAddress): boolean {
    try {
      this.#socket.addMembership(this.#group, multicastInterface(at))
      return true
    } catch (error) {
      // The socket is still in the group, because it could not leave.
      return (error as NodeJS.ErrnoException).code === 'EADDRINUSE'
    }
  }

  /** The interface or the socket may have just gone. */
  #drop(at: InterfaceAddress): void {
    attempt(() => this.#socket.dropMembership(this.#group, multicastInterface(at)))
  }
}
