import type { Endpoint } from '../../../base/types.js'
import type { tutti } from '../../../wire/generated/control.js'
import { distance, earlier, later, serial } from '../../../wire/seqno.js'
import { STATUS_MS } from '../../../wire/timing.js'
import { UNTIMED } from '../../congestion/host-delay.js'
import type { RoundTime } from '../../multicast/round-time.js'
import type { Environment } from '../environment.js'
import type { FeedbackOptions } from '../feedback.js'
import { AskTimer } from './ask-timer.js'
import type { SequencerConfirmations } from './confirmations.js'
import type { SeatMajority } from './seat-majority.js'

/** The least time before a member asks. It grows with the view, so that a large one does not swamp the seats. */
const ASK_MS_MIN = 4
const ASK_MS_PER_MEMBER = 0.25

type CommitTimes = Pick<Environment, 'commitTime' | 'syncedCommitTime'>

/**
 * Finds the packets that are committed: members with a majority of the seats hold them. Only those members acknowledge
 * safe packets, and they do so directly in a view of any size. See docs/internals/majority.md.
 */
export class Commits {
  readonly #options: FeedbackOptions
  readonly #majority: SeatMajority
  readonly #hasSeat: boolean
  /** By rank of a member with a seat, and by origin: the last packet that it is known to hold. */
  readonly #held: (Int32Array | undefined)[] = []
  /** By rank: the index up to which a member has announced that it has the messages on disk. */
  readonly #stored: number[] = []
  readonly #confirmations: SequencerConfirmations | undefined
  readonly #timer: AskTimer
  readonly #times: CommitTimes
  /** The counter of the safe packets that were delivered, at the end of the last turn. */
  #delivered: number
  /** Whether acknowledgements go to all members, or to the sequencer alone. */
  readonly #isForAll: boolean

  /** @param confirmations  exist if the sequencer confirms */
  constructor(
    options: FeedbackOptions,
    majority: SeatMajority,
    times: CommitTimes,
    confirmations?: SequencerConfirmations,
  ) {
    const { topology, rank, out, contacts, roundTrip, counters } = options
    this.#confirmations = confirmations
    this.#delivered = counters.safeDelivered
    this.#options = options
    this.#majority = majority
    this.#hasSeat = majority.ranks.includes(rank)
    for (const seat of majority.ranks) this.#held[seat] = new Int32Array(topology.size).fill(out.window.last)
    const msMin = Math.max(ASK_MS_MIN, ASK_MS_PER_MEMBER * topology.size)
    this.#times = times
    this.#timer = new AskTimer(() => Math.max(msMin, Math.min(roundTrip.timeoutMs(0), STATUS_MS)))
    // Each of three servers is a majority together with the sequencer, and so needs only the order runs.
    const needsAcks = (other: number): boolean => !majority.passes(seat => seat === 0 || seat === other)
    this.#isForAll =
      rank === 0 || (!confirmations && contacts.endpoints.some((_, other) => other !== 0 && needsAcks(other)))
  }

  get deadlineMs(): number {
    return this.#timer.deadlineMs
  }

  /** Whether order runs that others mention are probably held back by the sequencer, and not lost. */
  get expectsRuns(): boolean {
    const isWaiting = this.#options.delivery.isSafeWaiting && this.#timer.asks === 0
    return isWaiting && !this.#hasSeat && this.#confirmations !== undefined
  }

  /** Whether packet `seq` of `origin` is committed, with all before it. This member must hold them. */
  has(origin: number, seq: number): boolean {
    const self = this.#options.rank
    return this.#majority.passes(
      seat => seat === self || seat === origin || distance(this.#held[seat]![origin], seq) >= 0,
    )
  }

  /** Member `rank` held the stream of `origin` up to `seq` before its first promise. */
  onHeld(rank: number, origin: number, seq: number): void {
    const held = this.#held[rank]
    if (held !== undefined) held[origin] = later(held[origin], seq)
  }

  onStored(rank: number, index: number): void {
    this.#stored[rank] = index
  }

  /** Whether every member has acknowledged or stored the last packet of this one, so that none needs a tail probe. */
  get isTailHeld(): boolean {
    const { contacts, delivery, out, rank: self } = this.#options
    if (this.#confirmations?.confirmer?.isTailHeld) return true
    const { last } = out.window
    const index = delivery.lastOwnTotal === last ? delivery.index : Number.POSITIVE_INFINITY
    return contacts.endpoints.every(
      (_, rank) => rank === self || this.#held[rank]?.[self] === last || this.#stored[rank] >= index,
    )
  }

  /** Returns false if the frame is malformed. */
  onAck(rank: number, { origins, received, asks }: tutti.Ack.$Properties): boolean {
    const { topology, contacts, onAnnounced } = this.#options
    if (origins!.length !== received!.length || origins!.some(origin => origin >= topology.size)) return false
    const confirmer = this.#confirmations?.confirmer
    for (let i = 0; i < origins!.length; i++) {
      // The frame can overtake packets. If the sequencer has really missed some, the seats will ask about them.
      if (asks || !confirmer) onAnnounced(origins![i], serial(received![i]), rank)
      this.onHeld(rank, origins![i], serial(received![i]))
    }
    if (!asks) {
      this.#timer.onAnswer()
      return true
    }
    if (origins![0] === 0 && rank !== 0 && this.#hasSeat) this.#confirmations?.answer(rank, serial(received![0]))
    this.#send(contacts.endpoints[rank], [...new Set([...origins!, ...this.#unstable()])])
    return true
  }

  /**
   * Another member has reported on this one's stream. Congestion control follows the fastest majority: what that has
   * seen counts as seen by all, so only flow control waits for a laggard. A relayed stream also follows the faster of
   * its representatives.
   */
  onReport(reporter: number): void {
    const { out, topology } = this.#options
    const { congestion } = out.throttle
    if (!congestion) return
    const { flight, representatives } = congestion
    const { seen } = flight
    // A sender that is a majority by itself follows its fastest receiver.
    let reached = earlier(
      this.#majority.reached(rank => seen.of(rank), seen.min),
      seen.of(reporter),
    )
    if (congestion.isRelayed)
      reached = earlier(reached, representatives!.ranks.map(rank => seen.of(rank)).reduce(later))
    if (reached === seen.min) return
    for (let rank = 0; rank < topology.size; rank++) flight.onReport(rank, reached, undefined, UNTIMED)
  }

  /** Acknowledges new packets, and asks while a packet waits here. */
  endTurn(nowMs: number): void {
    const { delivery, contacts, counters } = this.#options
    const { hasSafeNews, isSafeWaiting } = delivery
    delivery.onSafeReported()
    const hasDelivered = counters.safeDelivered !== this.#delivered
    if (hasDelivered) this.#timer.onDelivered(nowMs)
    else if (hasSafeNews || !isSafeWaiting) this.#timer.stop()
    this.#delivered = counters.safeDelivered
    if (isSafeWaiting && this.#timer.poll(nowMs, this.#time())) return this.#ask()
    // An order run that has overtaken its packets is acknowledged together with them.
    if (hasSafeNews && this.#hasSeat && (hasDelivered || isSafeWaiting))
      this.#send(this.#isForAll ? null : contacts.endpoints[0], this.#unstable())
  }

  /** The loss of a confirmation that needs no disk must not cost the time of a sync. */
  #time(): RoundTime {
    return this.#confirmations?.waitsForSync ? this.#times.syncedCommitTime : this.#times.commitTime
  }

  /** A sequencer that confirms gets the first request alone. */
  #ask(): void {
    const { contacts, rank } = this.#options
    const isForSequencer = this.#confirmations !== undefined && this.#timer.asks === 1 && rank !== 0
    const seats = isForSequencer ? [0] : this.#majority.ranks
    // The sequencer's stream comes first, so that the answers can have the missing runs.
    const origins = [...new Set([0, ...this.#unstable()])]
    for (const seat of seats) if (seat !== rank) this.#send(contacts.endpoints[seat], origins, true)
  }

  /** Origins of the streams of which this member holds packets that are not known to be stable. */
  #unstable(): number[] {
    const { incoming, stability, rank: self } = this.#options
    const origins = [self]
    for (const { rank, window } of incoming.all) if (window.received !== stability.of(rank)) origins.push(rank)
    return origins
  }

  #send(to: Endpoint | null, origins: number[], asks?: true): void {
    const { out, received, control } = this.#options
    // The promise of a wedged member must cover all that it has acknowledged (M3).
    if (!out.isWedged) control(to, { ack: { origins, received: origins.map(received), asks } })
  }
}
