// The port of a member with neither a secret nor `peers`: docs/internals/network.md, "Staying on one host".
import { messageOf, TuttiError } from '../../base/errors.js'
import { forwardingTo, NetworkDecorator } from '../../base/network-decorator.js'
import type { NetworkHandler, NetworkPort } from '../../base/ports.js'
import { addressFor, NoLink } from '../addresses/interface-choice.js'
import { type InterfaceAddress, LOOPBACK, loopbackInterface, namesLoopback } from '../addresses/interfaces.js'
import { everySecond } from '../process/every-second.js'
import type { HostGuard } from './host-guard.js'
import { LanDoor } from './lan-door.js'
import { type MovingNetworkOptions, openMovingNetwork } from './moving-network.js'

/** A member that has joined knocks at this interval, because two hosts may come to hear each other at any time. */
const KNOCK_SECONDS = 10

const NO_LOOPBACK =
  'without a secret, a group uses loopback, but this host does not have the address 127.0.0.1. ' +
  'Bring loopback up (on Linux, `ip link set lo up`), or pass a `secret` (--secret-file)'

/** `interface` and `ttl` concern the knocks, and `address` is the group's on loopback. */
export interface LoopbackNetworkOptions extends MovingNetworkOptions {
  readonly guard: HostGuard
  /** Returns the multicast address that the group would have on the LAN now. */
  readonly lanAddress: () => string
}

/** Opens a port on loopback. Unless `interface` names loopback, the port has a door on the LAN. */
export async function openLoopbackNetwork(options: LoopbackNetworkOptions): Promise<NetworkPort> {
  if (loopbackInterface() === undefined) throw new TuttiError('ERR_TUTTI_INTERFACE', NO_LOOPBACK)
  const isApart = namesLoopback(options.interface)
  if (!isApart && options.interface !== undefined) await checkInterface(options)
  const port = await openOnLoopback(options)
  if (isApart) return port
  const network = new NetworkWithDoor(port, options)
  await network.placeDoor()
  return network
}

/** Opens a port on loopback. It ignores the options that concern the LAN: Bun and Deno would refuse a `ttl` of 0. */
export function openOnLoopback(options: MovingNetworkOptions): Promise<NetworkPort> {
  const local = options.interface?.startsWith('127.') ? options.interface : LOOPBACK
  return openMovingNetwork({ ...options, interface: local, ttl: 1, onIPv6Only: undefined })
}

/** An interface that the host does not have is a mistake, but the member does not wait for its link. */
async function checkInterface({ interface: wanted, port, lanAddress }: LoopbackNetworkOptions): Promise<void> {
  try {
    await addressFor({ interface: wanted, address: lanAddress(), port })
  } catch (error) {
    if (!(error instanceof NoLink)) throw error
  }
}

/** Keeps a door on the LAN while the host has one. The door passes no packet on, and the port works without it. */
class NetworkWithDoor extends NetworkDecorator {
  readonly #options: LoopbackNetworkOptions
  #handler: NetworkHandler | undefined
  #door: LanDoor | undefined
  #placing: Promise<void> | undefined
  #stopLooking: (() => void) | undefined
  /** Why the door could not be opened, as last reported. */
  #problem: string | undefined

  constructor(port: NetworkPort, options: LoopbackNetworkOptions) {
    super(port)
    this.#options = options
  }

  start(handler: NetworkHandler): void {
    const { guard } = this.#options
    this.#handler = handler
    this.inner.start({
      ...forwardingTo(handler),
      datagram: (bytes, from, isMulticast, slab, isLast) => {
        // Only a process that is about to use the group on the LAN knocks here. dgram throws at a send to port 0.
        if (!guard.isKnock(bytes)) handler.datagram(bytes, from, isMulticast, slab, isLast)
        else if (from.port !== 0) this.inner.unicast(from, guard.refusal, 0, guard.refusal.length)
      },
    })
    this.#stopLooking = everySecond(second => {
      if (guard.alarm.isJoining || second % KNOCK_SECONDS === 0) this.#door?.knock()
      void this.placeDoor()
    })
  }

  async close(): Promise<void> {
    this.#handler = undefined
    this.#stopLooking?.()
    await Promise.all([this.inner.close(), this.#closeDoor()])
  }

  /** Moves the door to the interface that a member with a secret would choose now. It never rejects. */
  placeDoor(): Promise<void> {
    this.#placing ??= this.#place()
      .catch(error => this.#report(error))
      .finally(() => {
        this.#placing = undefined
      })
    return this.#placing
  }

  async #place(): Promise<void> {
    const { interface: wanted, port, ttl = 1, guard } = this.#options
    const address = this.#options.lanAddress()
    const at = await this.#lanInterface(address)
    if (at === undefined || !this.#door?.isAt(at, address)) {
      const former = this.#door
      this.#door = undefined
      await former?.close()
      if (at === undefined) return
      this.#door = await LanDoor.open({
        at,
        address,
        port,
        ttl,
        guard,
        onShutOut: from => this.#handler?.shutOut?.(from),
      })
    }
    if (wanted === undefined) this.#door.listenEverywhere()
  }

  /** Undefined while the host has no usable address in the IP version of `address`. */
  async #lanInterface(address: string): Promise<InterfaceAddress | undefined> {
    try {
      const at = await addressFor({ interface: this.#options.interface, address, port: this.#options.port })
      // The guard also remembers the address, so that it knows this host's knocks if the address vanishes at once.
      return !at.loopback && this.#options.guard.isHere(at.address) ? at : undefined
    } catch (error) {
      if (error instanceof TuttiError && error.code === 'ERR_TUTTI_INTERFACE') return undefined
      throw error
    }
  }

  #report(error: unknown): void {
    if (error instanceof NoLink || messageOf(error) === this.#problem) return
    this.#problem = messageOf(error)
    this.#options.warn?.(`This member may not notice a group of the same name on another host. ${this.#problem}`)
  }

  async #closeDoor(): Promise<void> {
    await this.#placing
    await this.#door?.close()
  }
}
