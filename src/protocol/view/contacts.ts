import type { Endpoint } from '../../base/types.js'
import { isSame } from '../../wire/endpoints.js'
import type { AgreedView } from '../../wire/view-codec.js'
import { NEVER, type SignsOfLife } from '../membership/failure/failure-detector.js'
import type { IdleClients } from './idle-clients.js'
import { StuckReceiverDetector } from './stuck-receiver-detector.js'

/** By rank: where each member of a view receives packets, and when this member last received something from it. */
export class Contacts implements SignsOfLife {
  /** Those of the view, unless a member has moved since. */
  readonly endpoints: Endpoint[]
  readonly receivedAtMs: Float64Array
  readonly multicastAtMs: Float64Array
  readonly echoedAtMs: Float64Array
  readonly stuck: StuckReceiverDetector
  readonly clients: IdleClients | undefined

  /** @param has  whether this member holds packet `seq` of `origin` */
  constructor(
    { members }: AgreedView,
    clients: IdleClients | undefined,
    has: (origin: number, seq: number) => boolean,
  ) {
    this.clients = clients
    this.endpoints = members.map(({ endpoint }) => endpoint)
    this.receivedAtMs = new Float64Array(members.length).fill(NEVER)
    this.multicastAtMs = this.receivedAtMs.slice()
    this.echoedAtMs = this.receivedAtMs.slice()
    this.stuck = new StuckReceiverDetector(members.length, has)
  }

  /**
   * A packet with the rank of a member arrived from `from`. If another member resent it, it comes from that one's
   * endpoint, and is no sign that its original sender is alive. Returns false for data from an endpoint that no member
   * has.
   */
  onPacket(rank: number, isData: boolean, from: Endpoint, nowMs: number): boolean {
    if (!this.isFrom(rank, from)) return !isData || this.isMember(from)
    this.receivedAtMs[rank] = nowMs
    if (isData) this.onMulticast(rank, nowMs)
    return true
  }

  /** Whether `from` is the endpoint of some member. */
  isMember(from: Endpoint): boolean {
    return this.endpoints.some(endpoint => isSame(endpoint, from))
  }

  /** Whether `from` is the endpoint of member `rank`. */
  isFrom(rank: number, from: Endpoint): boolean {
    const endpoint = this.endpoints[rank]
    return endpoint !== undefined && isSame(endpoint, from)
  }

  /** Records a multicast from the member, unless full-size packets currently fail to reach it. */
  onMulticast(rank: number, nowMs: number): void {
    if (!this.stuck.isStuck(rank, nowMs)) this.multicastAtMs[rank] = nowMs
  }

  /** The member has received the status message that this one sent at `sentAtMs`. */
  onEcho(rank: number, sentAtMs: number): void {
    this.echoedAtMs[rank] = Math.max(this.echoedAtMs[rank], sentAtMs)
  }
}
