import { CHANGES_TAG, isReservedTag } from '../../../wire/channel-tags.js'
import type { tutti } from '../../../wire/generated/control.js'
import { distance } from '../../../wire/seqno.js'
import type { AgreedView } from '../../../wire/view-codec.js'
import type { FeedbackOptions } from '../feedback.js'
import { Interests } from './interests.js'
import type { Redundancy } from './redundancy.js'
import { RoundGate } from './round-gate.js'
import { RUNS_MAX, runPackets } from './run-packets.js'
import type { SeatMajority } from './seat-majority.js'

/** With multicast, a frame for more members than this goes to all. */
const UNICASTS_MAX = 2

export interface ConfirmerOptions {
  readonly view: AgreedView
  readonly majority: SeatMajority
  /** As in `Environment`. */
  readonly sendsCopies: boolean
  /** A quarter of a sender's window. */
  readonly reportPackets: number
}

/** Another member, and what the sequencer has sent to it. */
interface Recipient {
  readonly rank: number
  /** It gets each order run at once. */
  readonly hasSeat: boolean
  /** It is a majority together with the sequencer, so an order run tells it what is committed. */
  readonly commitsAlone: boolean
  /** It must not wait for the disks, because its own may be needed. */
  readonly hasLog: boolean
  /** The sequencer's `#runs`, committed packets and index at the last frame. */
  runs: number
  committed: number
  index: number
  /** Its last message for which it waits until that is durable. */
  awaitedIndex: number
  /** It gets a frame in this turn. */
  isDue: boolean
}

/**
 * The sequencer's part in a view in which it confirms for all: docs/internals/majority.md.
 *
 *      sender ── data ──▶ all     sequencer ── run ──▶ seats ── Ack, Stored ──▶ sequencer ── Confirm ──▶ clients
 *
 * Members without a seat get the order runs inside `Confirm`. Each member gets that frame when it can first act on it:
 * when a message is committed, when it is durable, or both times.
 */
export class Confirmer {
  readonly rounds: RoundGate
  readonly #parts: FeedbackOptions
  readonly #redundancy: Redundancy
  readonly #sendsCopies: boolean
  /** A member that has not been told of so many packets is told at once, so that it keeps no window closed. */
  readonly #untoldMax: number
  readonly #interests: Interests
  /** By rank minus 1. */
  readonly #recipients: readonly Recipient[]
  readonly #seats: readonly number[]
  /** The number of packets of order runs that have gone to the seats alone, and the last of them. */
  #runs = 0
  #lastRun: number
  /** `#runs` when the last packet went to all members, and that packet. */
  #sharedRuns = 0
  #lastShared: number
  /** The last message that the servers sync unasked, and the last change of a replicated state. */
  #syncedIndex = -1
  #changeIndex = -1
  #durableIndex = -1
  /** At the end of the last turn: the committed packets, and the last message that was delivered and durable. */
  #committed = 0
  #usableIndex = -1
  /** The channels that have had messages in this turn. */
  readonly #channels: number[] = []
  #isForAll = false
  #hasNews = false

  constructor(parts: FeedbackOptions, options: ConfirmerOptions, redundancy: Redundancy) {
    const { view, majority, sendsCopies, reportPackets } = options
    const { delivery, out } = parts
    this.#parts = parts
    this.#redundancy = redundancy
    this.#sendsCopies = sendsCopies
    this.#untoldMax = reportPackets / 2
    this.#interests = new Interests(view.members.length)
    this.#seats = majority.ranks.filter(rank => rank !== 0)
    this.#lastRun = this.#lastShared = out.window.last
    this.#recipients = view.members.slice(1).map(({ hasLog }, i) => ({
      rank: i + 1,
      hasSeat: majority.ranks.includes(i + 1),
      commitsAlone: majority.ranks.includes(i + 1) && majority.passes(seat => seat === 0 || seat === i + 1),
      hasLog,
      runs: 0,
      committed: 0,
      index: delivery.index,
      awaitedIndex: -1,
      isDue: false,
    }))
    const firstIndex = delivery.index
    const unsynced = (): number => Math.max(0, this.#syncedIndex - Math.max(this.#durableIndex, firstIndex))
    this.rounds = new RoundGate(delivery, this.#interests, unsynced, 2 * reportPackets)
  }

  /** Whether `endTurn` has something to do although no packet has arrived. */
  get hasNews(): boolean {
    return this.#hasNews
  }

  /** Whether all members hold the sequencer's own messages. A member that lacks an order run asks for it. */
  get isTailHeld(): boolean {
    return distance(this.#parts.out.received.min, this.#lastShared) >= 0
  }

  // What the members wait for

  /** The member begins or ceases to wait until each message is durable. */
  setTailing(rank: number, isOn: boolean): void {
    this.#interests.setTailing(rank, isOn)
    if (isOn) this.#wake(rank)
  }

  /** The member begins or ceases to read nothing of that channel before it is durable. */
  setLazy(rank: number, channel: number, isOn: boolean): void {
    this.#interests.setLazy(rank, channel, isOn)
    if (isOn) return
    this.rounds.hurry()
    this.#wake(rank)
  }

  #wake(rank: number): void {
    if (rank !== 0) this.#recipients[rank - 1].isDue = true
    this.#hasNews = true
  }

  /** See `OrderedDeliveryOptions.onOrdered`. */
  onOrdered(origin: number, channel: number, isAwaited: boolean, index: number): void {
    const isChange = channel === CHANGES_TAG
    const isSynced = isChange || isAwaited || this.#interests.hasTailers
    this.#hasNews = true
    if (isSynced) this.#syncedIndex = index
    if (isChange) this.#changeIndex = index
    if (!isSynced || (!isChange && isReservedTag(channel))) this.#isForAll = true
    else if (!this.#channels.includes(channel)) this.#channels.push(channel)
    if (isChange || origin === 0) return
    const sender = this.#recipients[origin - 1]
    if (isAwaited) sender.awaitedIndex = index
    else sender.isDue ||= !sender.commitsAlone
  }

  /** A quorum has this view on disk, and the messages up to `index`. */
  onDurable(index: number): void {
    if (index <= this.#durableIndex) return
    this.#durableIndex = index
    this.#hasNews = true
  }

  // Sending

  /** Sends the last packet, which has order runs, to the seats alone. */
  sendRun(): void {
    const { out, contacts } = this.#parts
    out.emitTo(this.#seats.map(rank => contacts.endpoints[rank]))
    this.#runs++
    this.#lastRun = out.window.last
  }

  /** Sends the runs that members lack. They would be a gap before a packet to all, or at the cut of the view. */
  release(): void {
    this.#lastShared = this.#parts.out.window.last
    if (this.#sharedRuns === this.#runs) return
    this.#sharedRuns = this.#runs
    this.#send(this.#recipients.filter(each => this.#runsLackedBy(each) > 0))
  }

  /** Member `rank` has waited in vain. @param received  how far it has the sequencer's stream */
  answer(rank: number, received: number): void {
    const { contacts, control } = this.#parts
    const recipient = this.#recipients[rank - 1]
    const runs = Math.max(Math.min(distance(this.#lastRun, received), RUNS_MAX), this.#runsLackedBy(recipient))
    control(contacts.endpoints[rank], { confirm: this.#frame(runs) })
    this.#onSent(recipient)
  }

  endTurn(): void {
    const { delivery } = this.#parts
    if (!this.#hasNews && delivery.committed === this.#committed) return
    const before = this.#usableIndex
    this.#committed = delivery.committed
    this.#usableIndex = Math.min(this.#durableIndex, delivery.index)
    const isSynced = this.#usableIndex > before
    this.#send(
      this.#recipients.filter(
        each => each.isDue || this.#needsCommit(each) || (isSynced && this.#needsSync(each, before)),
      ),
    )
    this.#channels.length = 0
    this.#hasNews = this.#isForAll = false
  }

  /** Whether the member has to learn now what is committed. */
  #needsCommit(recipient: Recipient): boolean {
    const { rank, commitsAlone, hasLog, committed } = recipient
    if (commitsAlone) return false
    if (this.#isForAll || this.#channels.some(channel => !this.#interests.isLazy(rank, channel))) return true
    const untold = this.#committed - committed
    return untold > 0 && (hasLog || untold >= this.#untoldMax || this.#runsLackedBy(recipient) >= RUNS_MAX)
  }

  /** Whether the member waits for any of the messages after `before`, which have become durable. */
  #needsSync({ rank, commitsAlone, index, awaitedIndex }: Recipient, before: number): boolean {
    if (this.#interests.isTailing(rank) || Math.max(awaitedIndex, this.#changeIndex) > before) return true
    return !commitsAlone && index < this.#usableIndex
  }

  #runsLackedBy({ hasSeat, runs }: Recipient): number {
    return hasSeat ? 0 : this.#runs - runs
  }

  #send(due: readonly Recipient[]): void {
    if (due.length === 0) return
    const { endpoints } = this.#parts.contacts
    const isMulticast = !this.#sendsCopies && due.length > UNICASTS_MAX
    const recipients = isMulticast ? this.#recipients : due
    // The last run shows a gap to a member that has missed an earlier frame.
    const runs = recipients.reduce((most, each) => Math.max(most, this.#runsLackedBy(each)), 1)
    this.#redundancy.send(isMulticast ? null : due.map(({ rank }) => endpoints[rank]), { confirm: this.#frame(runs) })
    for (const each of recipients) this.#onSent(each)
  }

  #onSent(recipient: Recipient): void {
    const { delivery } = this.#parts
    recipient.runs = this.#runs
    recipient.committed = delivery.committed
    recipient.index = delivery.index
    recipient.isDue = false
  }

  /** @param count  of the packets up to the last run, of which the frame has those with order runs */
  #frame(count: number): tutti.Confirm.$Properties {
    const { out, delivery } = this.#parts
    const runs = runPackets(out.window, this.#lastRun, count)
    return { runs, committed: delivery.committed, durable: this.#durableIndex < 0 ? undefined : this.#durableIndex }
  }
}
