import { distance, FIRST_SEQ, plus } from '../../../wire/seqno.js'
import { UNTIMED } from '../../congestion/host-delay.js'
import { LowWater } from '../../multicast/stability.js'
import { UNREAD_BYTES_MAX } from '../read-marks.js'

const BEFORE = plus(FIRST_SEQ, -1)
/** A member can be credited with up to this many future losses for those already reported for others. */
const CREDIT_PACKETS = 4

/** The position of a member or a whole section in one stream: see `Report` in proto/control.proto. */
export interface ReportedPosition {
  readonly received: number
  readonly consumed: number
  readonly parked: number
  readonly ahead: number
  readonly missed: number
  readonly behind: boolean
}

/** A member's position. Its times are UNTIMED if it answers no request. */
export interface MemberPosition extends ReportedPosition {
  /** When the head read it. */
  readonly answeredAtMs: number
  /** As in `HostDelay`. */
  readonly promptAtMs: number
}

/** The minimum position of a section, with the host delays of its slowest member if that has answered a request. */
export interface SectionPosition extends ReportedPosition {
  readonly waited?: number
  readonly held?: number
}

type Forward = (origin: number, lowest: SectionPosition, nowMs: number) => void

/** The positions of a section's members in one stream, and the last minimum reported to its origin. */
interface Minimum {
  readonly received: LowWater
  readonly consumed: LowWater
  readonly seen: LowWater
  /** By member: the times of the report that last raised `seen`. */
  readonly answeredAtMs: Float64Array
  readonly promptAtMs: Float64Array
  /** By member. Until its first report, it may have parked any number of bytes. */
  readonly parked: Uint32Array
  /** By member: how many packets it has missed, and how many of them the reports so far cover. */
  readonly missed: Int32Array
  readonly covered: Int32Array
  /** Whether the member that last raised the minimum of `seen` was behind. */
  behind: boolean
  told: ReportedPosition
}

/** Collects the reports of one section, and passes the lowest numbers of each stream on to its origin. */
export class SectionHead {
  readonly #first: number
  readonly #last: number
  readonly #forward: Forward
  /** By origin. */
  readonly #streams = new Map<number, Minimum>()
  readonly #due = new Set<number>()

  /** @param first  the lowest rank of the section  @param last  the highest one */
  constructor(first: number, last: number, forward: Forward) {
    this.#first = first
    this.#last = last
    this.#forward = forward
  }

  /** Records the position of `member` in another member's stream. @param isUrgent  the origin waits for it */
  add(
    member: number,
    origin: number,
    { received, consumed, parked, ahead, missed, behind, answeredAtMs, promptAtMs }: MemberPosition,
    isUrgent: boolean,
  ): void {
    const minimum = this.#minimumOf(origin)
    // The origin does not report on its own stream, so it has no place.
    const place = member - this.#first - (this.#has(origin) && member > origin ? 1 : 0)
    minimum.received.raise(place, received)
    minimum.consumed.raise(place, consumed)
    if (minimum.consumed.of(place) === consumed) minimum.parked[place] = parked
    const seen = plus(received, ahead)
    if (distance(seen, minimum.seen.of(place)) > 0) {
      minimum.answeredAtMs[place] = answeredAtMs
      minimum.promptAtMs[place] = promptAtMs
    }
    if (minimum.seen.raise(place, seen)) minimum.behind = behind
    if (distance(missed, minimum.missed[place]) > 0) minimum.missed[place] = missed
    const { told } = minimum
    const hasNews =
      minimum.received.min !== told.received ||
      minimum.consumed.min !== told.consumed ||
      (parked < told.parked && Math.max(...minimum.parked) < told.parked) ||
      minimum.seen.min !== plus(told.received, told.ahead)
    if (isUrgent && hasNews) this.#due.add(origin)
  }

  /** Forwards a stream's minimum even if it is unchanged, because the last report may have been lost. */
  repeat(origin: number): void {
    if (this.#streams.has(origin)) this.#due.add(origin)
  }

  endTurn(nowMs: number): void {
    if (this.#due.size === 0) return
    for (const origin of this.#due) {
      const minimum = this.#streams.get(origin)!
      const { received, consumed, seen, behind, told } = minimum
      const lost = takeLost(minimum)
      const ahead = Math.max(0, distance(seen.min, received.min))
      const numbers = { received: received.min, consumed: consumed.min, parked: Math.max(...minimum.parked) }
      minimum.told = { ahead, missed: plus(told.missed, lost), behind, ...numbers }
      this.#forward(origin, Object.assign(waitsOf(minimum, nowMs), minimum.told), nowMs)
    }
    this.#due.clear()
  }

  #has(rank: number): boolean {
    return rank >= this.#first && rank <= this.#last
  }

  #minimumOf(origin: number): Minimum {
    let minimum = this.#streams.get(origin)
    if (minimum === undefined) {
      const reporters = this.#last - this.#first + (this.#has(origin) ? 0 : 1)
      minimum = {
        received: new LowWater(reporters, BEFORE),
        consumed: new LowWater(reporters, BEFORE),
        seen: new LowWater(reporters, BEFORE),
        answeredAtMs: new Float64Array(reporters).fill(UNTIMED),
        promptAtMs: new Float64Array(reporters).fill(UNTIMED),
        parked: new Uint32Array(reporters).fill(UNREAD_BYTES_MAX),
        missed: new Int32Array(reporters),
        covered: new Int32Array(reporters),
        behind: false,
        told: { received: BEFORE, consumed: BEFORE, parked: UNREAD_BYTES_MAX, ahead: 0, missed: 0, behind: false },
      }
      this.#streams.set(origin, minimum)
    }
    return minimum
  }
}

/** How long the slowest member's report has waited: in the hosts, and here for a member whose tally was lost. */
function waitsOf({ seen, answeredAtMs, promptAtMs }: Minimum, nowMs: number): Pick<SectionPosition, 'waited' | 'held'> {
  const { lowest } = seen
  const latestOf = (times: Float64Array): number => Math.max(...lowest.map(place => times[place]))
  const atMs = latestOf(answeredAtMs)
  return atMs === UNTIMED ? {} : { waited: atMs - latestOf(promptAtMs), held: nowMs - atMs }
}

/**
 * The section counts as one receiver, which loses as many packets as its worst member. A reported loss covers one of
 * every member, also a later one. Otherwise each report would have another worst member, and the random losses of all
 * would add up to look like congestion.
 */
function takeLost({ missed, covered }: Minimum): number {
  const lost = missed.reduce((most, count, place) => Math.max(most, distance(count, covered[place])), 0)
  if (lost === 0) return 0
  for (const [place, count] of missed.entries())
    covered[place] = plus(count, Math.min(CREDIT_PACKETS, distance(covered[place], count) + lost))
  return lost
}
