import { FEWER_PACKETS, hasFeature } from '../../wire/features.js'
import { serversIn, type Topology } from '../../wire/topology.js'
import type { AgreedView } from '../../wire/view-codec.js'
import type { ClientSigns } from '../membership/failure/failure-detector.js'

/** An exclusion needs two suspicions. With this many voters, every quorum has two members that watch all clients. */
const VOTERS_MIN = 3
/** A client stays active, or answers an active one, for this many heartbeats. That is about a second. */
const LINGERING_BEATS = 5
/** One heartbeat in this many goes to all, which is every 20 s. Gateways forget an idle path after 30 s or more. */
const KEEP_ALIVE_BEATS = 100

/**
 * Decides who gets the heartbeats of a client in a group with `peers`, where each copy is a datagram:
 * docs/internals/failure-detection.md, "Idle clients".
 *
 *      idle client ◀──▶ servers ◀──▶ active client
 *           ▲                              ▲
 *           └──────────────────────────────┘
 *
 * An *active* client needs the reports of all members, and the round trips to them. It says so in its heartbeats, which
 * go to all. An idle client sends its own heartbeats only to the servers and to the active clients.
 */
export class IdleClients implements ClientSigns {
  readonly servers: number
  readonly #self: number
  /** By rank: for how many more of this member's heartbeats that client counts as active. */
  readonly #activeBeats: Uint8Array
  #beats = 0

  /** Undefined if all members of the view send their heartbeats to all. */
  static of(view: AgreedView, topology: Topology, self: number, sendsCopies: boolean): IdleClients | undefined {
    if (!sendsCopies || topology.hasFollowers || !hasFeature(view, FEWER_PACKETS)) return undefined
    const servers = serversIn(view)
    const voters = view.members.filter(({ voter }) => voter).length
    return voters >= VOTERS_MIN && topology.size - servers > 1
      ? new IdleClients(topology.size, servers, self)
      : undefined
  }

  private constructor(size: number, servers: number, self: number) {
    this.servers = servers
    this.#self = self
    this.#activeBeats = new Uint8Array(size)
    // The first heartbeats of a view measure the round trips, and make the relay test the paths.
    this.onActive(self)
  }

  get isActive(): boolean {
    return this.#self >= this.servers && this.#activeBeats[this.#self] > 0
  }

  isFellow(rank: number): boolean {
    return this.#self >= this.servers && rank >= this.servers && rank !== this.#self
  }

  /** That member, which may be this one, has sent messages or waits for reports. */
  onActive(rank: number): void {
    this.#activeBeats[rank] = LINGERING_BEATS
  }

  /** Counts a heartbeat of this member. Returns the ranks to which it goes, or null for all. */
  takeReceivers(): number[] | null {
    const beats = this.#activeBeats
    if (this.#self < this.servers) return null
    const isToAll = ++this.#beats % KEEP_ALIVE_BEATS === 0 || this.isActive
    const receivers = isToAll ? null : [...beats.keys()].filter(rank => rank < this.servers || beats[rank] > 0)
    for (let rank = this.servers; rank < beats.length; rank++) if (beats[rank] > 0) beats[rank]--
    return receivers
  }
}
