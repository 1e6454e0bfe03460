import { Delivery } from '../../base/delivery.js'
import { Slab } from '../../base/slab.js'
import type { Endpoint, SendLimit, View } from '../../base/types.js'
import { tagOfClass } from '../../wire/channel-tags.js'
import type { ControlBody } from '../../wire/control-codec.js'
import { isSame } from '../../wire/endpoints.js'
import { writeU32 } from '../../wire/header.js'
import { PREFIX_BYTES } from '../../wire/packer.js'
import { distance, plus } from '../../wire/seqno.js'
import type { AgreedView, Peer } from '../../wire/view-codec.js'
import type { SendProgress } from '../contract/events.js'
import { APPLICATION, type Lane } from '../multicast/lane.js'
import type { RoundTrip } from '../multicast/round-trip.js'
import { DIRECT_WINDOW_BYTES, DirectStream, streamTag } from '../view/direct-stream.js'
import type { Environment } from '../view/environment.js'
import type { StreamReader } from '../view/reader.js'
import { laggingReadersOf, sendLimitOf } from '../view/send-limit.js'

export interface DirectStreamsOptions extends Environment {
  readonly self: Peer
  readonly control: (to: Endpoint, tag: number, body: ControlBody) => void
}

/** Memory that a message to oneself needs besides its bytes: about the size of its objects. */
const OVERHEAD_BYTES = 512

const NOBODY: readonly Peer[] = []

/** The direct streams to the other members of the view. Each is created when it is first used. */
export class DirectStreams {
  readonly #options: DirectStreamsOptions
  readonly #streams = new Map<string, DirectStream>()
  /** The stream that was last found for a tag. In a large group several streams can have one tag. */
  readonly #byTag = new Map<number, DirectStream>()
  /** Deliveries that the application has not read, with their streams. A new stream may have replaced such a stream. */
  readonly #unread = new Map<Delivery, DirectStream>()
  /**
   * By incarnation, for the members that have come along from an earlier lineage: the lineage in which this member met
   * them. Their streams keep its tags.
   */
  #metIn = new Map<string, string>()
  /** Size of the messages to this member itself that it has not consumed. */
  #selfBytes = 0
  #isSelfAwaited = false
  #view: AgreedView | null = null
  #published!: View
  #roundTrip!: RoundTrip

  constructor(options: DirectStreamsOptions) {
    this.#options = options
  }

  get all(): IterableIterator<DirectStream> {
    return this.#streams.values()
  }

  get deadlineMs(): number {
    let deadlineMs = Number.POSITIVE_INFINITY
    for (const stream of this.#streams.values()) deadlineMs = Math.min(deadlineMs, stream.deadlineMs)
    return deadlineMs
  }

  /** Some accepted messages have not reached their receiver, or a message to this member itself was refused. */
  get isHeld(): boolean {
    for (const { out } of this.#streams.values()) if (out.isHeld || !out.isDrained) return true
    return this.#isSelfAwaited
  }

  /**
   * Like `isHeld`, for a leaver. Its services answer others to the end, so some packet may always be in flight. It
   * therefore waits only for what a stream had accepted when it first had no backlog.
   * @param isGiving  further parts of a joiner's state will follow
   */
  holdUpLeave(isGiving: boolean): boolean {
    let isAwaited = this.#isSelfAwaited
    for (const stream of this.#streams.values()) {
      const { out } = stream
      if (isGiving) stream.lastBeforeLeave = undefined
      const last = stream.lastBeforeLeave ?? (out.isHeld ? undefined : plus(out.window.last, Number(out.isPacking)))
      if (!isGiving) stream.lastBeforeLeave = last
      isAwaited ||= last === undefined || distance(last, out.received.min) > 0
    }
    return isAwaited
  }

  /** What holds direct messages back now, or null. */
  get sendLimit(): SendLimit | null {
    if (this.#streams.size === 0 && !this.#isSelfAwaited) return null
    for (const { out } of this.#streams.values()) {
      const limit = sendLimitOf(out)
      if (limit !== null) return limit
    }
    return this.#isSelfAwaited ? 'reader' : null
  }

  /** The members that keep their windows closed because they have not read. */
  get slowReaders(): readonly Peer[] {
    if (this.#streams.size === 0 && !this.#isSelfAwaited) return NOBODY
    const peers = this.#isSelfAwaited ? [this.#options.self] : []
    for (const { out, peer } of this.#streams.values())
      if (laggingReadersOf(out).length + out.blockingReaders.length > 0) peers.push(peer)
    return peers
  }

  /** Ends the streams to members that are gone. */
  install(view: AgreedView, published: View, roundTrip: RoundTrip): void {
    if (this.#metIn.size > 0 || this.#view?.lineage !== view.lineage) this.#carryOver(view)
    this.#view = view
    this.#published = published
    this.#roundTrip = roundTrip
    if (this.#streams.size === 0) return
    const staying = new Set(view.members.map(({ incarnation }) => incarnation))
    for (const incarnation of this.#streams.keys()) if (!staying.has(incarnation)) this.#closeStream(incarnation)
    for (const stream of this.#streams.values()) stream.adopt(view)
    for (const { incarnation, endpoint } of view.members) {
      const stream = this.#streams.get(incarnation)
      if (stream !== undefined && !isSame(stream.peer.endpoint, endpoint)) stream.redirect(endpoint)
    }
  }

  #carryOver(next: AgreedView): void {
    const staying = new Set(next.members.map(({ incarnation }) => incarnation))
    const companions = (this.#view?.members ?? []).filter(({ incarnation }) => staying.has(incarnation))
    const met = companions.map(({ incarnation }) => [incarnation, this.#lineageWith(incarnation)] as const)
    this.#metIn = new Map(met.filter(([, lineage]) => lineage !== next.lineage))
  }

  #lineageWith(incarnation: string): string {
    return this.#metIn.get(incarnation) ?? this.#view!.lineage
  }

  /** This member has left the lineage, to which all its direct streams belong. */
  close(): void {
    this.#view = null
    for (const incarnation of this.#streams.keys()) this.#closeStream(incarnation)
  }

  /** The position of the stream to that member. */
  progress(incarnation: string): SendProgress | undefined {
    return this.#streams.get(incarnation)?.progress
  }

  #closeStream(incarnation: string): void {
    const { received, throttle } = this.#streams.get(incarnation)!.out
    throttle.allowance?.release()
    this.#streams.delete(incarnation)
    this.#byTag.clear()
    this.#options.outbox.events.push({ type: 'receiver-left', incarnation, stable: received.min })
  }

  /** The stream to the member with that incarnation, if it is in the view. */
  to(incarnation: string): DirectStream | undefined {
    const peer = this.#view?.members.find(member => member.incarnation === incarnation)
    return peer && this.#streamTo(peer)
  }

  /** The stream of a frame with that tag from `from`, if its member is in the view. */
  of(tag: number, from: Endpoint): DirectStream | undefined {
    const known = this.#byTag.get(tag)
    if (known !== undefined && isSame(known.peer.endpoint, from)) return known
    if (tag === 0 || this.#view === null) return undefined
    const { members } = this.#view
    const self = this.#options.self.incarnation
    const hasTag = (other: string): boolean => {
      const lineage = this.#lineageWith(other)
      return other !== self && (streamTag(self, other, lineage) === tag || streamTag(other, self, lineage) === tag)
    }
    const peer = members.find(({ endpoint, incarnation }) => isSame(endpoint, from) && hasTag(incarnation))
    if (peer === undefined) return undefined
    const stream = this.#streamTo(peer)
    this.#byTag.set(tag, stream)
    return stream
  }

  #streamTo(peer: Peer): DirectStream {
    let stream = this.#streams.get(peer.incarnation)
    if (stream === undefined) {
      stream = this.#open(peer, this.#view!)
      this.#streams.set(peer.incarnation, stream)
    }
    return stream
  }

  /** The application has read direct messages. */
  consume(delivery: Delivery): void {
    const { from, first } = delivery
    const { self } = this.#options
    this.#unread.get(delivery)?.incoming.reader.consume(first)
    this.#unread.delete(delivery)
    if (from.incarnation !== self.incarnation) return
    delivery.forEach((_bytes, _offset, length) => {
      this.#selfBytes -= length + OVERHEAD_BYTES
    })
    this.#wakeSelf()
  }

  /** The application has read parked messages of that member. */
  onUnparked(incarnation: string): void {
    const stream = this.#streams.get(incarnation)
    if (stream !== undefined) stream.incoming.onReportWanted()
    this.#wakeSelf()
  }

  /** Size of the messages to this member itself that are not read, parked or not. */
  #unreadSelfBytes(): number {
    const { parked, self } = this.#options
    return this.#selfBytes + parked.of('told', self.incarnation)
  }

  #wakeSelf(): void {
    if (!this.#isSelfAwaited || this.#unreadSelfBytes() > DIRECT_WINDOW_BYTES / 2) return
    this.#isSelfAwaited = false
    this.#options.outbox.events.push({ type: 'drain' })
  }

  /**
   * Delivers a message to this member itself, which needs a window but no stream. Returns false if the window is closed
   * or there is no view.
   */
  sendToSelf(data: Uint8Array, messageClass: number, lane: Lane, check: number): boolean {
    if (this.#view === null) return false
    if (lane === APPLICATION && this.#unreadSelfBytes() >= DIRECT_WINDOW_BYTES) {
      this.#isSelfAwaited = true
      return false
    }
    this.#selfBytes += data.length + OVERHEAD_BYTES
    this.#options.counters.messagesOut++
    const bytes = new Uint8Array(PREFIX_BYTES + data.length)
    writeU32(bytes, 0, data.length)
    bytes.set(data, PREFIX_BYTES)
    const reading = { channel: tagOfClass(messageClass), check, hasSwitched: false }
    this.#deliver(this.#options.self, 1, 0, new Slab(bytes, null), 0, bytes.length, false, reading)
    return true
  }

  #open(peer: Peer, { messageBytesMax }: AgreedView): DirectStream {
    const packetBytes = Math.min(this.#options.self.packetBytes, peer.packetBytes)
    const current = { view: () => this.#view!, roundTrip: () => this.#roundTrip }
    const environment = { ...this.#options, packetBytes, messageBytesMax, ...current }
    const { outbox, counters } = this.#options
    const stream: DirectStream = new DirectStream(peer, this.#lineageWith(peer.incarnation), environment, {
      onDelivered: (slab, offset, end, count, _rank, seq, isAssembled) => {
        const { reader } = stream.incoming
        const last = outbox.deliveries.at(-1)
        const isNext = last instanceof Delivery && this.#unread.get(last) === stream
        if (isNext && last.mayAdd(last.rank, 'fifo', false, reader.channel, reader.check, slab)) {
          counters.messagesIn += count
          return last.add(seq, offset, end, count)
        }
        reader.onDelivered(seq)
        const delivery = this.#deliver(peer, count, seq, slab, offset, end, isAssembled, reader)
        this.#unread.set(delivery, stream)
      },
    })
    return stream
  }

  #deliver(
    { incarnation }: Peer,
    count: number,
    seq: number,
    slab: Slab,
    offset: number,
    end: number,
    isAssembled: boolean,
    { channel, check, hasSwitched }: Pick<StreamReader, 'channel' | 'check' | 'hasSwitched'>,
  ): Delivery {
    const { counters, outbox } = this.#options
    const { id, members } = this.#published
    const rank = members.findIndex(member => member.incarnation === incarnation)
    const from = members[rank]
    counters.messagesIn += count
    const delivery = new Delivery({
      type: 'told',
      from,
      view: { id, tokenBase: 0 },
      order: 'fifo',
      safe: false,
      rank,
      first: seq,
      slab,
      isAssembled,
      channel,
      check,
      sharesPacket: hasSwitched,
    })
    delivery.add(seq, offset, end, count)
    outbox.deliveries.push(delivery)
    return delivery
  }
}
