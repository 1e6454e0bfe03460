import type { Delivery } from '../../base/delivery.js'
import { TuttiError } from '../../base/errors.js'
import type { Endpoint, Health, Member, Sending, SendLimit } from '../../base/types.js'
import type { ApprovalAnswer, ApprovalRequest } from '../../wire/approval.js'
import { randomId } from '../../wire/bytes.js'
import { tagOfClass } from '../../wire/channel-tags.js'
import type { AgreedView } from '../../wire/view-codec.js'
import type { EngineConfig } from '../contract/config.js'
import { countDrop, newCounters } from '../contract/counters.js'
import type { SendProgress } from '../contract/events.js'
import { Outbox } from '../contract/outbox.js'
import type { MemberEngine } from '../engine/member-engine.js'
import type { Blocker } from '../engine/member-status.js'
import { SendMeter } from '../engine/send-meter.js'
import { type Lane, PROTOCOL } from '../multicast/lane.js'
import { REFUSED, TAKEN } from '../view/send-stream.js'
import type { ByzantineSetup } from './consensus/agreement.js'
import { BlockSender } from './consensus/block-sender.js'
import { BLOCK_BYTES_MIN } from './consensus/block-sizer.js'
import { ByzantineDeparture } from './departure.js'
import { type ChangeCall, ChangeCalls } from './epochs/change-calls.js'
import { ByzantineEpoch, type EpochHost } from './epochs/epoch.js'
import { type Absence, removal } from './epochs/handover.js'
import { successorOf } from './epochs/succession.js'
import { HealthMonitor, type OwnState } from './health-monitor.js'
import { ByzantineJoiner } from './joiner.js'
import type { Accusation, ByzantineFrame, CheckpointPosition, ListedMember, Succession } from './messages.js'
import { type ByzantinePeer, nextAfter } from './peers.js'
import { BatchPublisher } from './publisher.js'
import { ByzantineReceiver } from './receiver.js'
import { isSameList, type Roster } from './roster.js'
import { proofOf } from './statements.js'
import { StatusAnnouncer } from './status-announcer.js'
import { StatusListener, type StatusListenerHost } from './status-listener.js'
import { CheckpointKeeper } from './storage/checkpoint-keeper.js'
import { Ledger, type ParsedEntry } from './storage/ledger.js'
import { ByzantineSurveys } from './surveys.js'
import { ContentStore } from './transport/content-store.js'
import { PacketWriter } from './transport/packets.js'
import { WaitReporter } from './wait-reporter.js'

const FORKED =
  'this member and others were restored separately from one backup, so their histories differ. ' +
  'Choose one history, back it up, and restore that backup at all members'

/**
 * A member of a Byzantine group, as a function of its inputs, like the crash-tolerant `Engine`. This file has only the
 * control flow. It wires the parts, passes each input to its part, and orders the work of a turn:
 *
 *     submit ──▶ BlockSender ──┐
 *                              ├─▶ Agreement ─▶ Ledger ─▶ BatchPublisher ─▶ outbox
 *     receive ─▶ #route ───────┘
 *
 * Most inputs are only recorded. `endTurn` then claims, votes, decides and delivers. The parts that depend on the
 * roster are in `#epoch`, which can be replaced only while `#order` runs.
 *
 * docs/internals/byzantine.md describes the protocol.
 */
export class ByzantineEngine implements MemberEngine {
  readonly outbox = new Outbox()
  readonly counters = newCounters()
  readonly self: { readonly name: string; incarnation: string; endpoint: Endpoint }
  readonly status = {
    formerLeasesEndMs: Number.POSITIVE_INFINITY,
    hasQuorum: () => this.#waits.hasQuorum,
    leader: () => undefined,
    unanswered: () => [],
    awaitedDisks: () => [],
    blocker: (nowMs: number) => this.#blocker(nowMs),
  }
  readonly surveys: ByzantineSurveys
  readonly changes = new ChangeCalls()
  readonly messageBytesMax: number
  readonly isLogged: boolean
  /** Votes wait for a block that has just arrived. */
  isTurnDue = false
  #config: EngineConfig
  readonly #session: string
  readonly #writer: PacketWriter
  readonly #content = new ContentStore(this.counters)
  readonly #ledger: Ledger
  readonly #blockSender: BlockSender
  readonly #checkpoints: CheckpointKeeper
  readonly #publisher: BatchPublisher
  readonly #joiner: ByzantineJoiner
  readonly #announcer: StatusAnnouncer
  readonly #listener: StatusListener
  readonly #receiver: ByzantineReceiver
  readonly #meter: SendMeter
  readonly #health: HealthMonitor
  readonly #waits: WaitReporter
  #epoch: ByzantineEpoch
  #nowMs: number
  /** `submit` has refused a message, so the application waits for 'drain'. */
  #isRefusing = false
  #departure: ByzantineDeparture | undefined
  #isClosed = false

  constructor(config: EngineConfig, setup: ByzantineSetup, nowMs: number) {
    const { group, name, endpoint, receiveBufferBytes } = config
    const { roster, journal } = setup
    const { outbox, counters } = this
    const session = randomId(config.random)
    const ledger = journal?.ledger ?? new Ledger(roster)
    const writer = new PacketWriter(outbox, config)
    const checkpoints = new CheckpointKeeper(setup, ledger, outbox, () => this.#announce())
    const isStalled = (): boolean => this.#isStalled
    this.self = { name, endpoint, incarnation: '' }
    this.messageBytesMax = config.messageBytesMax
    this.isLogged = config.hasLog
    this.#config = config
    this.#nowMs = nowMs
    this.#session = session
    this.#ledger = ledger
    this.#writer = writer
    this.#checkpoints = checkpoints

    // Towards the application.
    this.#blockSender = new BlockSender(session, roster.size)
    this.#publisher = new BatchPublisher(ledger, checkpoints, config, outbox, counters, each => this.#endpointOf(each))
    this.#joiner = new ByzantineJoiner(ledger, this.#publisher, outbox, journal?.voter?.batch?.height ?? 0)
    this.#waits = new WaitReporter({ name, isStalled }, this.#blockSender, ledger, outbox, counters)
    this.#meter = new SendMeter(config, counters, outbox.tally, nowMs)

    // Towards the other members.
    const own = { self: this.self, session, receiveBufferBytes, isStalled, isClosed: () => this.#isClosed }
    this.#announcer = new StatusAnnouncer(own, ledger, checkpoints, writer, nowMs)
    const listenerHost: StatusListenerHost = {
      outbox,
      counters,
      hasJoined: () => this.#joiner.hasJoined,
      close: error => this.#close(error),
    }
    this.#listener = new StatusListener(listenerHost, this.#announcer, ledger, checkpoints, writer)
    this.#receiver = new ByzantineReceiver(group, this.#content, counters, {
      onFrame: (frame, peer, from) => this.#route(frame, peer, from),
      onContent: () => (this.isTurnDue = true),
      takeForeign: (datagram, from) => this.surveys.take(datagram, from, this.#nowMs),
    })

    const epochHost: EpochHost = {
      session,
      startedMs: nowMs,
      ledger,
      content: this.#content,
      writer,
      sizer: this.#blockSender.sizer,
      counters,
      reject: rank => this.#reject(rank),
      accuse: accusation => this.#convict(accusation, accusation.member),
      onFork: () => this.#close(new TuttiError('ERR_TUTTI_LINEAGE', FORKED)),
    }
    this.#epoch = new ByzantineEpoch(setup, config, epochHost, nowMs)
    this.#identify()
    this.#health = new HealthMonitor(roster, this.#epoch.peers, nowMs)
    this.surveys = new ByzantineSurveys(this, config)
  }

  get view(): AgreedView | null {
    return this.#publisher.view
  }

  get position(): CheckpointPosition {
    return this.#ledger.position
  }

  get isStranded(): boolean {
    return !this.#waits.hasQuorum
  }

  get deadlineMs(): number {
    if (this.#isClosed) return Number.POSITIVE_INFINITY
    return Math.min(
      this.#announcer.deadlineMs,
      this.#epoch.agreement.deadlineMs,
      this.#content.deadlineMs,
      this.#blockSender.deadlineMs,
      this.#epoch.transmitter.deadlineMs,
      this.#waits.deadlineMs,
    )
  }

  receive(datagram: Uint8Array, from: Endpoint, nowMs: number): void {
    this.#nowMs = nowMs
    this.counters.datagramsIn++
    if (!this.#isClosed) this.#receiver.receive(datagram, from, this.#epoch, nowMs)
  }

  submit(data: Uint8Array, _to: string | null, messageClass: number, lane?: Lane, check?: number): number {
    if (
      this.#blockSender.add(data, tagOfClass(messageClass), this.#epoch.limits.blockBytes, lane !== PROTOCOL, check)
    ) {
      this.counters.messagesOut++
      return TAKEN
    }
    if (!this.#isRefusing) this.counters.windowClosings++
    this.#isRefusing = true
    return REFUSED
  }

  get slowReaders(): readonly string[] {
    const blocker = this.#waits.reported === 'window' ? this.#blocker(this.#nowMs) : null
    return blocker?.reason === 'window' ? blocker.members : []
  }

  progress(): SendProgress {
    const { filling, decided } = this.#blockSender
    const { lineage, id } = this.view!
    return { lineage, view: id, takenUpTo: filling | 0, stable: decided | 0, spansViews: true }
  }

  consume(delivery: Delivery): void {
    this.#publisher.consume(delivery)
  }

  onMoved(endpoint: Endpoint): void {
    this.self.endpoint = endpoint
    this.#announce()
  }

  resize(packetBytes: number): void {
    this.#config = { ...this.#config, packetBytes }
    this.#writer.resize(packetBytes)
    this.#writer.fit(this.#epoch.peers.packetBytes)
    this.#announce()
  }

  onOverflow(datagrams: number): void {
    countDrop(this.counters, 'overflow', datagrams)
  }

  leave(nowMs: number, doSendsWait = () => false): void {
    this.#departure ??= new ByzantineDeparture(doSendsWait, nowMs)
    this.#announce()
  }

  /**
   * Approves these members until the call is settled or removed from `changes`.
   * @throws TuttiError if they cannot succeed the current members
   */
  reconfigure(members: readonly ListedMember[], call: ChangeCall): void {
    const { roster, handover } = this.#epoch
    if (isSameList(members, this.#ledger.roster.members) && !handover.isBetween) return call.resolve()
    if (handover.isRetired) throw removal(this.#config.group)
    if (!isSameList(members, roster.members)) successorOf(roster, members)
    this.changes.add(members, roster.epoch.number, call)
    this.#announce()
  }

  approve(request: ApprovalRequest, nowMs: number): ApprovalAnswer {
    const answer = this.#epoch.handover.answer(request, nowMs)
    if (this.#epoch.handover.approvals.certified?.sinceMs === nowMs) this.#announce()
    return answer
  }

  /** Undefined unless a call of `reconfigure` waits for approvals. */
  missingApprovals(nowMs: number): { count: number; members: string[] } | undefined {
    return this.changes.wanted && this.#epoch.handover.missingFor(this.changes.wanted.members, nowMs)
  }

  /** Undefined unless a call of `reconfigure` waits until more of the new members run. */
  absence(nowMs: number): Absence | undefined {
    return this.changes.wanted && this.#epoch.handover.absenceIn(this.changes.wanted.members, nowMs)
  }

  endTurn(nowMs: number): void {
    this.isTurnDue = false
    if (this.#isClosed) return
    this.#nowMs = nowMs
    let reachable: readonly ByzantinePeer[]
    let epoch: ByzantineEpoch
    do {
      epoch = this.#epoch
      reachable = epoch.peers.inReach(nowMs)
      this.#order(reachable)
      if (this.#isClosed) return
    } while (this.#epoch !== epoch)
    this.#joiner.tick(epoch, this.#blockSender.decided, reachable)
    this.#repair(reachable)
    if (nowMs >= this.#announcer.deadlineMs) {
      this.#sendStatus(reachable)
      this.outbox.events.push(...this.#health.look(this.#ownState, this.#joiner.hasJoined, nowMs))
    }
    if (this.#joiner.hasJoined) {
      this.#waits.reportQuorum(epoch, reachable)
      this.#waits.reportBlocker(this.#blocker(nowMs), nowMs)
    }
    this.#depart(reachable)
    this.#meter.endTurn(this.#sendLimit(reachable), epoch.roster.size, nowMs)
  }

  sending(nowMs: number): Sending {
    return { ...this.#meter.read(nowMs), roundTripMs: this.#epoch.transmitter.roundTripMs }
  }

  health(nowMs: number): Health {
    return this.#health.read(this.#ownState, nowMs)
  }

  // Incoming frames

  #route(frame: ByzantineFrame, peer: ByzantinePeer | undefined, from: Endpoint): void {
    const epoch = this.#epoch
    if (frame.status) this.#listener.onStatus(frame.status, from, epoch, this.#nowMs)
    else if (frame.succession) this.#onSuccession(frame.succession, peer)
    else if (peer === undefined) countDrop(this.counters, 'source')
    else if (frame.report) epoch.transmitter.onReport(peer, frame.report, this.#nowMs)
    else if (frame.fetch) epoch.provider.onFetch(frame.fetch, peer, from, this.#nowMs)
    else if (frame.sync) epoch.provider.onSync(frame.sync.height, peer, from, this.#nowMs)
    // Ranks differ between epochs. A decision is sent only to a member of its epoch.
    else if (!frame.decision && frame.epoch !== epoch.roster.epoch.number) this.counters.duplicates++
    else if (frame.claim) epoch.agreement.claim(frame.claim, peer.rank)
    else if (frame.accusation) this.#convict(frame.accusation, peer.rank)
    else if (frame.decision && this.#ledger.height === 1 && frame.decision.batch.height > 1) {
      if (!epoch.admission.hearHistory(frame.decision, peer)) this.#reject(peer.rank)
    } else epoch.agreement.receive(frame, peer)
  }

  /** A succession is either approvals for this epoch, or shows the way to a later one. */
  #onSuccession(succession: Succession, peer: ByzantinePeer | undefined): void {
    const { handover, admission } = this.#epoch
    if (peer !== undefined && handover.isOpenFor(succession)) {
      const wasCertified = handover.approvals.certified !== undefined
      if (!handover.add(succession, this.#nowMs)) this.#reject(peer.rank)
      else if (!wasCertified && handover.approvals.certified !== undefined) this.#announce()
    } else if (handover.discovery.learn(succession, this.#ledger.position.lineage)) admission.noteSuccession()
  }

  /** That member has sent something that no honest member sends. */
  #reject(rank: number): void {
    countDrop(this.counters, 'signature')
    this.#epoch.peers.ofRank(rank)?.penalize(this.#nowMs)
  }

  /** @param source  the member that is at fault if the accusation proves nothing */
  #convict(accusation: Accusation, source: number): void {
    const { agreement, faults } = this.#epoch
    if (faults.isConvicted(accusation.member) || this.#ledger.height === 1 || !agreement.isOpen) return
    if (!agreement.signing.proves(accusation)) return this.#reject(source)
    faults.convict(accusation)
    const member = this.#publisher.membersAfter(this.#ledger.position)[accusation.member]
    this.outbox.events.push({ type: 'faulty', fault: { member, proof: proofOf(member.name, accusation) } })
    this.#epoch.send(null, { accusation })
  }

  // Extending the ledger

  /** Extends the ledger as far as it can within one epoch. */
  #order(reachable: readonly ByzantinePeer[]): void {
    const epoch = this.#epoch
    const { journal } = epoch.setup
    this.#blockSender.clearPause()
    this.#receiver.reportArrivals(epoch, reachable)
    if (journal?.damage !== undefined) {
      if (!this.#follow() && epoch.admission.isDispensable(reachable)) journal.replace()
      return
    }
    if (epoch.admission.takeOver(reachable, this.#nowMs)) this.#announce()
    if (!this.#follow()) this.#skip(reachable)
    do {
      if (this.#epoch !== epoch || this.#isClosed) return
      this.#advance(reachable)
      // `#advance` may have entered the next epoch.
      this.#epoch.transmitter.transmit(this.#nowMs)
    } while (this.#submitPushed())
  }

  /** Moves the ledger to a checkpoint or an opening of the others, if it needs one and that has arrived. */
  #skip(reachable: readonly ByzantinePeer[]): void {
    if (this.#isStalled || this.#epoch.handover.isRetired) return
    const checkpoint = this.#epoch.agreement.skip(reachable, this.#joiner.isBacklogFull, this.#nowMs)
    // A member that has joined must be able to deliver what it decides.
    if (checkpoint === null && (this.#joiner.hasJoined || !this.#epoch.agreement.open(reachable, this.#nowMs))) return
    this.#noteEpoch()
    if (this.#epoch.handover.isRetired || !this.#identify()) return this.#closeRemoved()
    this.#blockSender.settle(this.#ledger.position, this.#nowMs)
    if (this.#joiner.hasJoined) this.#publisher.skip(this.self.incarnation, this.#blockSender.decided | 0, checkpoint!)
  }

  /** Claims, votes and delivers, height after height, until this member must wait or the epoch ends. */
  #advance(reachable: readonly ByzantinePeer[]): void {
    const { agreement, admission, transmitter, load, limits } = this.#epoch
    const sender = this.#blockSender
    const nowMs = this.#nowMs
    while (agreement.isOpen) {
      if (!agreement.isVoter && admission.pollVote(sender.decided > 0, this.#ledger.position, reachable, nowMs)) {
        agreement.admit(nowMs)
        this.#announce()
      }
      admission.compareHeights(this.#ledger.height, reachable)
      this.#claim(reachable)
      if (this.#isStalled || (this.#joiner.isBacklogFull && agreement.isSkipping)) return agreement.pause()
      const entry = agreement.step(nowMs)
      if (entry === null) return
      if (entry.decision.batch.succession !== undefined) return this.#endEpoch(entry)
      sender.settle(entry.position, nowMs)
      transmitter.rests.onDecided(entry.position.height, nowMs)
      sender.onBatchDecided(load.surroundings(reachable, limits.blockBytes), nowMs)
      if (this.#joiner.hasJoined) this.#publisher.publish(entry, sender.decided | 0, 'live')
    }
  }

  /** Claims this member's next block, if one is due, and begins to multicast it. */
  #claim(reachable: readonly ByzantinePeer[]): void {
    const epoch = this.#epoch
    const { admission, agreement, transmitter, limits, load } = epoch
    const sender = this.#blockSender
    if (admission.isStandingBy) return
    const { blockBytes } = limits
    const surroundings = sender.isLargeBlockDue(blockBytes) ? load.surroundings(reachable, blockBytes) : null
    if (sender.pollPause(surroundings, this.#nowMs) || this.#ledger.height === 1) return
    const block = sender.claim(this.#ledger.position, agreement.signing, this.#nowMs)
    if (block === null) return
    const { claim, bytes } = block
    epoch.send(null, { claim })
    // A member that misses the claim drops the whole block.
    if (bytes.length > BLOCK_BYTES_MIN) epoch.send(null, { claim })
    transmitter.push(claim.digest, bytes, limits.pushedBytes(claim), this.#nowMs)
    // A block that leaves at once can be part of the next proposal.
    transmitter.transmit(this.#nowMs)
    this.#submitPushed()
    limits.fitBlock(reachable)
    if (this.#isRefusing) this.outbox.events.push({ type: 'drain' })
    this.#isRefusing = false
  }

  /**
   * Passes this member's claim to its own agreement once the block has left, and returns whether it did. Any earlier,
   * the round timer would measure the link, and a primary would hold up the height with a block that nobody has.
   */
  #submitPushed(): boolean {
    const { transmitter, agreement, rank } = this.#epoch
    const block = this.#blockSender.pushing
    if (block === null || transmitter.isPushing(block.claim.digest)) return false
    this.#blockSender.onPushed(this.#nowMs)
    this.#content.put(block.claim.digest, block.bytes)
    agreement.claim(block.claim, rank)
    return true
  }

  /** The application or the disk is behind, so this member takes no further batch. */
  get #isStalled(): boolean {
    return this.#publisher.unreadBytes > 4 * this.#config.windowBytesMax || this.#epoch.setup.journal?.isBehind === true
  }

  // Changing the epoch

  /** Goes to the later epoch that the others report, if batches do not lead there. Returns whether it did. */
  #follow(): boolean {
    const roster = this.#epoch.handover.destination(this.#isStalled, this.#joiner.hasJoined, this.#nowMs)
    if (roster === undefined) return false
    if (this.#isIn(roster)) this.#enter(roster)
    else {
      this.changes.onEpoch(roster.epoch.number, [roster.members])
      this.#closeRemoved()
    }
    return true
  }

  /** @param entry  the last batch of the epoch */
  #endEpoch(entry: ParsedEntry): void {
    this.#noteEpoch()
    if (this.#epoch.handover.isRetired) return
    this.#identify()
    if (this.#joiner.hasJoined) this.#publisher.publish(entry, this.#blockSender.decided | 0, 'live')
  }

  /** The ledger has moved, perhaps into another epoch. */
  #noteEpoch(): void {
    const { roster, position } = this.#ledger
    const { wanted } = this.changes
    if (wanted !== undefined) {
      const lists = position.successions.slice(wanted.epoch).map(({ members }) => members)
      this.changes.onEpoch(roster.epoch.number, [...lists, roster.members])
    }
    if (roster.epoch.number === this.#epoch.roster.epoch.number) return
    if (this.#isIn(roster)) return this.#enter(roster)
    this.#epoch.handover.retire()
    this.#announce()
  }

  /** Moves on to a later epoch, which has this member. */
  #enter(roster: Roster): void {
    this.#content.retain([])
    this.#epoch = this.#epoch.next(roster, this.#config, this.#nowMs)
    this.#epoch.transmitter.refit()
    this.#blockSender.onEpoch(this.#epoch.rank)
    this.#health.enter(roster, this.#epoch.peers)
    this.#announce()
  }

  #isIn(roster: Roster): boolean {
    return roster.keeps(this.#epoch.roster, this.self.name)
  }

  /**
   * Takes the incarnation that the ledger has for this member. Returns false if an earlier incarnation has had a view.
   */
  #identify(): boolean {
    const own = this.#ledger.membersAfter(this.#ledger.position).find(({ name }) => name === this.self.name)
    if (this.#joiner.hasJoined) return own?.incarnation === this.self.incarnation
    this.self.incarnation = own?.incarnation ?? this.#session
    return true
  }

  #endpointOf({ name, incarnation }: Pick<Member, 'name' | 'incarnation'>): Endpoint | undefined {
    if (incarnation === this.self.incarnation) return this.self.endpoint
    return this.#epoch.peers.all.find(peer => peer.name === name)?.endpoints[0]
  }

  // The rest of a turn

  /** Repeats what may have been lost, and requests what is missing. */
  #repair(reachable: readonly ByzantinePeer[]): void {
    const epoch = this.#epoch
    const claim = this.#blockSender.pollResend(epoch.agreement.isOpen, this.#nowMs)
    if (claim !== null) epoch.send(null, { claim })
    epoch.provider.expire(this.#nowMs)
    epoch.agreement.repair(reachable, this.#nowMs)
    this.#content.poll(this.#nowMs, epoch.limits.windowBytes, {
      after: rank => nextAfter(reachable, rank)?.rank ?? rank,
      request: (rank, fetch) => epoch.send(epoch.peers.ofRank(rank), { fetch }),
    })
  }

  /** Brings the next status forward. */
  #announce(): void {
    this.#announcer.onNews(this.#nowMs)
  }

  /** Sends the status, and does the work that has the same period. */
  #sendStatus(reachable: readonly ByzantinePeer[]): void {
    const epoch = this.#epoch
    this.#announcer.multicast(epoch, this.#nowMs)
    for (const accusation of epoch.faults.newsFor(reachable)) epoch.send(null, { accusation })
    this.#checkpoints.compare(reachable, epoch.roster)
    this.#sendApprovals(reachable)
  }

  #sendApprovals(reachable: readonly ByzantinePeer[]): void {
    this.#epoch.handover.approve(this.changes.wanted?.members, this.#nowMs)
    for (const succession of this.#epoch.handover.news(this.#nowMs))
      for (const peer of reachable) this.#epoch.send(peer, { succession })
  }

  get #ownState(): OwnState {
    const { agreement, faults, isVoting } = this.#epoch
    const { height } = this.#ledger
    return {
      height,
      isVoter: isVoting,
      isStalled: this.#isStalled,
      primary: agreement.primary,
      convicted: faults.convicted,
    }
  }

  /** Why this member's calls wait, or null. */
  #blocker(nowMs: number): Blocker | null {
    const epoch = this.#epoch
    const { hasJoined } = this.#joiner
    return (
      epoch.handover.blocker ??
      epoch.dissent.blocker(hasJoined, this.#nowMs) ??
      this.#waits.decisionBlocker(epoch, hasJoined, nowMs)
    )
  }

  #sendLimit(reachable: readonly ByzantinePeer[]): SendLimit | null {
    const { transmitter, roster } = this.#epoch
    if (transmitter.limit !== null || !this.#isRefusing) return transmitter.limit
    const stalled = reachable.filter(({ status }) => status!.isStalled).length
    return this.#isStalled || stalled > roster.faultsMax ? 'reader' : 'network'
  }

  // Closing

  /** Closes a member that has been removed or is leaving, once the others no longer need it. */
  #depart(reachable: readonly ByzantinePeer[]): void {
    const { handover } = this.#epoch
    if (handover.isRetired) {
      if (handover.isRelieved || this.#departure?.isOverdue(this.#nowMs)) this.#closeRemoved()
      return
    }
    const { hasAwaitedMessages } = this.#blockSender
    const end = this.#departure?.pollEnd(hasAwaitedMessages, this.#ledger.height, reachable, this.#nowMs)
    if (end) this.#close(end.error)
  }

  #closeRemoved(): void {
    if (!this.#joiner.hasJoined) return this.#close(removal(this.#config.group))
    this.outbox.events.push({ type: 'removed' })
    this.#close()
  }

  #close(error?: TuttiError): void {
    if (this.#isClosed) return
    this.#isClosed = true
    this.#sendStatus([])
    this.outbox.events.push({ type: 'closed', error })
  }
}
