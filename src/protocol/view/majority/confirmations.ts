import { CHANGES_TAG, readTag } from '../../../wire/channel-tags.js'
import { FEWER_PACKETS, hasFeature } from '../../../wire/features.js'
import type { tutti } from '../../../wire/generated/control.js'
import {
  CHANNEL,
  DATA,
  DURABLE,
  flagsOf,
  HEADER_BYTES,
  kindOf,
  lengthOf,
  OK,
  orderOf,
  rankOf,
  validateHeader,
  viewTagOf,
} from '../../../wire/header.js'
import { ORDER_RUNS } from '../../../wire/order.js'
import { readRuns } from '../../../wire/order-runs.js'
import { distance } from '../../../wire/seqno.js'
import type { AgreedView } from '../../../wire/view-codec.js'
import type { FeedbackOptions } from '../feedback.js'
import { Confirmer, type ConfirmerOptions } from './confirmer.js'
import { Redundancy } from './redundancy.js'
import { RUNS_MAX, runPackets } from './run-packets.js'
import type { SeatMajority } from './seat-majority.js'

/** Whether the sequencer confirms for all. If all members have seats, they save a hop by telling each other. */
export const sequencerConfirms = (view: AgreedView, { ranks }: SeatMajority): boolean =>
  hasFeature(view, FEWER_PACKETS) && ranks.includes(0) && ranks.length < view.members.length

interface Options extends ConfirmerOptions {
  readonly groupTag: number
  /** Takes a packet of the sequencer's stream. */
  onPacket(packet: Uint8Array, nowMs: number): void
  /** `durableIndex` has risen. */
  onDurable(): void
}

/** What a member knows of the disks in a view whose sequencer confirms: docs/internals/majority.md. */
export class SequencerConfirmations {
  /** The last delivered message whose sender waits for the disks, and the last such message of this member. */
  awaitedIndex = -1
  ownAwaitedIndex = -1
  /** A quorum has this view on disk, and the messages up to this index. */
  durableIndex = -1
  /** Exists at the sequencer. */
  readonly confirmer: Confirmer | undefined
  /** The channels for which this member is lazy. */
  readonly lazyChannels = new Set<number>()
  /** The last packet that has arrived and that this member acts on at its commit. -1: there is none. */
  #promptRank = -1
  #promptSeq = 0
  readonly #parts: FeedbackOptions
  readonly #options: Options
  readonly #redundancy: Redundancy

  constructor(parts: FeedbackOptions, options: Options) {
    this.#parts = parts
    this.#options = options
    this.#redundancy = new Redundancy(parts)
    this.confirmer = parts.rank === 0 ? new Confirmer(parts, options, this.#redundancy) : undefined
  }

  /** Whether the sequencer tells this member of the packets that wait here only when they are durable. */
  get waitsForSync(): boolean {
    const { delivery, rank } = this.#parts
    if (this.#options.view.members[rank].hasLog) return false
    return this.#promptRank < 0 || distance(this.#promptSeq, delivery.deliveredUpTo(this.#promptRank)) <= 0
  }

  /** See `OrderedDeliveryOptions.onQueued`. */
  onQueued(origin: number, seq: number, bytes: Uint8Array, at: number): void {
    const flags = flagsOf(bytes, at)
    const channel = flags & CHANNEL ? readTag(bytes, at, at + HEADER_BYTES) : 0
    const isAwaited = (flags & DURABLE) !== 0
    this.confirmer?.rounds.onPacket(channel, isAwaited)
    const isLazy = channel === CHANGES_TAG || this.lazyChannels.has(channel)
    if (isLazy && (isAwaited || origin !== this.#parts.rank)) return
    this.#promptRank = origin
    this.#promptSeq = seq
  }

  /** See `OrderedDeliveryOptions.onOrdered`. */
  onOrdered(origin: number, channel: number, isAwaited: boolean, index: number): void {
    this.confirmer?.onOrdered(origin, channel, isAwaited, index)
    if (!isAwaited) return
    this.awaitedIndex = index
    if (origin === this.#parts.rank) this.ownAwaitedIndex = index
  }

  /** Member `rank` has missed packets of this one. */
  onNack(rank: number): void {
    if (this.#options.majority.ranks.includes(rank)) this.#redundancy.onLoss()
  }

  /** Packets have left. Under loss, the seats get a tail probe right behind a lone one. */
  onSent(): void {
    const { delivery, out, contacts, rank } = this.#parts
    // With multicast, the probe would arrive at another socket, and could overtake the packet.
    if (delivery.totalWaiting !== 1 || !this.#options.sendsCopies) return
    const seats = this.#options.majority.ranks.filter(seat => seat !== rank).map(seat => contacts.endpoints[seat])
    this.#redundancy.sendIfLossy(seats, { announce: { last: out.window.last } })
  }

  /** Tells the sequencer what this member has on disk. */
  announceStored(stored: tutti.Stored.$Properties): void {
    if (this.confirmer === undefined) this.#redundancy.send(this.#parts.contacts.endpoints[0], { stored })
  }

  /**
   * Member `rank` has waited in vain. Every seat answers, because the sequencer's link may be the bad one.
   * @param received  how far that member has the sequencer's stream
   */
  answer(rank: number, received: number): void {
    if (this.confirmer !== undefined) return this.confirmer.answer(rank, received)
    const { incoming, delivery, contacts, control } = this.#parts
    const { window } = incoming.open(0)
    const runs = runPackets(window, window.received, Math.min(distance(window.received, received), RUNS_MAX))
    control(contacts.endpoints[rank], { confirm: { runs, committed: delivery.committed } })
  }

  /** Returns false if the frame is malformed. */
  onConfirm(rank: number, { runs, committed, durable }: tutti.Confirm.$Properties, nowMs: number): boolean {
    const isFromSeat = this.#options.majority.ranks.includes(rank) && this.confirmer === undefined
    const isValid = isFromSeat && Number.isSafeInteger(committed) && Number.isSafeInteger(durable ?? 0)
    if (!isValid || !runs!.every(this.#isRun)) return false
    for (const packet of runs!) this.#options.onPacket(packet, nowMs)
    // This frame comes long after the packets that it places, so the missing ones are probably lost.
    const onPlaced = (origin: number, last: number): void => {
      if (origin < this.#parts.topology.size) this.#parts.onAnnounced(origin, last, 0)
    }
    for (const packet of runs!) readRuns(packet, 0, onPlaced)
    this.#parts.delivery.onCommitted(committed!)
    if (durable == null || durable <= this.durableIndex) return true
    this.durableIndex = durable
    this.#options.onDurable()
    return true
  }

  readonly #isRun = (packet: Uint8Array): boolean => {
    const { groupTag, view } = this.#options
    if (validateHeader(packet, 0, packet.length, groupTag) !== OK || lengthOf(packet, 0) !== packet.length) return false
    const isOfSequencer = kindOf(packet, 0) === DATA && viewTagOf(packet, 0) === view.tag && rankOf(packet, 0) === 0
    return isOfSequencer && orderOf(packet, 0) === ORDER_RUNS
  }
}
