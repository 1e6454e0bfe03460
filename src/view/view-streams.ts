import { windowOf } from '../multicast/flow-control.js'
import type { ReceiveWindow } from '../multicast/receive-window.js'
import type { SendWindow } from '../multicast/send-window.js'
import { Stability } from '../multicast/stability.js'
import { TailProbe } from '../multicast/tail-probe.js'
import type { Endpoint, View } from '../types.js'
import { type Control, type ControlBody, encodeControl } from '../wire/control-codec.js'
import type { tutti } from '../wire/generated/control.js'
import { BODY_CHECKED, DATA } from '../wire/header.js'
import { distance, earlier, FIRST_SEQ, plus, serial } from '../wire/seqno.js'
import type { Train } from '../wire/train.js'
import type { AgreedView } from '../wire/view-codec.js'
import { CausalStamp } from './causal-stamp.js'
import { Contacts } from './contacts.js'
import { countDrop } from './counters.js'
import type { Environment } from './environment.js'
import { LossRecovery } from './loss-recovery.js'
import { OrderedDelivery } from './ordered-delivery.js'
import type { Progress } from './outbox.js'
import { publish } from './published.js'
import { ReceiveStream } from './receive-stream.js'
import { Reports, reportsToAll } from './reports.js'
import { SendStream } from './send-stream.js'
import { SlowWatch } from './slow-watch.js'

export interface ViewEnvironment extends Environment {
  /** Sends a control frame of this view to one member, or to the whole group (null). */
  control(to: Endpoint | null, view: ViewStreams, body: ControlBody): void
}

/** The streams of one view: one to the group, and one from each other member, with the state of their reliable delivery. */
export class ViewStreams {
  readonly view: AgreedView
  /** The view as the application receives it. */
  readonly published: View
  readonly rank: number
  readonly contacts: Contacts
  readonly out: SendStream
  /** By rank; null for this member itself. */
  readonly incoming: readonly (ReceiveStream | null)[]
  readonly delivery: OrderedDelivery
  /** This member sends and delivers nothing more in this view until it is closed. */
  isWedged = false
  /** Messages of total order wait until this member has heard from a quorum. */
  isTotalHeld = false
  /** So much has arrived that the turn should end before more is read. */
  isTurnDue = false
  /** Packets are missing that no member can resend, so this member cannot stay. */
  isBroken = false
  /** Delivered up to the cut. The packets stay for members that still need them. */
  isOver = false
  readonly #tailProbe = new TailProbe()
  /** The last packet that the tail probe knows of. */
  #probed: number
  readonly #stability: Stability
  readonly #reports: Reports
  readonly recovery: LossRecovery
  readonly slow: SlowWatch
  readonly #environment: ViewEnvironment

  /** @param index  index of the last total-order message before this view */
  constructor(view: AgreedView, incarnation: string, index: number, environment: ViewEnvironment, nowMs: number) {
    const { members, packetBytes, messageBytesMax, checkBodies, tag, tokenBase } = view
    const { groupTag, counters, outbox, windowBytesMax, pool, assembly } = environment
    const size = members.length
    const before = plus(FIRST_SEQ, -1)
    this.view = view
    this.published = publish(view)
    this.rank = members.findIndex(member => member.incarnation === incarnation)
    this.contacts = new Contacts(view, (origin, seq) => this.#windowOf(origin).has(seq))
    this.#environment = environment
    this.#probed = before
    this.#stability = new Stability(size, this.rank, before, reportsToAll(size))

    const { windowBytes, capacity, reportPackets } = windowOf(view, windowBytesMax)
    const shape = { firstSeq: FIRST_SEQ, capacity }
    const isStable = (rank: number, seq: number) => this.#isStable(rank, seq)
    this.delivery = new OrderedDelivery({
      ...shape,
      view: this.published,
      tokenBase,
      rank: this.rank,
      messageBytesMax,
      index,
      assembly,
      counters,
      outbox,
      source: rank => this.#windowOf(rank),
      isStable,
      assembled: rank => this.#assembled(rank),
    })
    const { readers, causal } = this.delivery
    const flags = checkBodies ? BODY_CHECKED : 0
    const frame = { kind: DATA, groupTag, tag, rank: this.rank, packetBytes, flags }
    this.out = new SendStream(
      { ...shape, frame, receivers: size, windowBytes, to: null, pool },
      outbox,
      {
        sealed: (seq, slab, at) => this.delivery.packet(this.rank, seq, slab, at),
        consumed: () => readers[this.rank].consumed,
      },
      new CausalStamp(causal, this.rank),
    )
    const { endpoints } = this.contacts
    const control = (to: Endpoint | null, body: ControlBody) => environment.control(to, this, body)
    this.recovery = new LossRecovery({
      endpoints,
      everyone: null,
      packetBytes,
      rank: this.rank,
      counters,
      outbox,
      pool,
      random: environment.random,
      windowOf: rank => this.#windowOf(rank),
      nack: (to, gaps) => control(to, { nack: { gaps } }),
    })
    this.slow = new SlowWatch(this.out, this.rank, view.slowMs)
    this.incoming = readers.map((reader, rank) =>
      rank === this.rank
        ? null
        : new ReceiveStream({ ...shape, rank, reportPackets, recovery: this.recovery, counters }, reader),
    )
    const { rank, out, delivery, incoming } = this
    const { random } = environment
    this.#reports = new Reports({ endpoints, rank, out, delivery, incoming, random, isStable, control }, nowMs)
  }

  get deadlineMs(): number {
    const statusAtMs = this.#isQuiet ? Number.POSITIVE_INFINITY : this.#reports.statusAtMs
    // A wedged view requests no reports.
    const safeAtMs = this.isWedged ? Number.POSITIVE_INFINITY : this.#reports.safe.deadlineMs
    return Math.min(statusAtMs, this.#tailProbe.deadlineMs, this.recovery.deadlineMs, safeAtMs)
  }

  /** Data packets of this view. */
  data(train: Train, nowMs: number): void {
    const { counters } = this.#environment
    const { rank, count, stable } = train
    const incoming = this.incoming[rank]
    if (incoming === undefined || incoming === null) {
      return countDrop(counters, incoming === null ? 'own' : 'rank', count)
    }
    // No member could resend such a packet, because it fits into no train of this view.
    if (train.longest > this.view.packetBytes) return countDrop(counters, 'malformed', count)
    this.#stability.told(rank, stable)
    incoming.receive(train, nowMs)
    if (incoming.isBroken) this.isBroken = true
    if (this.isWedged) return
    incoming.handOver(incoming.window.received, this.delivery)
    if (incoming.isTurnDue) this.isTurnDue = true
  }

  /** A control frame of the reliable multicast. Returns false if it is of another kind. */
  control(rank: number, { nack, report, announce, beat, suspect }: Control, nowMs: number): boolean {
    if (announce || beat || suspect) this.contacts.multicast(rank, nowMs)
    if (nack) {
      this.#tailProbe.nacked(nowMs)
      this.contacts.nacked(rank, nack, nowMs)
      this.recovery.nacked(rank, nack, nowMs)
    } else if (report) {
      this.#acknowledge(rank, serial(report.received ?? 0), serial(report.consumed ?? 0))
      if (report.asks) this.#reports.safe.isStableWanted = true
    } else if (announce) {
      this.#exists(rank, serial(announce.last ?? 0), announce.waiting ?? [])
      if (announce.stable != null) this.#stability.told(rank, serial(announce.stable))
    } else if (beat) this.#status(rank, beat, nowMs)
    else return false
    return true
  }

  /** Member `rank` has sent packets up to `last`. Its window is closed and waits for the members of `waiting`. */
  #exists(rank: number, last: number, waiting: readonly number[]): void {
    const incoming = this.incoming[rank]
    if (incoming == null) return
    incoming.exists(last)
    if (incoming.isBroken) this.isBroken = true
    if (waiting.includes(this.rank)) incoming.isReportWanted = true
  }

  #status(rank: number, status: tutti.Beat.$Properties, nowMs: number): void {
    const { received, consumed } = status
    const size = this.view.members.length
    const { counters } = this.#environment
    if (received?.length !== size || consumed?.length !== size) return countDrop(counters, 'malformed')
    // A member that is cut off from a sender learns here which packets exist, and which member can resend them.
    for (const [origin, last] of received.entries()) {
      this.#exists(origin, serial(last), [])
      this.#stability.holds(rank, origin, serial(last))
    }
    this.#acknowledge(rank, serial(received[this.rank]), serial(consumed[this.rank]))
    for (const { rank: to, stamp } of status.echoes ?? []) {
      if (to === this.rank) this.contacts.echoed(rank, stamp!, nowMs)
    }
    // An echo promises not to exclude the member for a while (membership/survivor.ts). A member that may be excluded gets none.
    const isStuck = this.contacts.isStuck(rank, nowMs)
    this.#reports.received(rank, isStuck ? { ...status, stamp: 0 } : status, this.recovery.roundTrip, nowMs)
  }

  /** Ends a turn: sends what was packed, requests what is missing, and resends what was requested. */
  endTurn(nowMs: number): void {
    const { out, delivery } = this
    this.isTurnDue = false
    for (const incoming of this.incoming) incoming?.turnEnded()
    if (!this.isWedged) {
      // A member that consumes its own packets may open its own window for the rest of a large message. If it is alone, no
      // report would do that later.
      for (let last = Number.NaN; last !== out.window.last; ) {
        this.#seal()
        delivery.drain(this.isTotalHeld)
        last = out.window.last
        this.#acknowledge(this.rank, last, delivery.readers[this.rank].consumed)
      }
      if (out.window.last !== this.#probed) {
        this.#probed = out.window.last
        if (this.view.members.length > 1) this.#tailProbe.sent(nowMs, out.isHeld)
      }
    }
    this.recovery.due(nowMs)
    if (this.#tailProbe.due(nowMs)) {
      if (out.received.min === out.window.last && !out.isHeld) this.#tailProbe.stop()
      else this.#probeTail()
    }
    if (!this.#isQuiet) this.#report(nowMs)
  }

  /** Sends one train with the packed messages, the order runs of the sequencer, and the status if one is due soon. */
  #seal(): void {
    const { out } = this
    const { sequencer } = this.delivery
    const hasStatus = !this.#isQuiet && this.#reports.mayPiggyback(out.trainPackets)
    out.seal(hasStatus || sequencer.hasNews || (this.rank === 0 && out.isOrdered))
    while (sequencer.hasNews && out.hasRoomForRuns) {
      const { ranks, lasts, isSafe } = sequencer.take(out.runsMax)
      out.sealRuns(ranks, lasts, isSafe, hasStatus || sequencer.hasNews)
      this.#environment.counters.orderRuns += ranks.length
    }
    if (hasStatus) {
      const { groupTag } = this.#environment
      const { tag: viewTag, packetBytes } = this.view
      const frame = { groupTag, viewTag, rank: this.rank, packetBytes }
      for (const packet of encodeControl(this.#reports.piggyback(), frame)) out.piggyback(packet)
    }
    out.emit()
  }

  /** See ClosableStreams. */
  get hasMessages(): boolean {
    if (this.view.hasMessages || this.index > 0) return true
    return this.incoming.some(each => (each?.window.received ?? this.out.window.last) !== plus(FIRST_SEQ, -1))
  }

  wedge(): number[] {
    if (!this.isWedged) {
      this.out.wedge()
      this.isWedged = true
    }
    return this.incoming.map(incoming => incoming?.window.received ?? this.out.window.last)
  }

  /** Requests the packets that are missing up to the cut. */
  fill(cut: readonly number[]): void {
    for (const rank of this.incoming.keys()) this.#exists(rank, cut[rank], [])
  }

  /** Whether this member holds every packet up to the cut. */
  isFilled(cut: readonly number[]): boolean {
    return this.incoming.every((each, rank) => each === null || distance(each.window.received, cut[rank]) >= 0)
  }

  /**
   * Delivers up to the cut. Packets beyond it are not delivered, and neither are messages that only begin before it. Returns false,
   * and delivers nothing, if this member has already delivered more: the others did not wait for its promise.
   */
  close(cut: readonly number[]): boolean {
    if (this.delivery.readers.some(({ upTo }, rank) => distance(upTo, cut[rank]) > 0)) return false
    for (const [rank, incoming] of this.incoming.entries()) {
      incoming?.handOver(cut[rank], this.delivery)
    }
    this.delivery.close()
    this.isOver = true
    return true
  }

  /** Index of the last total-order message that was delivered. */
  get index(): number {
    return this.delivery.index
  }

  /** The application has read the messages that end in packet `seq` of `rank`. */
  consume(rank: number, seq: number): void {
    this.delivery.readers[rank].consume(seq)
  }

  get progress(): Progress {
    return this.out.progressIn(this.view)
  }

  /** The last packet of this member that all members hold and that it has delivered itself. */
  get settled(): number {
    return earlier(this.out.received.min, this.delivery.deliveredUpTo(this.rank))
  }

  get #isQuiet(): boolean {
    return this.isOver || this.view.members.length === 1
  }

  #isStable(rank: number, seq: number): boolean {
    return this.view.members.length === 1 || this.#stability.isStable(rank, seq)
  }

  /** A message of `rank` was assembled from several packets. */
  #assembled(rank: number): void {
    const incoming = this.incoming[rank]
    if (incoming === null || !incoming.wasRepaired) return
    incoming.wasRepaired = false
    this.#environment.counters.fragmentsRepaired++
  }

  #acknowledge(rank: number, received: number, consumed: number): void {
    const isSealed = this.out.acknowledge(rank, received, consumed)
    this.#stability.told(this.rank, this.out.received.min)
    if (isSealed) this.#environment.outbox.events.push({ type: 'sealed', progress: this.progress, to: null })
  }

  #windowOf(rank: number): ReceiveWindow | SendWindow {
    return this.incoming[rank]?.window ?? this.out.window
  }

  #report(nowMs: number): void {
    const { out } = this
    const reports = this.#reports
    if (!this.isWedged) {
      reports.report(nowMs)
      if (!reports.areToAll && reports.safe.isStableDue(out.received.min, out.lastSafe)) this.#probeTail()
    }
    if (!reports.isStatusDue(nowMs)) return
    // A wedged member sends no reports: its promise must cover every report that another member has used (C1). It must not
    // be silent either, or a joiner would found another group.
    if (this.isWedged) this.#environment.control(null, this, { announce: { last: out.window.last } })
    else reports.sendStatus(nowMs)
  }

  #probeTail(): void {
    const { window, received, waitingFor } = this.out
    const announce = { last: window.last, waiting: [...waitingFor], stable: received.min }
    this.#environment.control(null, this, { announce })
  }
}
