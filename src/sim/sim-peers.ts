import type { PeerContact } from '../base/ports.js'
import type { Endpoint } from '../base/types.js'
import { INTERVAL_TICKS_MAX, TICK_MS } from '../node/addresses/peer-resolver.js'
import { HEARD_MS } from '../node/addresses/peer-search.js'
import { SilentHosts } from '../node/network/silent-hosts.js'
import { DEFAULT_PORT } from '../runtime/options.js'
import { isSame } from '../wire/endpoints.js'
import { isSearch } from '../wire/sealed.js'

/** What a member with `peers` needs of the simulated network. */
export interface PeerSite {
  readonly clock: { readonly nowMs: number }
  /** False in a Byzantine group, which has no failure detector. */
  readonly areMembersProbed: boolean
  /** The addresses in `peers` now. */
  lookUp(): readonly string[]
  /** Where a packet for a listed address goes: to the group's processes there, or else to a closed port. */
  endpointsAt(address: string): readonly Endpoint[]
}

/**
 * Whom a simulated member with `peers` knows: the addresses of its last look-up, and the members of its last view. It
 * follows `UdpNetwork` and the schedule of `PeerResolver`, and limits the packets for silent hosts with the real code.
 */
export class SimPeers {
  readonly #site: PeerSite
  readonly #heardAtMs = new Map<string, number>()
  #own: Endpoint
  #silent: SilentHosts
  #addresses: readonly string[] = []
  #members: readonly Endpoint[] = []
  #isAlone = true
  #lookedUpMs = -Infinity
  #intervalTicks = 1

  constructor(own: Endpoint, site: PeerSite) {
    this.#site = site
    this.#own = own
    this.#silent = new SilentHosts(own.address)
  }

  /** The addresses that the member has found at its last look-up. */
  get addresses(): readonly string[] {
    return this.#addresses
  }

  get contacts(): PeerContact[] {
    const hasAnswered = (address: string): boolean =>
      this.#members.some(member => member.address === address) ||
      this.#site.clock.nowMs - (this.#heardAtMs.get(address) ?? -Infinity) < HEARD_MS
    const others = this.#addresses.filter(address => address !== this.#own.address)
    return others.map(address => ({ endpoint: { address, port: DEFAULT_PORT }, hasAnswered: hasAnswered(address) }))
  }

  reach(endpoints: readonly Endpoint[]): void {
    if (endpoints.length > 0) this.#members = endpoints
    if (this.#site.areMembersProbed) this.#silent.setMembers(endpoints)
    this.#isAlone = endpoints.length <= 1
    this.#intervalTicks = 1
  }

  onMoved(own: Endpoint): void {
    this.#own = own
    this.#silent = new SilentHosts(own.address)
    if (this.#site.areMembersProbed) this.#silent.setMembers(this.#members)
  }

  onHeard(from: Endpoint): void {
    this.#heardAtMs.set(from.address, this.#site.clock.nowMs)
    this.#silent.onHeard(from, this.#site.clock.nowMs)
  }

  onProbe(to: Endpoint): void {
    this.#silent.admitProbe(to, this.#site.clock.nowMs)
  }

  /** The endpoints for which a multicast is meant. */
  pollTargets(isData: boolean): Endpoint[] {
    const isMember = (to: Endpoint): boolean => this.#members.some(member => isSame(member, to))
    const listed = isData ? [] : this.#pollAddresses().flatMap(address => this.#site.endpointsAt(address))
    return [...listed.filter(to => !isMember(to)), ...this.#members].filter(to => !isSame(to, this.#own))
  }

  /** Whether a datagram or a train leaves for that endpoint. */
  admit(to: Endpoint, bytes: Uint8Array, packetBytes: number): boolean {
    const { nowMs } = this.#site.clock
    if (!this.#silent.isSilent(to, nowMs)) return true
    const traffic = isSearch(bytes, 0, bytes.length) ? 'search' : 'view'
    return bytes.length <= packetBytes && this.#silent.admit(to, traffic, bytes.length, nowMs)
  }

  /** It needs no timer, because every member multicasts some control packet several times a second. */
  #pollAddresses(): readonly string[] {
    const { nowMs } = this.#site.clock
    if (nowMs < this.#lookedUpMs + this.#intervalTicks * TICK_MS) return this.#addresses
    if (!this.#isAlone) this.#intervalTicks = Math.min(2 * this.#intervalTicks, INTERVAL_TICKS_MAX)
    this.#lookedUpMs = nowMs
    this.#silent.prune(nowMs)
    this.#addresses = this.#site.lookUp()
    return this.#addresses
  }
}
