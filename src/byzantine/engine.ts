import type { Delivery } from '../delivery.js'
import { BlockWatch } from '../engine/block-watch.js'
import { LEAVE_MS_MAX } from '../engine/departure.js'
import type { MemberEngine } from '../engine/member-engine.js'
import type { Blocker } from '../engine/member-status.js'
import { SendMeter } from '../engine/send-meter.js'
import { TuttiError } from '../errors.js'
import type { Endpoint, Health, Sending, SendLimit } from '../types.js'
import { countDrop, newCounters, noteSource } from '../view/counters.js'
import type { EngineConfig } from '../view/environment.js'
import { Outbox, type Progress, type SendBlockReason } from '../view/outbox.js'
import { REFUSED, TAKEN } from '../view/send-stream.js'
import { randomId } from '../wire/bytes.js'
import { tagOfClass } from '../wire/channel-tags.js'
import { isSame } from '../wire/endpoints.js'
import {
  ARRIVAL_REQUEST,
  CONTROL,
  DATA,
  DROP_CAUSES,
  flagsOf,
  HEADER_BYTES,
  judge,
  kindOf,
  lengthOf,
  OK,
} from '../wire/header.js'
import type { AgreedView } from '../wire/view-codec.js'
import { Admission } from './admission.js'
import { Agreement, type Membership } from './agreement.js'
import { BLOCK_BYTES } from './block.js'
import { BLOCK_BYTES_MIN } from './block-sizer.js'
import { blockerOf } from './blockers.js'
import { Claimant } from './claimant.js'
import { ContentStore } from './content-store.js'
import { HealthWatch, type OwnState } from './health-watch.js'
import { type Ledger, type ParsedEntry, writeCheckpoint } from './ledger.js'
import type { Accusation, Claim, Frame, Position, SignedStatus, Status } from './messages.js'
import { skippedPrimaries } from './pacemaker.js'
import { FrameReader, groupTagOf, numberOf, PacketWriter, streamOf, UNIT_BYTES } from './packets.js'
import type { Surroundings } from './pauses.js'
import { nextAfter, type Peer, Peers, SILENCE_MS, signStatus } from './peers.js'
import { Publisher } from './publisher.js'
import { proofOf } from './statements.js'
import { Supplier } from './supplier.js'
import { ByzantineSurveys } from './surveys.js'
import { Transmitter } from './transmitter.js'
import { LEVEL } from './upgrade.js'

const STATUS_MS = 250
/** News is announced sooner, but at most this often. */
const STATUS_MS_MIN = 10
/** How long a member that leaves stays for others that lack its last decisions. */
const LINGER_MS = 500
/** A block that waits longer for its decision is reported. */
const OVERDUE_MS = 500
/** Of a member that is further behind, the missing bytes are not counted. */
const LAG_HEIGHTS_MAX = 64
/** A joiner makes no checkpoints. With this much more history than the others keep, it takes one of theirs. */
const BACKLOG_BYTES_MAX = 67_108_864

/**
 * A member of a Byzantine group, as a function of its inputs, like the crash-tolerant `Engine`. This file has the
 * control flow; docs/internals/byzantine.md describes the protocol.
 */
export class ByzantineEngine implements MemberEngine {
  readonly outbox = new Outbox()
  readonly counters = newCounters()
  readonly self: { readonly name: string; readonly incarnation: string; endpoint: Endpoint }
  readonly status = {
    hasView: false,
    formerLeasesEndMs: Number.POSITIVE_INFINITY,
    hasQuorum: () => this.#hasQuorum,
    leader: () => undefined,
    unanswered: () => [],
    blocker: (nowMs: number) => this.#blocker(nowMs),
  }
  readonly surveys: ByzantineSurveys
  readonly messageBytesMax: number
  readonly isLogged: boolean
  /** Votes wait for a block that has just arrived. */
  isTurnDue = false
  readonly #config: EngineConfig
  readonly #membership: Membership
  readonly #rank: number
  readonly #session: string
  readonly #groupTag: number
  readonly #writer: PacketWriter
  /** For endpoints that no status has bound to a member yet. */
  readonly #reader = new FrameReader()
  readonly #peers: Peers
  readonly #content = new ContentStore(this.counters)
  readonly #agreement: Agreement
  readonly #admission: Admission
  readonly #ledger: Ledger
  readonly #claimant: Claimant
  readonly #transmitter: Transmitter
  readonly #supplier: Supplier
  readonly #publisher: Publisher
  readonly #meter: SendMeter
  readonly #health: HealthWatch
  readonly #blocks = new BlockWatch()
  /** By rank. */
  readonly #convictions = new Map<number, Accusation>()
  /** The position that this member has read from its log. */
  readonly #recovered: Position
  readonly #startedMs: number
  #nowMs: number
  #windowBytes: number
  #blockBytes: number
  #statusSentMs = Number.NEGATIVE_INFINITY
  #statusDueMs: number
  #hasQuorum = false
  #isRefusing = false
  /** The next block waits for other members; infinite: it does not. */
  #pauseEndMs = Number.POSITIVE_INFINITY
  #hasDiverged = false
  #departure: { readonly sinceMs: number; readonly doSendsWait: () => boolean; height?: number } | undefined
  #isClosed = false

  constructor(config: EngineConfig, membership: Membership, nowMs: number) {
    const { group, name, endpoint } = config
    const { roster, signatures } = membership
    const rank = roster.names.indexOf(name)
    this.messageBytesMax = config.messageBytesMax
    this.isLogged = config.hasLog
    this.#config = config
    this.#membership = membership
    this.#rank = rank
    this.#session = randomId(config.random)
    this.#nowMs = this.#startedMs = this.#statusDueMs = nowMs
    this.#groupTag = groupTagOf(group)
    this.#writer = new PacketWriter(this.outbox, config)
    this.#meter = new SendMeter(config, this.counters, this.outbox.tally, nowMs)
    this.#peers = new Peers(roster, rank, signatures)
    this.#windowBytes = this.#window()
    this.#transmitter = new Transmitter(config, roster, this.#peers, this.#writer, peer => this.#isFarBehind(peer))
    this.#claimant = new Claimant(this.#session, roster.size)
    this.#blockBytes = this.#blockSize([])
    this.#agreement = new Agreement(
      membership,
      {
        rank,
        session: this.#session,
        peers: this.#peers,
        content: this.#content,
        send: (to, frame) => this.#send(to, frame),
        reject: signer => this.#reject(signer),
        accuse: accusation => this.#convict(accusation, accusation.member),
        skips: primary => this.#skips(primary),
        windowBytes: () => this.#windowBytes,
        pushedBytes: claim => this.#pushedBytes(claim),
        traffic: () => ({ carriedBytes: this.#transmitter.carriedBytes, isLinkFull: this.#isLinkFull }),
      },
      nowMs,
    )
    const candidate = { rank, session: this.#session, hasRecord: this.#agreement.isVoter, expect: config.expect ?? 1 }
    this.#admission = new Admission(membership, candidate, nowMs)
    this.#ledger = this.#agreement.ledger
    this.#recovered = this.#ledger.position
    this.#supplier = new Supplier(this.#ledger, this.#content, this.#transmitter, this.counters)
    this.#publisher = new Publisher(roster, config, this.outbox, this.counters, member =>
      member === rank ? this.self.endpoint : this.#peers.ofRank(member)!.endpoints[0],
    )
    this.self = { name, endpoint, incarnation: this.#publisher.members[rank].incarnation }
    this.#health = new HealthWatch(roster, this.#peers, nowMs)
    this.surveys = new ByzantineSurveys(this, config)
  }

  get view(): AgreedView {
    return this.#publisher.view!
  }

  get position(): Position {
    return this.#ledger.position
  }

  get isStranded(): boolean {
    return !this.#hasQuorum
  }

  get deadlineMs(): number {
    if (this.#isClosed) return Number.POSITIVE_INFINITY
    return Math.min(
      this.#statusDueMs,
      this.#agreement.deadlineMs,
      this.#content.deadlineMs,
      this.#pauseEndMs,
      this.#claimant.timer.deadlineMs,
      this.#transmitter.deadlineMs,
      this.#blocks.deadlineMs,
    )
  }

  receive(datagram: Uint8Array, from: Endpoint, nowMs: number): void {
    const { counters } = this
    const { droppedPackets } = counters
    this.#nowMs = nowMs
    counters.datagramsIn++
    if (!this.#isClosed) this.#read(datagram, from)
    if (counters.droppedPackets > droppedPackets) noteSource(counters, from, counters.droppedPackets - droppedPackets)
  }

  submit(data: Uint8Array, _to: string | null, messageClass: number): number {
    if (this.#claimant.writer.add(data, tagOfClass(messageClass), this.#blockBytes)) {
      this.counters.messagesOut++
      return TAKEN
    }
    if (!this.#isRefusing) this.counters.windowClosings++
    this.#isRefusing = true
    return REFUSED
  }

  get slowReaders(): readonly string[] {
    const blocker = this.#blocks.reported === 'window' ? this.#blocker(this.#nowMs) : null
    return blocker?.reason === 'window' ? blocker.members : []
  }

  progress(): Progress {
    const { filling, decided } = this.#claimant
    return { lineage: this.view.lineage, view: this.view.id, takenUpTo: filling | 0, stable: decided | 0 }
  }

  consume(delivery: Delivery): void {
    this.#publisher.consume(delivery)
  }

  moved(endpoint: Endpoint): void {
    this.self.endpoint = endpoint
    this.#announce()
  }

  overflowed(datagrams: number): void {
    countDrop(this.counters, 'overflow', datagrams)
  }

  leave(nowMs: number, doSendsWait = () => false): void {
    this.#departure ??= { sinceMs: nowMs, doSendsWait }
    this.#announce()
  }

  endTurn(nowMs: number): void {
    this.isTurnDue = false
    if (this.#isClosed) return
    this.#nowMs = nowMs
    const reachable = this.#peers.inReach(nowMs)
    this.#reportArrivals(reachable)
    if (this.#admission.takeOver(reachable, nowMs)) this.#announce()
    this.#skip(reachable)
    do {
      this.#advance(reachable)
      this.#transmitter.transmit(nowMs)
    } while (this.#submitPushed())
    this.#join(reachable)
    this.#repair(reachable)
    if (nowMs >= this.#statusDueMs) {
      this.#sendStatus(reachable)
      this.outbox.events.push(...this.#health.look(this.#ownState, this.status.hasView, nowMs))
    }
    if (this.status.hasView) this.#report(reachable)
    this.#depart(reachable)
    this.#meter.endTurn(this.#sendLimit(reachable), this.#membership.roster.size, nowMs)
  }

  sending(nowMs: number): Sending {
    return { ...this.#meter.read(nowMs), roundTripMs: this.#transmitter.roundTripMs }
  }

  health(nowMs: number): Health {
    return this.#health.read(this.#ownState, nowMs)
  }

  get #ownState(): OwnState {
    const { isVoter, primary } = this.#agreement
    const convicted = [...this.#convictions.keys()]
    return { height: this.#ledger.height, isVoter, isStalled: this.#isBusy, primary, convicted }
  }

  #read(bytes: Uint8Array, from: Endpoint): void {
    const { counters } = this
    const peer = this.#peers.at(from)
    const member = peer?.mismatch === undefined ? peer : undefined
    if (member !== undefined) member.heardAtMs = this.#nowMs
    for (let at = 0; at < bytes.length; at += lengthOf(bytes, at)) {
      if (peer !== undefined && this.#nowMs < peer.ignoredUntilMs) return countDrop(counters, 'source')
      const verdict = judge(bytes, at, bytes.length, this.#groupTag)
      if (verdict !== OK && at === 0 && this.surveys.take(bytes, from, this.#nowMs)) return
      if (verdict !== OK) return countDrop(counters, DROP_CAUSES[verdict])
      counters.packetsIn++
      const kind = kindOf(bytes, at)
      if (kind === CONTROL) this.#route((peer?.reader ?? this.#reader).read(bytes, at), member, from)
      else if (kind !== DATA || member === undefined) countDrop(counters, 'source')
      else this.#take(member, bytes, at)
    }
  }

  #take({ rank, arrivals }: Peer, bytes: Uint8Array, at: number): void {
    const stream = streamOf(bytes, at)
    const isRequest = (flagsOf(bytes, at) & ARRIVAL_REQUEST) !== 0
    if (stream !== 0) arrivals[stream - 1]?.add(numberOf(bytes, at), isRequest)
    if (lengthOf(bytes, at) === HEADER_BYTES) return
    this.#transmitter.noteArrival(rank, lengthOf(bytes, at), isRequest, this.#nowMs)
    if (this.#content.receive(rank, bytes, at)) this.isTurnDue = true
  }

  #reportArrivals(reachable: readonly Peer[]): void {
    for (const peer of reachable) {
      for (const arrivals of peer.arrivals) {
        const report = arrivals.takeReport()
        if (report !== null) this.#send(peer, { report })
      }
    }
  }

  #route(frame: Frame | null | undefined, peer: Peer | undefined, from: Endpoint): void {
    if (frame === undefined) return
    if (frame === null) countDrop(this.counters, 'control')
    else if (frame.status) this.#hear(frame.status, from)
    else if (peer === undefined) countDrop(this.counters, 'source')
    else if (frame.report) this.#transmitter.reported(peer, frame.report, this.#nowMs)
    else if (frame.claim) this.#agreement.claim(frame.claim, peer.rank)
    else if (frame.fetch) this.#supplier.data(frame.fetch, peer, from, this.#nowMs)
    else if (frame.sync) this.#supplier.decisions(frame.sync.height, peer, from, this.#nowMs)
    else if (frame.accusation) this.#convict(frame.accusation, peer.rank)
    else if (frame.decision && this.#ledger.height === 1 && frame.decision.batch.height > 1) {
      if (!this.#admission.hearHistory(frame.decision, peer)) this.#reject(peer.rank)
    } else this.#agreement.receive(frame, peer)
  }

  #hear(status: SignedStatus, from: Endpoint): void {
    const heard = this.#peers.hear(status, from, this.#ledger.position.lineage, this.#nowMs)
    const cause = heard === 'key' ? heard : heard?.peer?.mismatch
    if (cause === 'key' || cause === 'roster') {
      const name = this.#membership.roster.names.find(each => each === status.name)
      this.outbox.events.push({ type: 'mismatch', cause, at: from, name })
    }
    if (heard === undefined || heard === 'key') return countDrop(this.counters, 'signature')
    const { peer } = heard
    if (peer === undefined) return this.#hearOwnKey(heard.status, from)
    if (peer.mismatch !== undefined) this.#checkDissent()
    else this.#membership.upgrade.add(peer.rank, heard.status.levelSignature)
    if (this.#ledger.height === 1 && this.#admission.wantsHistory(peer))
      this.#send(peer, { sync: { height: peer.status!.height - 1 } })
    if (!heard.isNew) return
    this.#windowBytes = this.#window()
    this.#transmitter.refit()
    this.#writer.fit(this.#peers.packetBytes)
    this.outbox.events.push({ type: 'reach', endpoints: this.#peers.all.flatMap(({ endpoints }) => endpoints) })
    this.#announce()
  }

  #hearOwnKey(status: Status, from: Endpoint): void {
    const isRival = status.session !== this.#session && !isSame(from, this.self.endpoint)
    if (!isRival || status.roster !== this.#membership.roster.digest) return
    const error = this.#admission.hearRival(status, { address: from.address, port: from.port }, this.#nowMs)
    if (error !== undefined) this.#close(error)
    // With `peers`, this member's multicasts may not reach the new process.
    else if (status.isStandingBy && !this.#admission.isStandingBy) this.#writer.frame(from, this.#statusFrame())
  }

  #checkDissent(): void {
    const strangers = this.status.hasView ? undefined : this.#peers.dissenters('roster', this.#nowMs)
    const refounders = this.#peers.dissenters('lineage', this.#nowMs)
    if (strangers !== undefined) {
      const shared =
        'byzantine.members, byzantine.checkpointBytes, limits.messageBytesMax, and the use of `state` and `log`'
      this.#close(
        new TuttiError('ERR_TUTTI_MEMBERS', `${strangers.join(', ')} have other options: ${shared} must be equal`),
      )
    } else if (refounders !== undefined) {
      const remedy = this.isLogged
        ? "keep this log, which may be the last copy of the old one. If they have started with the wrong directories, restart them with the right ones. To follow them instead, move this member's log aside"
        : 'join again'
      this.#close(new TuttiError('ERR_TUTTI_LINEAGE', `${refounders.join(', ')} have begun another history: ${remedy}`))
    }
  }

  #reject(rank: number): void {
    countDrop(this.counters, 'signature')
    this.#peers.ofRank(rank)?.penalize(this.#nowMs)
  }

  /** @param source  the member that is at fault if the accusation proves nothing */
  #convict(accusation: Accusation, source: number): void {
    if (this.#convictions.has(accusation.member) || this.#ledger.height === 1) return
    if (!this.#agreement.notary.proves(accusation)) return this.#reject(source)
    this.#convictions.set(accusation.member, accusation)
    const member = this.#publisher.members[accusation.member]
    this.outbox.events.push({ type: 'faulty', fault: { member, proof: proofOf(member.name, accusation) } })
    this.#send(null, { accusation })
  }

  #skips(primary: number): boolean {
    const nowMs = this.#nowMs
    const isSilent = (peer: Peer | undefined): boolean =>
      peer?.isSilent(nowMs) === true && (peer.status !== undefined || nowMs - this.#startedMs >= SILENCE_MS)
    if (!this.#convictions.has(primary) && !isSilent(this.#peers.ofRank(primary))) return false
    const silent = this.#peers.all.filter(isSilent).map(({ rank }) => rank)
    return skippedPrimaries(silent, [...this.#convictions.keys()], this.#membership.roster.faultsMax).includes(primary)
  }

  /** The application or the disk is behind, so this member takes no further batch. */
  get #isBusy(): boolean {
    return this.#publisher.unreadBytes > 4 * this.#config.windowBytesMax || this.#membership.journal?.isBehind === true
  }

  get #isBacklogFull(): boolean {
    const bytesMax = 2 * this.#membership.roster.settings.checkpointBytes + BACKLOG_BYTES_MAX
    return !this.status.hasView && this.#ledger.weight > bytesMax
  }

  /** A block is under way whose sender fills a link. */
  get #isLinkFull(): boolean {
    if (this.#transmitter.limit !== null) return this.#transmitter.fillsLink
    const { pushers } = this.#content
    return (
      pushers.size > 0 &&
      this.#peers.inReach(this.#nowMs).some(({ rank, status }) => status!.fillsLink && pushers.has(rank))
    )
  }

  /** A member whose reader is behind gains nothing from room on its link. */
  #isFarBehind({ height, status }: Peer): boolean {
    return !status!.isStalled && this.#ledger.bytesFrom(height, LAG_HEIGHTS_MAX) > 2 * BLOCK_BYTES
  }

  #skip(reachable: readonly Peer[]): void {
    const checkpoint = this.#isBusy ? null : this.#agreement.skip(reachable, this.#isBacklogFull, this.#nowMs)
    if (checkpoint === null) return
    const { position, state } = checkpoint
    this.#claimant.settle(position, this.#nowMs)
    if (this.status.hasView) this.#publisher.skip(this.#rank, this.#claimant.decided | 0, state, position.index)
  }

  #advance(reachable: readonly Peer[]): void {
    for (;;) {
      if (!this.#agreement.isVoter && this.#mayVote(reachable)) {
        this.#agreement.admit(this.#nowMs)
        this.#announce()
      }
      this.#claim(reachable)
      const isStalled = this.#isBusy || (this.#isBacklogFull && this.#agreement.isSkipping)
      const entry = isStalled ? null : this.#agreement.step(this.#nowMs)
      if (isStalled) this.#agreement.pause()
      if (entry === null) return
      this.#claimant.settle(entry.position, this.#nowMs)
      this.#claimant.pauses.advanced(this.#surroundings(reachable), this.#nowMs)
      if (this.status.hasView) this.#deliver(entry, 'live')
    }
  }

  #mayVote(reachable: readonly Peer[]): boolean {
    return this.#admission.mayVote(this.#claimant.decided > 0, this.#ledger.position, reachable, this.#nowMs)
  }

  #claim(reachable: readonly Peer[]): void {
    if (this.#admission.isStandingBy) return
    const { height, position } = this.#ledger
    const claimant = this.#claimant
    const isLarge = claimant.open === null && claimant.writer.length > this.#blockBytes / 8
    const pauseEndMs = isLarge ? claimant.pauses.endMs(this.#surroundings(reachable), this.#nowMs) : 0
    const isPausing = isLarge && this.#nowMs < pauseEndMs
    this.#pauseEndMs = isPausing ? pauseEndMs : Number.POSITIVE_INFINITY
    const open = height === 1 || isPausing ? null : claimant.claim(position, this.#agreement.notary, this.#nowMs)
    if (open === null) return
    const { claim, bytes } = open
    this.#send(null, { claim })
    // A member that misses the claim drops the whole block.
    if (bytes.length > BLOCK_BYTES_MIN) this.#send(null, { claim })
    this.#transmitter.push(claim.digest, bytes, this.#pushedBytes(claim), this.#nowMs)
    // A block that leaves at once can be part of the next proposal.
    this.#transmitter.transmit(this.#nowMs)
    this.#submitPushed()
    this.#blockBytes = this.#blockSize(reachable)
    if (this.#isRefusing) this.outbox.events.push({ type: 'drain' })
    this.#isRefusing = false
  }

  #surroundings(reachable: readonly Peer[]): Surroundings {
    const { height } = this.#ledger
    const lowestHeight = Math.min(height, ...reachable.map(peer => peer.height))
    const { isLinkLimited } = this.#transmitter
    const isCrowded = isLinkLimited && this.#content.pushers.size >= 2 * this.#membership.roster.faultsMax
    const lagBlocks = isLinkLimited ? this.#ledger.bytesFrom(lowestHeight, LAG_HEIGHTS_MAX) / this.#blockBytes : 0
    return { height, lowestHeight, lagBlocks, isLinkLimited, isCrowded }
  }

  /**
   * Passes this member's claim to its own agreement once the block has left, and returns whether it did. Any earlier,
   * the round timer would measure the link, and a primary would hold up the height with a block that nobody has.
   */
  #submitPushed(): boolean {
    const { open } = this.#claimant
    if (open === null || open.sentAtMs !== undefined || this.#transmitter.isPushing(open.claim.digest)) return false
    open.sentAtMs = this.#nowMs
    this.#content.put(open.claim.digest, open.bytes)
    this.#agreement.claim(open.claim, this.#rank)
    return true
  }

  /** Once this member has caught up, gives the application the last checkpoint and all messages since. */
  #join(reachable: readonly Peer[]): void {
    if (this.status.hasView || this.#claimant.decided === 0 || 1 + reachable.length < (this.#config.expect ?? 1)) return
    const { journal } = this.#membership
    const ledger = this.#ledger
    const checkpoint = ledger.checkpoints.at(-1)
    const index = checkpoint?.position.index ?? 0
    this.status.hasView = true
    if (this.#membership.isFirstStart && ledger.position.numbers[this.#rank] > this.#claimant.decided)
      this.outbox.events.push({ type: 'started-before' })
    this.#publisher.begin(ledger.position.lineage, checkpoint?.state, index)
    for (let height = (checkpoint?.height ?? 0) + 1; height < ledger.height; height++) {
      const entry = ledger.at(height)!
      this.#deliver(
        { ...entry, runs: ledger.runsOf(entry.blocks) },
        height > this.#recovered.height ? 'backlog' : 'log',
      )
    }
    if (journal === undefined) return
    const replayed = Math.max(0, this.#recovered.index - index)
    this.outbox.deliveries.push({ type: 'recovered', replayed, orphans: 0, cutBytes: journal.cutBytes })
  }

  #deliver(entry: ParsedEntry, source: 'live' | 'backlog' | 'log'): void {
    const { position } = entry
    this.#publisher.deliver(entry, this.#claimant.decided | 0, source)
    if (position.weight === 0)
      this.#publisher.checkpoint({ save: state => this.#save(position, state) }, position.index)
  }

  #save(position: Position, state: readonly Uint8Array[] | null): void {
    const checkpoint = state && writeCheckpoint(position, state)
    if (!this.#ledger.addCheckpoint(position.height, checkpoint)) return
    if (checkpoint !== null) this.#membership.journal?.save(checkpoint)
    this.#announce()
  }

  #repair(reachable: readonly Peer[]): void {
    const { open, timer } = this.#claimant
    if (timer.poll(open !== null, this.#nowMs)) this.#send(null, { claim: open!.claim })
    this.#supplier.expire(this.#nowMs)
    this.#agreement.repair(reachable, this.#nowMs)
    this.#content.poll(this.#nowMs, this.#windowBytes, {
      after: rank => nextAfter(reachable, rank)?.rank ?? rank,
      request: (rank, fetch) => this.#send(this.#peers.ofRank(rank), { fetch }),
    })
  }

  #announce(): void {
    this.#statusDueMs = Math.max(this.#nowMs, this.#statusSentMs + STATUS_MS_MIN)
  }

  #statusFrame(): Frame {
    const { roster, signatures, upgrade } = this.#membership
    const { position, height, oldest, checkpoints } = this.#ledger
    const status = {
      ...this.self.endpoint,
      roster: roster.digest,
      session: this.#session,
      receiveBufferBytes: this.#config.receiveBufferBytes,
      lineage: position.lineage,
      height,
      oldest,
      founders: this.#peers.all.flatMap(({ founder }) => founder ?? []),
      checkpoints,
      convicted: [...this.#convictions.keys()],
      isVoter: this.#agreement.isVoter,
      isStalled: this.#isBusy,
      packetBytes: this.#config.packetBytes,
      reportsArrivals: true,
      fillsLink: this.#transmitter.fillsLink,
      level: LEVEL,
      levelSignature: upgrade.announce(this.#nowMs),
      isStandingBy: this.#admission.isStandingBy,
      incumbents: this.#peers.incumbents,
      hasLeft: this.#isClosed,
    }
    return { status: signStatus(this.self.name, status, signatures) }
  }

  #sendStatus(reachable: readonly Peer[]): void {
    this.#send(null, this.#statusFrame())
    this.#statusSentMs = this.#nowMs
    this.#statusDueMs = this.#nowMs + STATUS_MS
    for (const [member, accusation] of this.#convictions)
      if (reachable.some(peer => !peer.status!.convicted.includes(member))) this.#send(null, { accusation })
    this.#compareCheckpoints(reachable)
  }

  #compareCheckpoints(reachable: readonly Peer[]): void {
    for (const { height, digest, position } of this.#ledger.checkpoints) {
      const others = reachable.filter(({ status }) =>
        status!.checkpoints.some(each => each.height === height && each.digest !== digest),
      )
      if (this.#hasDiverged || others.length <= this.#membership.roster.faultsMax) continue
      this.#hasDiverged = true
      this.outbox.events.push({ type: 'diverged', index: position.index, members: others.map(({ name }) => name) })
    }
  }

  #report(reachable: readonly Peer[]): void {
    const { events } = this.outbox
    const hasQuorum = 1 + reachable.length >= this.#membership.roster.quorum
    if (hasQuorum !== this.#hasQuorum) events.push({ type: 'quorum', hasQuorum })
    this.#hasQuorum = hasQuorum
    const blocker = this.#blocker(this.#nowMs)
    const reason = (blocker?.reason as SendBlockReason | undefined) ?? null
    const event = this.#blocks.look(reason, 0, this.#nowMs, () => blocker!.members)
    if (event?.type === 'blocked') this.counters.blocks++
    if (event !== null) events.push(event)
  }

  #sendLimit(reachable: readonly Peer[]): SendLimit | null {
    if (this.#transmitter.limit !== null || !this.#isRefusing) return this.#transmitter.limit
    const stalled = reachable.filter(({ status }) => status!.isStalled).length
    return this.#isBusy || stalled > this.#membership.roster.faultsMax ? 'reader' : 'network'
  }

  #blocker(nowMs: number): Blocker | null {
    const sinceMs = Math.max(this.#claimant.open?.sinceMs ?? nowMs, this.#transmitter.pushedAtMs)
    if (this.#hasQuorum && nowMs - sinceMs < OVERDUE_MS) return null
    const { isVoter, primary } = this.#agreement
    const reachable = this.#peers.inReach(nowMs)
    const unadmitted = isVoter ? null : this.#admission.blocker(this.#ledger.position, reachable, nowMs)
    if (unadmitted !== null) return unadmitted
    return blockerOf({
      roster: this.#membership.roster,
      reachable,
      self: { name: this.self.name, isVoter, isStalled: this.#isBusy },
      expect: this.status.hasView ? 0 : (this.#config.expect ?? 1),
      primary,
    })
  }

  #depart(reachable: readonly Peer[]): void {
    const departure = this.#departure
    if (departure === undefined) return
    const waitedMs = this.#nowMs - departure.sinceMs
    if (this.#claimant.hasMessages || departure.doSendsWait()) {
      const reason = `the group did not decide this member's last messages in ${LEAVE_MS_MAX} ms; it has left anyway`
      if (waitedMs >= LEAVE_MS_MAX) this.#close(new TuttiError('ERR_TUTTI_LEAVE_TIMEOUT', reason))
      return
    }
    departure.height ??= this.#ledger.height
    if (waitedMs >= LINGER_MS || reachable.every(({ height }) => height >= departure.height!)) this.#close()
  }

  #close(error?: TuttiError): void {
    if (this.#isClosed) return
    this.#isClosed = true
    this.#sendStatus([])
    this.outbox.events.push({ type: 'closed', error })
  }

  /** All members can send a block at once without overflowing the receive buffers. */
  #window(): number {
    const { receiveBufferBytes, windowBytesMax } = this.#config
    const share = this.#peers.bufferBytes(receiveBufferBytes) / this.#membership.roster.size
    const bytes = Math.max(BLOCK_BYTES_MIN, Math.min(share, windowBytesMax / 2, BLOCK_BYTES))
    return Math.floor(bytes / UNIT_BYTES) * UNIT_BYTES
  }

  #blockSize(reachable: readonly Peer[]): number {
    const { windowBytesMax, bytesPerSecondMax } = this.#config
    const { isControlled } = this.#transmitter
    if (!isControlled && bytesPerSecondMax === undefined) return this.#windowBytes
    // An older member requests the rest of a block that arrives slowly, so it gets small ones from senders that compete.
    const isSmall = !isControlled || (this.#transmitter.hasRivals && reachable.some(peer => peer.isExempt))
    const bytesMax = isSmall ? this.#windowBytes : windowBytesMax / 2
    return Math.max(BLOCK_BYTES_MIN, Math.min(this.#claimant.sizer.bytes, bytesMax))
  }

  /** How much of a block its sender multicasts. Without congestion control, the others must fetch what exceeds a window. */
  #pushedBytes({ sender, length }: Claim): number {
    const isPaced = this.#transmitter.isControlled && this.#peers.ofRank(sender)?.isExempt !== true
    return isPaced ? length : Math.min(length, this.#windowBytes)
  }

  /** @param to  null: all members */
  #send(to: Peer | null | undefined, frame: Frame): void {
    const endpoint = to === null ? null : to?.endpoints[0]
    if (endpoint !== undefined) this.#writer.frame(endpoint, frame)
  }
}
