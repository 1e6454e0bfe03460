import { covers, misses, missing } from '../../wire/gaps.js'
import { NACK_RANGES_MAX } from '../../wire/limits.js'
import { distance, later, plus } from '../../wire/seqno.js'

/** The resolution of timers. */
const TOGETHER_MS = 1
/** How long the repairs of one NACK can be apart. After this pause a packet that is still missing was lost again. */
const REPAIR_SPREAD_MS = 5

/** The packets of one origin, as far as the scheduler needs them. */
export interface GapSource {
  /** Lowest number not yet received in sequence. */
  readonly next: number
  /** Highest number known to exist. */
  readonly last: number
  has(seq: number): boolean
}

/**
 * The last round that a large view leaves to the sender. It repeats while full packets arrive at most PATIENCE_MS
 * apart. The repairs then wait for a slow port, which the other members would flood.
 */
const PATIENT_ROUND = 3
const PATIENCE_MS = 50
/** After this many rounds without a repair, the loss is not random. */
const STUCK_ROUNDS = 6

export interface NackTiming {
  /** Whether a member waits for a random time before a NACK, in case another member sends it. */
  readonly suppresses: boolean
  /** That wait, in round trips. */
  backoffTrips(): number
  /** The round trip to a member. */
  toMs(rank: number): number
  timeoutMs(round: number, tripMs: number): number
  onRepaired(ms: number): void
  onTimeout(): void
}

/** Packets of one origin that are missing and were requested equally often: first, count, first, count, ... */
export interface Gap {
  readonly round: number
  readonly ranges: number[]
}

/** Adds `gaps` of origin `rank` to the one NACK of this turn. */
export type NackEmit = (rank: number, gaps: Gap[]) => void

/**
 * Decides when to request missing packets. The numbers of an origin are divided into consecutive stretches. The gaps of
 * one stretch were found at one time and are requested at one time:
 *
 *      next       stretch          stretch         stretch    last
 *       | . x x . . | x . . . x . . . | . x . . x . . |         x: missing
 *         round 1     round 0           waiting
 *
 * State and timers are therefore a few for each round trip, however many packets are lost. A gap is requested once in
 * each round, and a new gap never waits for the repair of an older one. The scheduler reads the missing numbers from
 * the window when it needs them, so arriving packets cost nothing here.
 *
 * In a small group, a member requests a gap at the end of the turn that found it, or one tick after its last NACK. In
 * a larger group, one random wait precedes the NACK, which then names everything that is missing from any origin. A
 * member that receives another member's NACK for a whole stretch waits as if it had sent that NACK itself (RFC 5401,
 * section 3.2.2; RFC 5740, section 5.3). A stretch that is not filled in time is requested again, with a higher round.
 *
 * A gap is named once more in the next NACK that leaves anyway. That makes up for a lost or suppressed one, and tells
 * the sender which packets must not share a parity packet.
 */
export class NackScheduler {
  /** When the caller must call `tick`. */
  deadlineMs = Number.POSITIVE_INFINITY
  readonly #timing: NackTiming
  readonly #rangesMax: number
  readonly #origins: Origin[] = []
  /** Origins with missing packets. */
  #active: Origin[] = []
  /** When the NACK back-off ends, which all waiting stretches share. It is meaningless while none waits. */
  #waitMs = 0
  #waitTrips = 0
  #askedAtMs = Number.NEGATIVE_INFINITY

  constructor(timing: NackTiming, rangesMax = NACK_RANGES_MAX) {
    this.#timing = timing
    this.#rangesMax = rangesMax
  }

  /** Packets are missing that were requested in STUCK_ROUNDS rounds. */
  get isStuck(): boolean {
    return this.#active.some(({ stretches }) => stretches.some(({ round }) => round >= STUCK_ROUNDS))
  }

  /** Called after every packet and tail probe that leaves a gap in the window of origin `rank`. */
  onGap(rank: number, window: GapSource): void {
    const origin = this.#originOf(rank, window)
    if (!origin.isActive) {
      origin.activate()
      this.#active.push(origin)
    } else if (origin.scanned === window.last) return
    // The NACK waits for the end of the turn, because later packets of this turn may fill the gap: they were late, not
    // lost.
    this.deadlineMs = Number.NEGATIVE_INFINITY
  }

  /**
   * Requests for packets of origin `rank` skip the rounds before `round` from now on. Gaps that were requested in such
   * a round do not wait for its timeout.
   */
  skipTo(rank: number, window: GapSource, round: number): void {
    const origin = this.#originOf(rank, window)
    origin.firstRound = round
    for (const stretch of origin.stretches) {
      if (stretch.round >= round) continue
      stretch.untilMs = Number.POSITIVE_INFINITY
      stretch.deadlineMs = this.deadlineMs = Number.NEGATIVE_INFINITY
    }
  }

  #originOf(rank: number, window: GapSource): Origin {
    this.#origins[rank] ??= new Origin(rank, window)
    return this.#origins[rank]
  }

  /** A packet of the full size has arrived, and has left a gap. */
  onFullPacket(rank: number, nowMs: number): void {
    if (this.#timing.suppresses) this.#origins[rank].arrivedAtMs = nowMs
  }

  /** Packet `seq` of origin `rank`, which was missing, arrived. */
  onFilled(rank: number, seq: number, nowMs: number): void {
    const stretch = this.#origins[rank]?.stretchOf(seq)
    if (stretch === undefined) return
    if (!stretch.isWaiting) {
      // Packets that were requested together are resent together. If no more of them arrive soon, the others were lost
      // again.
      stretch.deadlineMs = Math.min(stretch.untilMs, nowMs + REPAIR_SPREAD_MS)
      this.deadlineMs = Math.min(this.deadlineMs, stretch.deadlineMs)
    }
    if (Number.isNaN(stretch.askedMs)) return
    this.#timing.onRepaired(nowMs - stretch.askedMs)
    // One measurement for each NACK: the repairs of a train arrive at the same time and would count as many.
    stretch.askedMs = Number.NaN
  }

  /** Another member requested `ranges` of origin `rank`. Returns whether this member need not send its own NACK. */
  onNack(rank: number, round: number, ranges: readonly number[], nowMs: number): boolean {
    const origin = this.#origins[rank]
    if (origin === undefined || !origin.isActive) return false
    const { window, stretches } = origin
    let isSuppressed = false
    let first = window.next
    for (const stretch of stretches) {
      // A NACK of a lower round reaches fewer members that could resend the packets.
      const asksForUs = stretch.isWaiting ? round >= stretch.round : round > stretch.round
      // A member that gets no repairs sends its own NACKs: the others must learn that its path is broken
      // (StuckReceiverDetector).
      const isStuck = stretch.round >= STUCK_ROUNDS
      if (asksForUs && !isStuck && covers(ranges, window, first, stretch.last)) {
        stretch.onRequested(round, Number.NaN, nowMs + this.#timeoutMs(rank, round))
        isSuppressed = true
      }
      first = plus(stretch.last, 1)
    }
    return isSuppressed
  }

  /** Sends the NACKs that are due. Called at the end of every turn, and at `deadlineMs`. */
  tick(nowMs: number, emit: NackEmit): void {
    if (nowMs < this.deadlineMs) return
    const timing = this.#timing
    let wasWaiting = false
    let isWaiting = false
    let hasTimedOut = false
    let nearestMs = Number.POSITIVE_INFINITY
    for (const origin of this.#active) {
      const hasWaited = origin.isWaiting
      wasWaiting ||= hasWaited
      if (origin.expire(nowMs)) hasTimedOut = true
      origin.scan()
      if (!origin.isWaiting) continue
      isWaiting = true
      if (!hasWaited) nearestMs = Math.min(nearestMs, timing.toMs(origin.rank))
    }
    if (hasTimedOut) timing.onTimeout()
    if (Number.isFinite(nearestMs)) this.#backOff(wasWaiting, nearestMs, nowMs)
    // The first gap is requested at once. Gaps that are found within a tick after that are requested together.
    // Otherwise, under steady loss, every second packet would cause a NACK, and every NACK a separate repair.
    if (isWaiting && !timing.suppresses) this.#waitMs = Math.max(this.#waitMs, this.#askedAtMs + TOGETHER_MS)
    if (isWaiting && nowMs >= this.#waitMs) this.#ask(nowMs, emit)
    this.#rearm()
  }

  /**
   * The wait counts in round trips to the origin, as in SRM, so a far member delays nobody else. A nearer origin can
   * shorten a wait that has begun. It does not draw again, because each draw could add a NACK.
   */
  #backOff(hasBegun: boolean, tripMs: number, nowMs: number): void {
    if (!hasBegun) this.#waitTrips = this.#timing.suppresses ? this.#timing.backoffTrips() : 0
    const untilMs = nowMs + this.#waitTrips * tripMs
    this.#waitMs = hasBegun ? Math.min(this.#waitMs, untilMs) : untilMs
  }

  #timeoutMs(rank: number, round: number): number {
    return this.#timing.timeoutMs(round, this.#timing.toMs(rank))
  }

  #ask(nowMs: number, emit: NackEmit): void {
    this.#askedAtMs = nowMs
    let room = this.#rangesMax
    for (const origin of this.#active) {
      const { window, rank } = origin
      const stretches: MissingStretch[] = []
      const gaps: Gap[] = []
      let first = window.next
      for (const stretch of joinWaiting(origin.stretches)) {
        const { round, last } = stretch
        const ranges: number[] = []
        const upTo = stretch.isWaiting || stretch.isToRepeat ? missing(window, first, last, ranges, room) : last
        if (ranges.length > 0) {
          add(gaps, round, ranges)
          room -= ranges.length / 2
        }
        if (!stretch.isWaiting) {
          stretch.onRepeated()
          stretches.push(stretch)
          first = plus(last, 1)
          continue
        }
        if (ranges.length > 0) {
          const asked = new MissingStretch(upTo, round)
          asked.onRequested(round, round === 0 ? nowMs : Number.NaN, nowMs + this.#timeoutMs(rank, round))
          stretches.push(asked)
        }
        if (upTo !== last) {
          // One NACK cannot name all of them. The rest follows when the repairs of the first part have had time to
          // arrive.
          this.#waitMs = nowMs + this.#timeoutMs(rank, round)
          stretches.push(stretch)
        }
        first = plus(last, 1)
      }
      origin.stretches = stretches
      if (gaps.length > 0) emit(rank, gaps)
    }
  }

  #rearm(): void {
    this.deadlineMs = Number.POSITIVE_INFINITY
    for (const origin of this.#active) {
      if (origin.stretches.length === 0) origin.deactivate()
      for (const { isWaiting, deadlineMs } of origin.stretches) {
        this.deadlineMs = Math.min(this.deadlineMs, isWaiting ? this.#waitMs : deadlineMs)
      }
    }
    this.#active = this.#active.filter(({ isActive }) => isActive)
  }
}

class MissingStretch {
  /** Last number of the stretch. The stretch begins after the one before it. */
  last: number
  round: number
  isWaiting = true
  /** It was requested once in this round, and the next NACK requests it again. */
  isToRepeat = false
  /** When the next round begins: at the latest, and if no more repairs arrive. */
  untilMs = Number.POSITIVE_INFINITY
  deadlineMs = Number.POSITIVE_INFINITY
  /** When this member sent its NACK; NaN if the time until the repair must not be measured. */
  askedMs = Number.NaN

  constructor(last: number, round: number) {
    this.last = last
    this.round = round
  }

  onRequested(round: number, askedMs: number, deadlineMs: number): void {
    this.round = round
    this.isWaiting = false
    this.isToRepeat = true
    this.askedMs = askedMs
    this.untilMs = deadlineMs
    this.deadlineMs = deadlineMs
  }

  onRepeated(): void {
    this.isToRepeat = false
  }

  onExpired(): void {
    this.isWaiting = true
    this.isToRepeat = false
    this.deadlineMs = Number.POSITIVE_INFINITY
  }
}

class Origin {
  readonly rank: number
  readonly window: GapSource
  stretches: MissingStretch[] = []
  isActive = false
  /** Every missing packet up to this number belongs to a stretch. */
  scanned = 0
  /** In a large view: when a full packet last arrived behind a gap. */
  arrivedAtMs = Number.NEGATIVE_INFINITY
  /** The round in which a new gap is requested. */
  firstRound = 0

  constructor(rank: number, window: GapSource) {
    this.rank = rank
    this.window = window
  }

  /** Until now, no packet was missing. */
  activate(): void {
    this.isActive = true
    this.scanned = plus(this.window.next, -1)
  }

  get isWaiting(): boolean {
    return this.stretches.some(({ isWaiting }) => isWaiting)
  }

  stretchOf(seq: number): MissingStretch | undefined {
    return this.stretches.find(({ last }) => distance(last, seq) >= 0)
  }

  /**
   * Puts packets that are newly missing into a new stretch, or into the last one if that has not been requested yet.
   */
  scan(): void {
    const { window, stretches } = this
    const first = later(plus(this.scanned, 1), window.next)
    this.scanned = window.last
    if (!misses(window, first, window.last)) return
    const latest = stretches.at(-1)
    if (latest?.isWaiting && latest.round === this.firstRound) latest.last = window.last
    else stretches.push(new MissingStretch(window.last, this.firstRound))
  }

  /**
   * Drops stretches that were filled. A stretch whose time is up waits for the next round. Returns whether there is
   * one.
   */
  expire(nowMs: number): boolean {
    const { window, stretches } = this
    let first = window.next
    let kept = 0
    let hasTimedOut = false
    for (const stretch of stretches) {
      if (distance(window.next, stretch.last) > 0) continue
      if (stretch.deadlineMs <= nowMs) {
        if (!misses(window, first, stretch.last)) continue
        if (stretch.untilMs <= nowMs) hasTimedOut = true
        stretch.onExpired()
        if (stretch.round !== PATIENT_ROUND || nowMs - this.arrivedAtMs > PATIENCE_MS)
          stretch.round = Math.max(stretch.round + 1, this.firstRound)
      }
      stretches[kept++] = stretch
      first = plus(stretch.last, 1)
    }
    stretches.length = kept
    return hasTimedOut
  }

  deactivate(): void {
    this.isActive = false
  }
}

/** Joins neighbours that wait in the same round, because the next NACK requests them together. */
function joinWaiting(stretches: readonly MissingStretch[]): MissingStretch[] {
  return stretches.filter((stretch, i) => {
    const next = stretches[i + 1]
    return !(stretch.isWaiting && next?.isWaiting && next.round === stretch.round)
  })
}

/** Joins neighbours of the same round. */
function add(gaps: Gap[], round: number, ranges: number[]): void {
  const latest = gaps.at(-1)
  if (latest?.round === round) latest.ranges.push(...ranges)
  else gaps.push({ round, ranges })
}
