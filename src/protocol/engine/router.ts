import { evictOldest } from '../../base/recent.js'
import type { Slab } from '../../base/slab.js'
import type { Endpoint } from '../../base/types.js'
import { toHex } from '../../wire/bytes.js'
import { ControlReader, isStatus } from '../../wire/control-codec.js'
import type { tutti } from '../../wire/generated/control.js'
import { isOfOtherGroup } from '../../wire/group-name.js'
import { DATA, kindOf, lengthOf, NO_RANK, rankOf, viewTagOf } from '../../wire/header.js'
import { CONTROL_BYTES_MAX } from '../../wire/limits.js'
import type { Train } from '../../wire/train.js'
import type { HostDelay } from '../congestion/host-delay.js'
import { type Counters, countDrop } from '../contract/counters.js'
import type { Membership } from '../membership/membership.js'
import type { ClientProxy } from './client-proxy.js'
import type { ControlSender } from './control-sender.js'
import type { DirectStreams } from './direct-streams.js'
import type { Instructions } from './instructions.js'
import { PacketParser } from './packet-parser.js'
import type { Surveys } from './surveys.js'
import type { Views } from './views.js'

/** The control frames of the current view that a short turn can handle. */
const ROUTINE_FRAMES = new Set<tutti.Control['body']>([
  'report',
  'ack',
  'lag',
  'stored',
  'confirm',
  'announce',
  'beat',
  'probe',
  'alive',
])

const FOREIGN_VIEWS_MAX = 16

/** The parts of an engine to which packets go. */
export interface Destinations {
  readonly views: Views
  readonly direct: DirectStreams
  readonly membership: Membership
  readonly sender: ControlSender
  readonly surveys: Surveys
  readonly instructions: Instructions
  readonly proxy: ClientProxy
}

export interface RouterOptions {
  readonly groupTag: number
  readonly incarnation: string
  readonly counters: Counters
  readonly hostDelay: HostDelay
  /** The largest packet size that this member has had, which counts while it has no view. */
  packetBytes(): number
  /** Whether this incarnation continues. One packet of a datagram may end it. */
  isOpen(): boolean
}

/** Passes each packet to the part of the engine that it is for, and drops packets that their senders must not send. */
export class Router {
  /** Whether a packet has arrived that concerns more than the current view's streams and failure detector. */
  needsFullTurn = false
  readonly #options: RouterOptions
  readonly #to: Destinations
  readonly #parser: PacketParser
  readonly #controls = new ControlReader()
  /**
   * The tags of the latest views of other groups with the same group tag. A joiner would take their packets for a sign
   * of its own group, and would never found it.
   */
  readonly #foreignViews = new Set<number>()
  #nowMs = 0
  /** The source of the datagram that is being read. */
  #from: Endpoint | undefined

  constructor(options: RouterOptions, to: Destinations) {
    this.#options = options
    this.#to = to
    const { groupTag, incarnation, counters, hostDelay, packetBytes, isOpen } = options
    this.#parser = new PacketParser({
      groupTag,
      packetBytes: () => to.views.current?.view.packetBytes ?? packetBytes(),
      counters,
      hostDelay,
      isOpen,
      onPacket: (bytes, at, from) => this.#admitPacket(bytes, at, from),
      onData: train => this.#onData(train),
      onControl: (bytes, at, from) => this.#onControl(bytes, at, from),
      onParity: (bytes, at, from) => this.#onParity(bytes, at, from),
      onTell: (train, from) => this.#onTell(train, from),
      onForeign: (bytes, at, end, from) => to.sender.answerForeign(bytes, at, end, incarnation, from),
      onOtherVersion: (version, from) => {
        this.needsFullTurn = true
        to.membership.onOtherVersion(version, from, this.#nowMs)
      },
    })
  }

  /** Takes a packet or a train of packets, which lies in `slab`. */
  take(datagram: Uint8Array, slab: Slab, from: Endpoint, nowMs: number): void {
    this.#nowMs = nowMs
    this.#from = from
    this.#parser.take(datagram, slab, from)
  }

  onFullTurn(): void {
    this.needsFullTurn = false
  }

  #admitPacket(bytes: Uint8Array, at: number, from: Endpoint): boolean {
    const { current } = this.#to.views
    if (current === null || viewTagOf(bytes, at) !== current.view.tag) return true
    return current.contacts.onPacket(rankOf(bytes, at), kindOf(bytes, at) === DATA, from, this.#nowMs)
  }

  #onData(train: Train): void {
    const { current } = this.#to.views
    if (current !== null && (current.view.tag | 0) === train.tag) return current.onData(train, this.#nowMs, this.#from)
    if (this.#foreignViews.has(train.tag >>> 0)) return countDrop(this.#options.counters, 'foreign', train.count)
    this.needsFullTurn = true
    countDrop(this.#options.counters, 'view', train.count)
    // NO_RANK, because late data alone is no reason to send the decision to its sender. A sender that does not know the
    // next view sends control frames too.
    this.#to.membership.onOtherView(train.tag >>> 0, NO_RANK, this.#nowMs)
  }

  #onParity(bytes: Uint8Array, at: number, from: Endpoint): void {
    const { current } = this.#to.views
    if (current?.view.tag !== viewTagOf(bytes, at)) countDrop(this.#options.counters, 'view')
    else if (!current.contacts.isFrom(rankOf(bytes, at), from)) countDrop(this.#options.counters, 'source')
    else current.onParity(bytes, at, this.#nowMs)
  }

  #onTell(train: Train, from: Endpoint): void {
    this.needsFullTurn = true
    const stream = this.#to.direct.of(train.tag >>> 0, from)
    if (stream === undefined) countDrop(this.#options.counters, 'view', train.count)
    else stream.onData(train, this.#nowMs)
  }

  #onControl(bytes: Uint8Array, at: number, from: Endpoint): void {
    const { counters, incarnation, packetBytes } = this.#options
    const { views, direct, membership, sender, surveys, instructions, proxy } = this.#to
    // Invitations and their answers are the longest ones, and fit the packets of both sides.
    if (lengthOf(bytes, at) > Math.max(packetBytes(), CONTROL_BYTES_MAX)) return countDrop(counters, 'malformed')
    const body = this.#controls.read(bytes, at, from, views.current?.view.members.length)
    if (body === null) return countDrop(counters, 'malformed')
    if (body === undefined) return
    if (isOfOtherGroup(body, sender.nameCheck)) return this.#onOtherGroup(body)
    const tag = viewTagOf(bytes, at)
    const rank = rankOf(bytes, at)
    const nowMs = this.#nowMs
    const { current } = views
    const isOurs = current !== null && current.view.tag === tag
    if (!isOurs || !ROUTINE_FRAMES.has(body.body)) this.needsFullTurn = true
    const stream = isOurs ? undefined : direct.of(tag, from)
    if (stream !== undefined) return stream.onControl(tag, body, nowMs)
    if (tag === 0 && proxy.take(body, lengthOf(bytes, at), from, nowMs)) return
    // A server without a quorum keeps its clients in its view, although they have left it and have new incarnations.
    if (body.survey?.client?.length && current !== null) {
      if (toHex(body.survey.client) !== incarnation) return countDrop(counters, 'view')
      if (!current.contacts.isMember(from)) return countDrop(counters, 'source')
    }
    if (body.survey) return surveys.answer(body.survey, lengthOf(bytes, at), from, nowMs)
    if (body.surveyed) return surveys.onReport(body.surveyed, from)
    if (body.instruct) return instructions.onRequest(body.instruct, lengthOf(bytes, at), from, nowMs)
    if (body.probe?.routine && isOurs) return
    if (body.probe) return sender.answer(body.probe, tag, incarnation, from, current?.view.tag)
    if (!isOurs && this.#foreignViews.has(tag)) return countDrop(counters, 'foreign')
    if (body.moved && !body.moved.address) {
      if (body.moved.port !== from.port) return countDrop(counters, 'source')
      const incarnation = toHex(body.moved.incarnation ?? new Uint8Array())
      const handle = (): boolean => membership.onPeerMoved(tag, rank, incarnation, from, nowMs)
      if (!sender.limitAnswers('decide', lengthOf(bytes, at), handle)) countDrop(counters, 'source')
      return
    }
    if (isOurs) {
      const isRank = rank < current.view.members.length && rank !== current.rank
      if (!isRank && !body.alive) return countDrop(counters, 'rank')
      const { contacts } = current
      // A probe's nonce is usually the rank, which saves the search.
      const isMember = contacts.isFrom(body.alive?.nonce ?? rank, from) || (body.alive && contacts.isMember(from))
      if (!isMember && !membership.installed?.acceptsFromOutsider(body.decide)) return countDrop(counters, 'source')
    }
    if (isOurs && current.onControl(rank, body, nowMs)) return
    // A member that has left a view keeps its packets for a while, but takes no part in the decision about the next
    // one.
    const isValid =
      isOurs && membership.installed !== null
        ? membership.onViewFrame(rank, body, nowMs)
        : this.#onOtherFrame(tag, rank, body, lengthOf(bytes, at), from)
    if (!isValid) countDrop(counters, 'malformed')
    else if (body.body === undefined) countDrop(counters, 'unknown')
    else if (!isOurs && tag !== 0) countDrop(counters, 'view')
  }

  #onOtherGroup({ hail }: tutti.Control): void {
    if (hail?.viewTag) evictOldest(this.#foreignViews.add(hail.viewTag), FOREIGN_VIEWS_MAX)
    countDrop(this.#options.counters, 'foreign')
  }

  #onOtherFrame(tag: number, rank: number, body: tutti.Control, length: number, from: Endpoint): boolean {
    const { membership, sender } = this.#to
    const handle = (): boolean => membership.onOtherFrame(tag, rank, body, from, this.#nowMs)
    if (!body.hail && !isStatus(body)) return handle()
    return sender.limitAnswers('join', length / (1 + membership.otherJoiners(this.#nowMs)), handle)
  }
}
