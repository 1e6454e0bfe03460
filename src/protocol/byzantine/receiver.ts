import type { Endpoint } from '../../base/types.js'
import {
  ARRIVAL_REQUEST,
  CONTROL,
  DATA,
  DROP_CAUSES,
  flagsOf,
  HEADER_BYTES,
  kindOf,
  lengthOf,
  OK,
  validateHeader,
} from '../../wire/header.js'
import { type Counters, countDrop, noteSource } from '../contract/counters.js'
import type { ByzantineEpoch } from './epochs/epoch.js'
import type { ByzantineFrame } from './messages.js'
import type { ByzantinePeer } from './peers.js'
import type { ContentStore } from './transport/content-store.js'
import { byzantineTagOf } from './transport/group-tag.js'
import { FrameReader, numberOf, streamOf } from './transport/packets.js'

export interface ByzantineReceiverSink {
  /** @param peer  undefined unless a status has bound the endpoint to a member of this group */
  onFrame(frame: ByzantineFrame, peer: ByzantinePeer | undefined, from: Endpoint): void
  /** A download is complete. */
  onContent(): void
  /** Is offered each datagram that is not of this protocol. Returns whether it has a use for it. */
  takeForeign(datagram: Uint8Array, from: Endpoint): boolean
}

/**
 * Splits datagrams into packets, and finds their sender by its endpoint. DATA packets go to the content store, and
 * CONTROL packets become frames. Everything else is counted and dropped.
 */
export class ByzantineReceiver {
  readonly #groupTag: number
  readonly #content: ContentStore
  readonly #counters: Counters
  readonly #sink: ByzantineReceiverSink
  /** Reads the frames from endpoints that no status has bound to a member yet. */
  readonly #reader = new FrameReader()

  constructor(group: string, content: ContentStore, counters: Counters, sink: ByzantineReceiverSink) {
    this.#groupTag = byzantineTagOf(group)
    this.#content = content
    this.#counters = counters
    this.#sink = sink
  }

  receive(datagram: Uint8Array, from: Endpoint, epoch: ByzantineEpoch, nowMs: number): void {
    const counters = this.#counters
    const { droppedPackets } = counters
    this.#read(datagram, from, epoch, nowMs)
    if (counters.droppedPackets > droppedPackets) noteSource(counters, from, counters.droppedPackets - droppedPackets)
  }

  /** Sends the reports that DATA packets have requested. The congestion control of their senders waits for them. */
  reportArrivals(epoch: ByzantineEpoch, reachable: readonly ByzantinePeer[]): void {
    for (const peer of reachable) {
      for (const arrivals of peer.arrivals) {
        const report = arrivals.takeReport()
        if (report !== null) epoch.send(peer, { report })
      }
    }
  }

  #read(bytes: Uint8Array, from: Endpoint, epoch: ByzantineEpoch, nowMs: number): void {
    const counters = this.#counters
    const peer = epoch.peers.at(from)
    const member = peer?.mismatch === undefined ? peer : undefined
    if (member !== undefined) member.heardAtMs = nowMs
    for (let at = 0; at < bytes.length; at += lengthOf(bytes, at)) {
      if (peer !== undefined && nowMs < peer.ignoredUntilMs) return countDrop(counters, 'source')
      const verdict = validateHeader(bytes, at, bytes.length, this.#groupTag)
      if (verdict !== OK && at === 0 && this.#sink.takeForeign(bytes, from)) return
      if (verdict !== OK) return countDrop(counters, DROP_CAUSES[verdict])
      counters.packetsIn++
      const kind = kindOf(bytes, at)
      if (kind === CONTROL) {
        const frame = (peer?.reader ?? this.#reader).read(bytes, at)
        if (frame === null) countDrop(counters, 'control')
        else if (frame !== undefined) this.#sink.onFrame(frame, member, from)
      } else if (kind === DATA && member !== undefined) this.#readData(bytes, at, member, epoch, nowMs)
      else countDrop(counters, 'source')
    }
  }

  #readData(
    bytes: Uint8Array,
    at: number,
    { rank, arrivals }: ByzantinePeer,
    epoch: ByzantineEpoch,
    nowMs: number,
  ): void {
    const stream = streamOf(bytes, at)
    const isRequest = (flagsOf(bytes, at) & ARRIVAL_REQUEST) !== 0
    if (stream !== 0) arrivals[stream - 1]?.add(numberOf(bytes, at), isRequest)
    if (lengthOf(bytes, at) === HEADER_BYTES) return
    epoch.transmitter.noteArrival(rank, lengthOf(bytes, at), isRequest, nowMs)
    if (this.#content.receive(rank, bytes, at)) this.#sink.onContent()
  }
}
