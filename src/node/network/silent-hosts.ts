import type { Endpoint } from '../../base/types.js'
import { MEMBERS_MAX } from '../../wire/limits.js'
import { PRESENT_MS } from '../../wire/timing.js'
import { hostOf, isLoopback } from '../addresses/interfaces.js'

/** How long Linux keeps the packets for an address that it cannot resolve. */
const RESOLVE_MS = 3_000
/** What each kind of traffic may occupy: a fifth of the send buffer that Linux grants to ordinary users by default. */
const SHARE_BYTES = 85_000
/** About what Linux charges for a packet, besides its length. */
const OVERHEAD_BYTES = 900
/** How long the host of a member may take to answer a probe. */
const ANSWER_MS = 400
const HOSTS_MAX = 4 * MEMBERS_MAX
const NEVER = Number.NEGATIVE_INFINITY

/** A leaky bucket that admits about SHARE_BYTES in any RESOLVE_MS, half of them in a burst. */
export class LeakyBucket {
  emptyAtMs = NEVER

  admit(packets: number, packetBytes: number, nowMs: number): boolean {
    if (this.emptyAtMs >= nowMs + RESOLVE_MS) return false
    const share = (packets * (packetBytes + OVERHEAD_BYTES)) / SHARE_BYTES
    this.emptyAtMs = Math.max(this.emptyAtMs, nowMs) + 2 * RESOLVE_MS * share
    return true
  }
}

class Host {
  heardAtMs = NEVER
  /** When the first probe left that it has not answered. */
  probedAtMs = Number.POSITIVE_INFINITY
  hasMember = false
  /** Apart, so that a busy view cannot crowd out the searches. */
  readonly buckets = { search: new LeakyBucket(), view: new LeakyBucket() }

  /** A member's silence alone means nothing: a follower sends nothing to most of the others. */
  isSilent(nowMs: number): boolean {
    return this.hasMember ? nowMs >= this.probedAtMs + ANSWER_MS : nowMs >= this.heardAtMs + PRESENT_MS
  }
}

/**
 * Limits the packets for hosts that do not answer. Linux queues up to 208 KiB for each address that it cannot resolve,
 * and charges them to the sending socket. Two hosts that are switched off would block the packets for all others.
 */
export class SilentHosts {
  /**
   * While this host's link is down, no other host gets any packet. An ARP request that is pending when the link returns
   * would hold all packets back until its next attempt, for up to a second.
   */
  isLinkDown = false
  readonly #own: string
  readonly #hosts = new Map<string, Host>()
  /** The last result of `answering` for each list, because the sender prepares its system call once for a list. */
  readonly #answering = new WeakMap<readonly Endpoint[], readonly Endpoint[]>()

  /** @param own  the address of this port */
  constructor(own: string) {
    this.#own = own
  }

  onHeard(from: Endpoint, nowMs: number): void {
    const host = this.#hostAt(from)
    if (host === undefined) return
    host.heardAtMs = nowMs
    host.probedAtMs = Number.POSITIVE_INFINITY
  }

  /** Whether a probe may leave. It needs no bucket, because it has a socket of its own. */
  admitProbe(to: Endpoint, nowMs: number): boolean {
    const host = this.#hostAt(to)
    if (host !== undefined) host.probedAtMs = Math.min(host.probedAtMs, nowMs)
    return host === undefined || !this.isLinkDown
  }

  /** Sets the endpoints that the failure detector watches. */
  setMembers(members: readonly Endpoint[]): void {
    const theirs = new Set(members.map(member => this.#hostAt(member)))
    for (const host of this.#hosts.values()) {
      host.hasMember = theirs.has(host)
      host.probedAtMs = Number.POSITIVE_INFINITY
    }
  }

  isSilent(to: Endpoint, nowMs: number): boolean {
    const host = this.#hostAt(to)
    return host !== undefined && (this.isLinkDown || host.isSilent(nowMs))
  }

  /** The targets whose hosts are not silent. */
  answering(targets: readonly Endpoint[], nowMs: number): readonly Endpoint[] {
    if (!targets.some(to => this.isSilent(to, nowMs))) return targets
    const current = targets.filter(to => !this.isSilent(to, nowMs))
    const last = this.#answering.get(targets)
    if (last?.length === current.length && last.every((to, i) => to === current[i])) return last
    this.#answering.set(targets, current)
    return current
  }

  /** Whether a packet may go to a silent host. All of them share the buckets equally. */
  admit(to: Endpoint, traffic: 'search' | 'view', bytes: number, nowMs: number): boolean {
    if (this.isLinkDown) return false
    const bucket = this.#hostAt(to)!.buckets[traffic]
    let sharers = 0
    for (const host of this.#hosts.values()) if (host.isSilent(nowMs)) sharers++
    return bucket.admit(sharers, bytes, nowMs)
  }

  /** Forgets the hosts with which nothing has been exchanged lately. */
  prune(nowMs: number): void {
    for (const [address, { hasMember, heardAtMs, buckets }] of this.#hosts) {
      const usedAtMs = Math.max(heardAtMs, buckets.search.emptyAtMs, buckets.view.emptyAtMs)
      if (!hasMember && nowMs >= usedAtMs + PRESENT_MS) this.#hosts.delete(address)
    }
  }

  /** Undefined for this host, and while forged sources have filled the table. */
  #hostAt({ address }: Endpoint): Host | undefined {
    if (address === this.#own) return undefined
    let host = this.#hosts.get(address) ?? this.#hosts.get(hostOf(address))
    if (host !== undefined || isLoopback(address) || this.#hosts.size >= HOSTS_MAX) return host
    host = new Host()
    this.#hosts.set(hostOf(address), host)
    return host
  }
}
