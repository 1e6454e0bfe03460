import type { DeliveredEvent, StateEvent } from '../../base/delivery.js'
import type { Slab } from '../../base/slab.js'
import type { Endpoint } from '../../base/types.js'
import type { AgreedView } from '../../wire/view-codec.js'
import { DataTally } from './data-tally.js'
import type { EngineEvent } from './events.js'

/** A promise or a vote on the next view, which must be on disk before it counts. */
export interface PendingVote {
  readonly promised: number
  /** The last vote; null: none. */
  readonly vote: { readonly ballot: number; readonly value: AgreedView | null } | null
  /** Called when it is on disk. */
  readonly act: () => void
}

/** One member, several, or the whole group (null). */
export type Destination = Endpoint | readonly Endpoint[] | null

/** A packet or a train of packets that waits to be sent. */
export interface OutgoingDatagram {
  /** Null is the whole group. */
  readonly to: Endpoint | null
  readonly bytes: Uint8Array
  readonly offset: number
  readonly length: number
}

/** The effects of one turn of the engine. The driver carries them out in this order: datagrams, deliveries, events. */
export class Outbox {
  datagrams: OutgoingDatagram[] = []
  /** How many of this member's own packets the datagrams resend, and how many of those after lost repairs. */
  repairs = 0
  repeatedRepairs = 0
  /** Probes of endpoints that may be closed. */
  readonly probes: { readonly to: Endpoint; readonly bytes: Uint8Array }[] = []
  deliveries: (DeliveredEvent | StateEvent)[] = []
  /** Number of deliveries that are in the log. They are complete. */
  logged = 0
  /** The deliveries contain a view. */
  hasView = false
  /** A minority has closed the view, so neither these deliveries nor later ones confirm the sends in flight. */
  isUnconfirmed = false
  readonly events: EngineEvent[] = []
  /** For each 'abandoned' among the events: the number of deliveries before it. The later ones wait for it. */
  readonly ends: number[] = []
  /** Votes that must be on disk before they count, in the order in which they were cast. */
  pendingVotes: PendingVote[] = []
  readonly tally = new DataTally()
  /** Some datagrams contain control frames. */
  #hasFrames = false
  /** The slabs in which the trains lie. */
  readonly #slabs: Slab[] = []

  /** Sends a packet or a train of packets. The bytes must not change until the turn ends. */
  send(to: Endpoint | null, bytes: Uint8Array, offset: number, length: number): void {
    this.datagrams.push({ to, bytes, offset, length })
    this.tally.add(to === null, bytes, offset, length)
  }

  /** Like `send`, and holds the slab. A member that is alone acknowledges its packets before they have left. */
  sendTrain(to: Endpoint | null, slab: Slab, offset: number, length: number): void {
    slab.hold()
    this.#slabs.push(slab)
    this.send(to, slab.bytes, offset, length)
  }

  /** Sends a packet with a control frame. */
  sendFrame(to: Endpoint | null, packet: Uint8Array): void {
    this.#hasFrames = true
    this.send(to, packet, 0, packet.length)
  }

  /**
   * Whether the datagrams may leave before the turn ends. Those with messages may. A promise or a vote must wait,
   * because it is valid only together with the other effects of its turn.
   */
  get mayLeaveEarly(): boolean {
    return this.datagrams.length > 0 && !this.#hasFrames
  }

  clearDatagrams(): void {
    this.#hasFrames = false
    this.repairs = this.repeatedRepairs = 0
    this.datagrams = []
    while (this.#slabs.length > 0) this.#slabs.pop()!.release()
  }

  /** Returns the deliveries so far, and begins a new batch. */
  takeDeliveries(): (DeliveredEvent | StateEvent)[] {
    const batch = this.deliveries
    this.deliveries = []
    this.logged = 0
    this.hasView = false
    return batch
  }

  get isEmpty(): boolean {
    return this.datagrams.length + this.probes.length === 0 && this.deliveries.length === 0 && this.events.length === 0
  }

  onView(): void {
    this.hasView = true
  }

  onUnconfirmed(): void {
    this.isUnconfirmed = true
  }

  onUnconfirmedReported(): void {
    this.isUnconfirmed = false
  }
}
