import { setTimeout as sleep } from 'node:timers/promises'
import { throwIfAborted } from '../../base/async.js'
import { attempt } from '../../base/errors.js'
import { forwardingTo, NetworkDecorator } from '../../base/network-decorator.js'
import type { NetworkHandler, NetworkPort } from '../../base/ports.js'
import type { Endpoint } from '../../base/types.js'
import { isSame } from '../../wire/endpoints.js'
import { MEMBERS_MAX } from '../../wire/limits.js'
import { PRESENT_MS } from '../../wire/timing.js'
import { addressFor, addressProblemOf, LINK_POLL_MS, linkProblemOf, NoLink } from '../addresses/interface-choice.js'
import {
  deviceOf,
  hostOf,
  type InterfaceAddress,
  interfaceAddresses,
  interfaceTo,
  isHostOnly,
  isLinkLocal,
  isLoopback,
  isOnNetwork,
  isSameAddress,
  stateOf,
} from '../addresses/interfaces.js'
import { IPv6Watch } from '../addresses/ipv6-watch.js'
import { PeerResolver, type PeerResolverOptions, REPORT_MS } from '../addresses/peer-resolver.js'
import { everySecond } from '../process/every-second.js'
import { openUdpNetwork, type UdpNetwork, type UdpNetworkOptions } from './udp-network.js'

/**
 * Longest random wait before a port moves. Two members that hear each other on different interfaces must not change
 * places.
 */
const HESITATION_MS_MAX = 2_000
/** How long a port waits for a member of its host to come over, before it moves there itself. */
const PATIENCE_MS = 3_000
/** How long a link that is back remains the reason why calls wait: the members have yet to hear each other. */
const AFTERMATH_MS = 2_000
/**
 * How long a port that has moved keeps its old endpoint bound. A member that moves at the same time misses the first
 * announcement, and would take a refused probe for this member's death.
 */
const LINGER_MS = 500
/** The port reports a failure once this many looks in a row have failed. */
const FAILED_LOOKS = 5
/** A port without multicast resubscribes in each of this many seconds, and from then on at this interval. */
const RESUBSCRIBE_SECONDS = 4

export interface MovingNetworkOptions extends Omit<UdpNetworkOptions, 'peers'>, Partial<PeerResolverOptions> {
  /** Called once for each reason why the port has to wait long before it opens. If it throws, opening fails. */
  readonly onLinkAwaited?: (problem: string) => void
  /** Called when the open port loses its link or meets a duplicate address, and with undefined when it has a link. */
  readonly onLinkChanged?: (problem: string | undefined) => void
  /** Called once if the port multicasts by IPv4, although the named interface reaches other hosts only by IPv6. */
  readonly onIPv6Only?: (name: string) => void
}

/**
 * Opens the port of a member or an observer, which follows its host and its group: docs/internals/network.md, "Moving".
 */
export async function openMovingNetwork(options: MovingNetworkOptions): Promise<NetworkPort> {
  const { peers } = options
  const resolver = peers && new PeerResolver({ ...options, peers })
  try {
    await resolver?.first()
    await options.guard?.checkPeers(resolver?.endpoints ?? [])
    throwIfAborted(options.guard?.alarm.rejection)
    return new MovingNetwork(options, resolver, await openOnceLinked(options, resolver?.endpoints))
  } catch (error) {
    resolver?.close()
    throw error
  }
}

async function openOnceLinked(options: MovingNetworkOptions, peers?: readonly Endpoint[]): Promise<UdpNetwork> {
  let reported: string | undefined
  for (let waitedMs = 0; ; waitedMs += LINK_POLL_MS) {
    try {
      return await openUdpNetwork({ ...options, peers })
    } catch (error) {
      if (!(error instanceof NoLink) || options.isObserver) throw error
      if (waitedMs >= REPORT_MS && error.message !== reported) {
        reported = error.message
        options.onLinkAwaited?.(reported)
      }
    }
    await sleep(LINK_POLL_MS)
    throwIfAborted(options.signal)
  }
}

/** Where the other members of the view run. */
type PeerLocation = 'nowhere' | 'on this host' | 'on other hosts'

/** A member of this host on another interface, which should come over. It has been heard without a break. */
interface AwaitedNeighbour {
  readonly at: InterfaceAddress
  readonly sinceMs: number
  readonly heardAtMs: number
}

/**
 * A port that replaces its sockets when they break, or when another address is more likely to reach the group. It stays
 * where it is while other hosts are heard, and treats a link that is down as packet loss.
 */
class MovingNetwork extends NetworkDecorator<UdpNetwork> {
  readonly #options: MovingNetworkOptions
  readonly #resolver: PeerResolver | undefined
  readonly #ipv6Watch: IPv6Watch | undefined
  #handler: NetworkHandler | undefined
  #stopLooking: (() => void) | undefined
  /** The arguments of `reach` for the last view, and whether the member still has it. */
  #view: { endpoints: readonly Endpoint[]; packetBytes?: number; takesCopies?: boolean; isLost: boolean } = {
    endpoints: [],
    isLost: true,
  }
  #peerLocation: PeerLocation = 'nowhere'
  /** Where the member has last met other hosts. */
  #home: InterfaceAddress | undefined
  /** The address before the last move, which a view may still have for the members of this host. */
  #formerAddress: string | undefined
  /** The interface from which the group is received, and when to move there. */
  #next: { readonly at: InterfaceAddress; readonly atMs: number } | null = null
  #awaited: AwaitedNeighbour | undefined
  /** The last loss of the link. It has no end while it lasts. */
  #outage: { readonly problem: string; endedAtMs?: number } | undefined
  /** The report of the duplicate address that the port would like to use. */
  #duplicate: string | undefined
  #linkPoll: NodeJS.Timeout | undefined
  #looking: Promise<void> | undefined
  #failedLooks = 0
  /** Number of looks since a multicast of another host has arrived; with `peers`, any of its datagrams. */
  #quietLooks = 0
  /** The interfaces of senders. Finding one takes too long to repeat it for each datagram of a busy group. */
  readonly #interfaces = new Map<string, InterfaceAddress | undefined>()

  constructor(options: MovingNetworkOptions, resolver: PeerResolver | undefined, current: UdpNetwork) {
    super(current)
    this.#options = options
    this.#resolver = resolver
    if (options.onIPv6Only && resolver === undefined && current.at.family === 4)
      this.#ipv6Watch = new IPv6Watch(options.interface, options.onIPv6Only)
  }

  override get linkProblem(): string | undefined {
    const { problem, endedAtMs = Number.POSITIVE_INFINITY } = this.#outage ?? {}
    return performance.now() < endedAtMs + AFTERMATH_MS ? problem : undefined
  }

  start(handler: NetworkHandler): void {
    this.#handler = handler
    this.#startCurrent(handler)
    attempt(() => this.#ipv6Watch?.tick())
    this.#stopLooking = everySecond(second => this.#beginLook(() => this.#look(second)))
    this.#resolver?.follow(this)
  }

  setPeers(peers: readonly Endpoint[]): void {
    this.inner.setPeers(peers)
    void this.#options.guard?.checkPeers(peers)
  }

  override reach(endpoints: readonly Endpoint[], packetBytes?: number, takesCopies?: boolean): void {
    this.#view =
      endpoints.length > 0 ? { endpoints, packetBytes, takesCopies, isLost: false } : { ...this.#view, isLost: true }
    const peerLocation = this.#peerLocationIn(endpoints)
    // Members of one host do not resubscribe, so a switch may have forgotten them by the time that another host joins.
    if (this.#peerLocation === 'on this host' && peerLocation === 'on other hosts')
      this.#quietLooks = Math.min(this.#quietLooks, 1)
    this.#peerLocation = peerLocation
    this.#resolver?.onView(this.#peerLocation === 'nowhere')
    this.inner.reach(endpoints, packetBytes, takesCopies)
    // Before the start, the view is that of the log.
    if (this.#peerLocation !== 'on other hosts' || this.#handler === undefined) return
    // A neighbour that has other hosts will not come, and those hosts are on its interface.
    const at = this.#home === undefined ? this.#awaitedNow()?.at : undefined
    if (at && endpoints.some(({ address }) => hostOf(address) === at.address))
      return this.#beginLook(() => this.#follow(at))
    if (!this.inner.at.loopback) this.#home = this.inner.at
    this.#stay()
  }

  async close(): Promise<void> {
    this.#handler = undefined
    this.#stopLooking?.()
    clearTimeout(this.#linkPoll)
    this.#resolver?.close()
    await Promise.all([this.inner.close(), this.#looking])
  }

  #peerLocationIn(endpoints: readonly Endpoint[]): PeerLocation {
    if (endpoints.length <= 1) return 'nowhere'
    const own = [this.inner.at, ...(attempt(interfaceAddresses) ?? [])].map(({ address }) => address)
    const isHere = (address: string): boolean => own.includes(address) || address === this.#formerAddress
    return endpoints.every(({ address }) => isHere(hostOf(address))) ? 'on this host' : 'on other hosts'
  }

  /** Whether the port may follow its group's multicast to any interface. */
  get #mayChoose(): boolean {
    return this.#options.interface === undefined && this.#resolver === undefined
  }

  get #udpOptions(): UdpNetworkOptions {
    return { ...this.#options, peers: this.#resolver?.endpoints }
  }

  #startCurrent(handler: NetworkHandler): void {
    this.inner.start({
      ...forwardingTo(handler),
      datagram: this.#receive,
      failed: error => {
        if (attempt(() => this.#checkLink()) !== null) handler.failed(error)
      },
    })
    // If this fails, so does the next look, which reports it.
    if (this.#peerLocation === 'nowhere') attempt(() => this.#listenElsewhere())
  }

  readonly #receive: NetworkHandler['datagram'] = (bytes, from, isMulticast, slab, isLast) => {
    if ((isMulticast || this.#resolver !== undefined) && from.address !== this.inner.endpoint.address) {
      // Without FFI, a socket also receives from the interfaces on which other sockets of its host listen.
      const isSearching =
        this.#mayChoose && (this.#peerLocation !== 'on other hosts' || this.inner.memberships?.hasOthers)
      if (isSearching && this.#planMove(bytes, from)) return
      this.#quietLooks = 0
    }
    this.#handler?.datagram(bytes, from, isMulticast, slab, isLast)
  }

  /** Schedules a move if the datagram came from another interface. Returns whether to drop the datagram. */
  #planMove(bytes: Uint8Array, { address }: Endpoint): boolean {
    if (this.#interfaces.size > MEMBERS_MAX) this.#interfaces.clear()
    if (!this.#interfaces.has(address))
      this.#interfaces.set(
        address,
        isOnNetwork(address, this.inner.at) ? undefined : attempt(() => interfaceTo(address)),
      )
    const at = this.#interfaces.get(address)
    if (at === undefined || !this.#mayMoveTo(at)) return false
    // A member of this host that has yet to leave the bridge must not call the others back.
    if (address === at.address && isHostOnly(at) && this.#peerLocation === 'on this host') return false
    // The handler drops such a datagram, and may warn about it.
    if (this.#handler?.isAuthentic?.(bytes) === false) return false
    if (address === at.address && !isHostOnly(at) && !isHostOnly(this.inner.at)) return this.#meetNeighbour(at)
    this.#next ??= { at, atMs: performance.now() + Math.random() * HESITATION_MS_MAX }
    return true
  }

  /**
   * Meets a member of this host that uses the interface `at`. If both moved, they could swap places for ever. So only
   * the one with the higher address moves, at once. If it stays, it has named its interface, and the other one follows.
   * Meanwhile they hear each other, so that neither founds a second group. Returns whether to drop the datagram.
   */
  #meetNeighbour(at: InterfaceAddress): boolean {
    if (at.address > this.inner.at.address) {
      const nowMs = performance.now()
      const sinceMs = this.#awaitedNow()?.sinceMs ?? nowMs
      this.#awaited = { at, sinceMs, heardAtMs: nowMs }
      if (nowMs < sinceMs + PATIENCE_MS) return this.#next !== null
    }
    this.#beginLook(() => this.#follow(at))
    // A joiner asks again from its new place.
    return this.#view.isLost
  }

  #awaitedNow(): AwaitedNeighbour | undefined {
    return this.#awaited && performance.now() < this.#awaited.heardAtMs + PRESENT_MS ? this.#awaited : undefined
  }

  #mayMoveTo(at: InterfaceAddress): boolean {
    const current = this.inner.at
    const wouldStrand = isHostOnly(at) && this.#home !== undefined && !isHostOnly(this.#home)
    return at.isMulticast && at.family === current.family && deviceOf(at) !== deviceOf(current) && !wouldStrand
  }

  #listenElsewhere(): void {
    if (this.#mayChoose) this.inner.memberships?.setOthers(interfaceAddresses().filter(at => this.#mayMoveTo(at)))
  }

  #stay(): void {
    this.#next = null
    this.inner.memberships?.setOthers([])
  }

  /** Returns the port's interface as it is now, or null if its link or address is gone, and reports a change. */
  #checkLink(): InterfaceAddress | null {
    const { at } = this.inner
    const current = at.loopback
      ? at
      : interfaceAddresses().find(each => isSameAddress(each, at) && stateOf(each) === 'usable')
    const wasDown = this.#outage !== undefined && this.#outage.endedAtMs === undefined
    if (current === undefined && !wasDown) {
      this.#outage = { problem: linkProblemOf(at.name) }
      this.#options.onLinkChanged?.(this.#outage.problem)
    } else if (current !== undefined && wasDown) {
      this.#outage!.endedAtMs = performance.now()
      this.#options.onLinkChanged?.(undefined)
    }
    this.inner.setLinkDown(current === undefined)
    clearTimeout(this.#linkPoll)
    if (current === undefined && this.#handler !== undefined)
      this.#linkPoll = setTimeout(() => attempt(() => this.#checkLink()), LINK_POLL_MS).unref()
    return current ?? null
  }

  /** Does nothing while another look is under way. */
  #beginLook(look: () => Promise<void>): void {
    this.#looking ??= this.#tryLook(look).finally(() => {
      this.#looking = undefined
    })
  }

  /** The next look tries again. Even the list of interfaces can fail, while the process has no free file descriptor. */
  async #tryLook(look: () => Promise<void>): Promise<void> {
    try {
      await look()
      this.#failedLooks = 0
    } catch (error) {
      if (!(error instanceof NoLink) && ++this.#failedLooks === FAILED_LOOKS) this.#handler?.failed(error as Error)
    }
  }

  async #look(second: number): Promise<void> {
    this.#ipv6Watch?.tick()
    this.#interfaces.clear()
    const quietLooks = this.#quietLooks++
    const { at, isBroken } = this.inner
    const current = this.#checkLink()
    const isUp = current !== null
    // A device that was made again has another index.
    if (isUp && (isBroken || current.scopeId !== at.scopeId)) return this.#moveTo(current)
    if (isUp && quietLooks === 0 && this.#peerLocation === 'on other hosts') return this.#stay()
    const isRenewalDue = quietLooks > 0 && (quietLooks <= RESUBSCRIBE_SECONDS || second % RESUBSCRIBE_SECONDS === 0)
    const needsSwitch = this.#peerLocation !== 'on this host' && !at.loopback
    // If a socket leaves by an address that is gone, Linux keeps the device in the group, and never reports it again.
    if (isUp && isRenewalDue && needsSwitch) this.inner.memberships?.renew()
    this.#listenElsewhere()
    if (this.#next !== null && performance.now() >= this.#next.atMs) return this.#follow(this.#next.at)
    if (!this.#mayBeMisplaced(isUp, quietLooks > 0)) return
    const best = await addressFor(this.#udpOptions, this.#home)
    if (best.family !== at.family) return
    this.#reportDuplicate(best)
    if (!isSameAddress(best, at)) await this.#moveTo(best)
  }

  /** Unlike a link that is down, a duplicate address never recovers by itself. */
  #reportDuplicate(at: InterfaceAddress): void {
    const problem = stateOf(at) === 'duplicate' ? addressProblemOf(at) : undefined
    const isNew = problem !== undefined && problem !== this.#duplicate
    this.#duplicate = problem
    if (isNew) this.#options.onLinkChanged?.(problem)
  }

  /** Whether to choose the address again. @param isQuiet  no other host has been heard for a second */
  #mayBeMisplaced(isUp: boolean, isQuiet: boolean): boolean {
    const listsOtherHosts = this.#resolver?.endpoints.some(({ address }) => !isLoopback(address))
    // The interface may have got the address that `peers` lists only after another one.
    if (this.#options.interface !== undefined) return !isUp || (listsOtherHosts === true && isQuiet)
    // While the names of other hosts are unknown, the remaining peers would lead to loopback.
    if (listsOtherHosts === false) return !isUp && this.#home === undefined
    const knowsHosts = this.#resolver !== undefined || this.#home !== undefined
    const { at } = this.inner
    // Every link has a link-local IPv6 address before it has any other, even the link to a container.
    return !isUp || (knowsHosts ? isQuiet : isHostOnly(at) || (at.family === 6 && isLinkLocal(at)))
  }

  /** Moves to an interface from which the group has been heard. */
  #follow(at: InterfaceAddress): Promise<void> {
    this.#home = at
    this.#awaited = undefined
    return this.#moveTo(at)
  }

  async #moveTo(at: InterfaceAddress): Promise<void> {
    this.#next = null
    const last = this.inner
    if (at.address === last.at.address) await last.close()
    const next = await openUdpNetwork(this.#udpOptions, { at, port: last.endpoint.port })
    const handler = this.#handler
    if (handler === undefined) return next.close()
    const closing = last.close(LINGER_MS)
    this.inner = next
    this.#formerAddress = last.at.address
    this.#quietLooks = 0
    this.#startCurrent(handler)
    next.reach(this.#view.endpoints, this.#view.packetBytes, this.#view.takesCopies)
    if (this.#view.isLost) next.reach([])
    handler.resized?.()
    if (!isSame(next.endpoint, last.endpoint)) handler.moved?.(next.endpoint)
    try {
      this.#checkLink()
    } finally {
      await closing
    }
  }
}
