import { forwardingTo, NetworkDecorator } from '../network-decorator.js'
import type { NetworkHandler, NetworkPort } from '../ports.js'
import type { Endpoint } from '../types.js'
import { MEMBERS_MAX } from '../wire/limits.js'
import { chooseInterface, type InterfaceAddress, interfaceAddresses, interfaceTo, isSameAddress } from './interfaces.js'
import { PeerResolver, type PeerResolverOptions } from './peer-resolver.js'
import { openUdpNetwork, type UdpNetwork, type UdpNetworkOptions } from './udp-network.js'

const LOOK_MS = 1_000
/**
 * Longest random wait before a port moves. Two members that hear each other on different interfaces must not change
 * places.
 */
const HESITATION_MS_MAX = 2_000
/** The port reports a failure once this many checks in a row have found no usable address. */
const LOST_LOOKS = 5

export type MovingNetworkOptions = Omit<UdpNetworkOptions, 'peers'> & Partial<PeerResolverOptions>

/**
 * Opens the port of a member or an observer, which follows its host and its group: docs/internals/network.md, "Moving".
 */
export async function openMovingNetwork(options: MovingNetworkOptions): Promise<NetworkPort> {
  const { peers } = options
  const resolver = peers && new PeerResolver({ ...options, peers })
  try {
    await resolver?.first()
    return new MovingNetwork(options, resolver, await openUdpNetwork({ ...options, peers: resolver?.endpoints }))
  } catch (error) {
    resolver?.close()
    throw error
  }
}

/**
 * A port that can move to another network interface.
 * - If the host loses the address of the port, the port opens again with another one.
 * - While the member is alone, the port listens on every interface that carries multicast, and moves to the one from
 *   which the group is received. It leaves loopback as soon as there is another interface.
 */
class MovingNetwork extends NetworkDecorator<UdpNetwork> {
  readonly #options: MovingNetworkOptions
  readonly #resolver: PeerResolver | undefined
  #handler!: NetworkHandler
  #timer: NodeJS.Timeout | undefined
  #endpoints: readonly Endpoint[] = []
  /** The member has no view, or is the only one in it. */
  #isAlone = true
  /** The interface from which the group is received, and when to move there. */
  #next: { readonly at: InterfaceAddress; readonly atMs: number } | null = null
  #isMoving = false
  #isClosed = false
  #lostLooks = 0
  /** Number of multicast datagrams since the last look. */
  #multicasts = 0
  /** The interfaces of their senders. Finding one takes too long to repeat it for each datagram of a busy group. */
  readonly #interfaces = new Map<string, InterfaceAddress | undefined>()

  constructor(options: MovingNetworkOptions, resolver: PeerResolver | undefined, current: UdpNetwork) {
    super(current)
    this.#options = options
    this.#resolver = resolver
  }

  start(handler: NetworkHandler): void {
    this.#handler = handler
    this.#startCurrent()
    this.#timer = setInterval(() => this.#look().catch(error => this.#lookFailed(error)), LOOK_MS).unref()
    this.#resolver?.follow(this)
  }

  setPeers(peers: readonly Endpoint[]): void {
    this.inner.setPeers(peers)
  }

  override reach(endpoints: readonly Endpoint[], packetBytes?: number): void {
    this.#isAlone = endpoints.length <= 1
    this.#resolver?.viewChanged(this.#isAlone)
    if (endpoints.length > 0) this.#endpoints = endpoints
    this.inner.reach(endpoints, packetBytes)
    if (!this.#isAlone) {
      this.#next = null
      this.inner.listenOn([])
    }
  }

  close(): Promise<void> {
    this.#isClosed = true
    clearInterval(this.#timer)
    this.#resolver?.close()
    return this.inner.close()
  }

  /** The application has named no interface, so the port may choose another one. */
  get #mayChoose(): boolean {
    return this.#options.interface === undefined && this.#options.peers === undefined
  }

  #startCurrent(): void {
    const current = this.inner
    current.start({
      ...forwardingTo(this.#handler),
      datagram: this.#receive,
    })
    try {
      if (this.#mayChoose && this.#isAlone) current.listenOn(otherInterfaces(current.at))
    } catch (error) {
      this.#lookFailed(error)
    }
  }

  readonly #receive: NetworkHandler['datagram'] = (bytes, from, isMulticast, slab, isLast) => {
    if (isMulticast) {
      this.#multicasts++
      if (this.#isAlone && this.#mayChoose && this.#isElsewhere(bytes, from)) return
    }
    this.#handler.datagram(bytes, from, isMulticast, slab, isLast)
  }

  /** Whether the datagram came from another interface. If so, the port moves there soon. */
  #isElsewhere(bytes: Uint8Array, { address }: Endpoint): boolean {
    if (this.#interfaces.size > MEMBERS_MAX) this.#interfaces.clear()
    try {
      if (!this.#interfaces.has(address)) this.#interfaces.set(address, interfaceTo(address))
    } catch (error) {
      this.#lookFailed(error)
    }
    const at = this.#interfaces.get(address)
    if (at === undefined || at.loopback || at.name === this.inner.at.name) return false
    // The handler drops such a datagram, and may warn about it.
    if (this.#handler.isAuthentic?.(bytes) === false) return false
    this.#next ??= { at, atMs: performance.now() + Math.random() * HESITATION_MS_MAX }
    return true
  }

  async #look(): Promise<void> {
    this.#interfaces.clear()
    if (this.#isMoving) return
    const { at } = this.inner
    if (!hasAddress(at)) return this.#moveTo(() => this.#chosen)
    this.#lostLooks = 0
    if (this.#isAlone) await this.#search(at)
    // A switch that forgets its listeners sends no multicast. A new request to join the multicast group reminds it.
    else if (this.#multicasts === 0) this.inner.joinAgain()
    this.#multicasts = 0
  }

  /** The next look tries again. Even the list of interfaces can fail, while the process has no free file descriptor. */
  #lookFailed(error: unknown): void {
    if (++this.#lostLooks === LOST_LOOKS) this.#handler.failed(error as Error)
  }

  async #search(at: InterfaceAddress): Promise<void> {
    if (!this.#mayChoose) return
    const others = otherInterfaces(at)
    if (at.loopback && others.length > 0) return this.#moveTo(() => this.#chosen)
    const next = this.#next
    if (next !== null && performance.now() >= next.atMs) return this.#moveTo(() => next.at)
    this.inner.listenOn(others)
  }

  /** The interface that a new port would use. */
  get #chosen(): Promise<InterfaceAddress> {
    return chooseInterface(this.#options.interface, this.inner.at.family)
  }

  async #moveTo(choose: () => InterfaceAddress | Promise<InterfaceAddress>): Promise<void> {
    this.#isMoving = true
    this.#next = null
    try {
      const { address } = await choose()
      const next = await openUdpNetwork({ ...this.#options, interface: address, peers: this.#resolver?.endpoints })
      const last = this.inner
      this.inner = next
      if (this.#isClosed) return void next.close()
      last.close().catch(() => {})
      this.#startCurrent()
      next.reach(this.#endpoints)
      if (this.#isAlone) next.reach([])
      this.#handler.resized?.()
      this.#handler.moved?.(next.endpoint)
    } catch (error) {
      this.#lookFailed(error)
    } finally {
      this.#isMoving = false
    }
  }
}

const hasAddress = (at: InterfaceAddress): boolean =>
  at.loopback || interfaceAddresses().some(each => isSameAddress(each, at))

/** The other interfaces that carry multicast. */
const otherInterfaces = (at: InterfaceAddress): InterfaceAddress[] =>
  interfaceAddresses().filter(each => each.isMulticast && each.family === at.family && each.name !== at.name)
