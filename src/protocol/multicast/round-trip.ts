import { STATUS_MS } from '../../wire/timing.js'

/** Longest random wait before a member resends another one's packet, in round trips: K of RFC 5401. */
const REPAIR_ROUND_TRIPS = 4
/**
 * The least round trip in that wait in a large view. A bulk sender builds such a queue before heartbeats measure it.
 */
const QUEUED_TRIP_MS = 5
/** Up to this size of a group, a random wait before a NACK costs more than the duplicate NACKs that it saves. */
export const SMALL_GROUP = 8

/** The estimate before the first measurement. */
const INITIAL_MS = 10
const UNMEASURED = -1
/** A round trip is measured with two heartbeats. With their headers, they take about this much of a link. */
const ROUND_TRIP_BYTES = 256
/** A sample counts as at most this many times the estimate. */
const OUTLIER = 4
/** The resolution of timers. Shorter random waits would all end at the same tick and suppress nothing. */
const TICK_MS = 1
const TIMEOUT_MS_MIN = 2
/** The first timeout is capped at TRIPS_MAX round trips or BASE_MS_MIN, whichever is longer. */
const TRIPS_MAX = 3
const BASE_MS_MIN = 20
/** Weight with which a slower repair raises the time of the fastest one. */
const LEAST_SHARE = 1 / 32
const TIMEOUT_MS_MAX = 250
/** Longer than any round trip. If a repair took longer, this process did not run in between. */
const REPAIR_MS_MAX = 1_000
/** Number of rounds that keep the first timeout. Later rounds double it. */
const ROUNDS_AT_ONE_TIMEOUT = 3
const TIMEOUTS_A_DOUBLING = 8

/**
 * The longest NACK back-off, in round trips: just enough to keep the NACKs for a shared loss at about five on average,
 * however many receivers share it.
 */
export function nackRoundTrips(receivers: number): number {
  if (receivers <= 12) return 1
  return receivers <= 300 ? 2 : 3
}

/**
 * Estimates how long things take, and derives the waiting times. The round trip to each member is measured with the
 * echoes of heartbeats, and carries over from view to view. The time from a NACK to its repair is measured with
 * repairs, and estimated as in RFC 6298.
 */
export class RoundTrip {
  /** Whether a member waits for a random time before feedback, and suppresses it if another member sends the same. */
  readonly suppresses: boolean
  readonly #lambda: number
  readonly #nackRoundTrips: number
  readonly #random: () => number
  /** By rank of a member that sends heartbeats. */
  readonly #estimatesMs: Float64Array
  /** The measured ones in ascending order; null after a change. */
  #sortedMs: Float64Array | null = null
  #longestMs = UNMEASURED
  #smoothedMs = 0
  #variationMs = 0
  #leastMs = 0
  #timeouts = 0

  /**
   * @param members  size of the view
   * @param random  returns 32 random bits as an unsigned integer
   * @param beating  number of members that send status messages
   */
  constructor(members: number, random: () => number, beating = members) {
    this.suppresses = members > SMALL_GROUP
    this.#estimatesMs = new Float64Array(beating).fill(UNMEASURED)
    this.#random = random
    // The sender cannot lose its own packet, so the group that may answer at once is one smaller.
    const receivers = Math.max(1, members - 1)
    this.#lambda = Math.log(receivers) + 1
    this.#nackRoundTrips = nackRoundTrips(receivers)
  }

  /** The round trip to the farthest member; null before the first measurement. */
  get longestMs(): number | null {
    return this.#longestMs === UNMEASURED ? null : this.#longestMs
  }

  /** The group's greatest round trip (GRTT of RFC 5401). Like the next two, it is at least one tick. */
  get groupMs(): number {
    return Math.max(TICK_MS, this.longestMs ?? INITIAL_MS)
  }

  /** The median round trip, which a few far or stalled members do not lengthen. */
  get typicalMs(): number {
    this.#sortedMs ??= this.#estimatesMs.filter(ms => ms !== UNMEASURED).sort()
    return Math.max(TICK_MS, this.#sortedMs[(this.#sortedMs.length - 1) >> 1] ?? INITIAL_MS)
  }

  /** The round trip to a member, or the typical one if it has not been measured. */
  toMs(rank: number): number {
    return this.#estimatesMs[rank] >= 0 ? Math.max(TICK_MS, this.#estimatesMs[rank]) : this.typicalMs
  }

  /** The longest time that the link of a member can need for that many bytes: a slower one would lengthen the trip. */
  sendingMsMax(rank: number, bytes: number): number {
    const tripMs = this.#estimatesMs[rank] >= 0 ? this.#estimatesMs[rank] : this.typicalMs
    return (tripMs * bytes) / ROUND_TRIP_BYTES
  }

  /** `groupMs`, but infinite before the first measurement. */
  get measuredMs(): number {
    return this.longestMs === null ? Number.POSITIVE_INFINITY : this.groupMs
  }

  /**
   * A round trip to a member was measured. The estimate rises quickly and falls slowly (RFC 5401, section 3.7). One
   * long sample may come from a stalled process, so its weight is limited. A slower network shows more than once.
   */
  addSample(rank: number, sampleMs: number): void {
    const knownMs = this.#estimatesMs[rank]
    if (knownMs === UNMEASURED) return this.adopt(rank, Math.min(sampleMs, OUTLIER * INITIAL_MS))
    const ms = Math.min(sampleMs, OUTLIER * this.toMs(rank), STATUS_MS)
    this.adopt(rank, knownMs + (ms > knownMs ? 0.75 : 0.25) * (ms - knownMs))
  }

  /** Takes an estimate that was made elsewhere. */
  adopt(rank: number, ms: number): void {
    if (ms === this.#estimatesMs[rank]) return
    this.#estimatesMs[rank] = ms
    this.#sortedMs = null
    this.#longestMs = this.#estimatesMs.reduce((longestMs, each) => Math.max(longestMs, each))
  }

  /** Takes the estimates of an earlier view. @param formerRankOf  a member's rank in that view, or -1 */
  inherit(former: RoundTrip, formerRankOf: (rank: number) => number): void {
    for (const rank of this.#estimatesMs.keys()) this.adopt(rank, former.#estimatesMs[formerRankOf(rank)] ?? UNMEASURED)
  }

  /**
   * A gap was filled `ms` after its first request. The caller never measures a gap that was requested twice (Karn's
   * rule). A time that is longer than any path can need is ignored: this process slept between the request and the
   * repair.
   */
  onRepaired(ms: number): void {
    if (ms > REPAIR_MS_MAX) return
    if (this.#smoothedMs === 0) {
      this.#smoothedMs = ms
      this.#variationMs = ms / 2
      this.#leastMs = ms
    } else {
      this.#variationMs += (Math.abs(this.#smoothedMs - ms) - this.#variationMs) / 4
      this.#smoothedMs += (ms - this.#smoothedMs) / 8
    }
    this.#leastMs = Math.min(ms, this.#leastMs + (ms - this.#leastMs) * LEAST_SHARE)
    this.#timeouts = 0
  }

  /**
   * A requested packet did not arrive in time. One timeout means little, because repairs are lost like any packet. If
   * many timeouts pass and no first request is answered in time, the timeout is too short for this path. Packets that
   * were requested twice cannot be measured, so only a longer timeout lets the estimate learn (RFC 6298, section 5).
   */
  onTimeout(): void {
    this.#timeouts++
  }

  /**
   * How long to wait for the repair of a gap that was requested in round `round`, counted from 0. The timeout is the
   * same for the first rounds and then doubles: several losses in a row can be chance, and random loss is no reason to
   * slow down.
   * @param tripMs  the round trip to the member that answers
   */
  timeoutMs(round: number, tripMs = this.groupMs): number {
    const measuredMs = this.#smoothedMs + Math.max(TICK_MS, 4 * this.#variationMs)
    // If one process stalls, the variation becomes large, and every member would wait that long at the next loss, with
    // no new measurement in between. The timeout is therefore limited to a few round trips, measured with status
    // messages or with the fastest repairs.
    const boundMs = TRIPS_MAX * Math.max(tripMs, this.#leastMs)
    const baseMs = this.#smoothedMs === 0 ? TRIPS_MAX * tripMs : Math.min(measuredMs, Math.max(BASE_MS_MIN, boundMs))
    const firstMs = Math.max(TIMEOUT_MS_MIN, baseMs)
    const doublings = Math.max(0, round + 1 - ROUNDS_AT_ONE_TIMEOUT, Math.floor(this.#timeouts / TIMEOUTS_A_DOUBLING))
    return Math.max(firstMs, Math.min(TIMEOUT_MS_MAX, firstMs * 2 ** doublings))
  }

  /**
   * The random wait before a NACK, a whole number of round trips. A NACK needs up to one to suppress the others, so
   * waits that differ by less would only add delay. And where the round trip is one tick, a fraction would end with the
   * next tick at all members alike.
   */
  backoffTrips(): number {
    return Math.floor((this.#nackRoundTrips + 1) * this.#draw())
  }

  /** The random wait before a repair for another member. It is longer, because a duplicate can be a whole window. */
  repairBackoffMs(): number {
    return REPAIR_ROUND_TRIPS * this.#draw() * Math.max(this.typicalMs, this.suppresses ? QUEUED_TRIP_MS : 0)
  }

  /**
   * A number from 0 to below 1, with the truncated exponential distribution of RFC 5401, section 3.2.2. Few draws are
   * early and most are late, so the first member is heard before most others would send.
   */
  #draw(): number {
    const uniform = this.#random() / 2 ** 32
    return Math.log1p(uniform * Math.expm1(this.#lambda)) / this.#lambda
  }
}
