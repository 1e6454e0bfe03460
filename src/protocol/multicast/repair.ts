import { LRUCache } from 'lru-cache'
import { PARITY_SPAN } from '../../wire/parity.js'
import { distance, plus } from '../../wire/seqno.js'

/** Number of rounds in which only the packet's sender resends it. After them, any member may. */
export const SENDER_ROUNDS = 2
/**
 * How many packets can wait to be resent, and how many repairs are remembered. A request beyond that is dropped, and
 * the receiver repeats it.
 */
const REPAIRS_MAX = 2048
/** How often a member may request each packet of a stream at once. After that it may request one window a second. */
const REPAIRS_PER_PACKET = 4
/** A smaller window counts as one of this many packets. */
const BUDGET_PACKETS_MIN = 512

/**
 * One origin's packets that this member can resend: the numbers after `released` up to `last` for which `has` is true.
 */
export interface RepairSource {
  readonly released: number
  readonly last: number
  has(seq: number): boolean
}

/** See `ParityHold`. */
export interface RepairHold {
  decideHold(requester: number, last: number): boolean
  onFirstRequest(age: number): void
  msFor(age: number): number
}

export interface RepairTiming {
  /** Whether a member that misses a packet may stay silent because another member requested it. */
  readonly suppresses: boolean
  readonly groupMs: number
  repairBackoffMs(): number
}

/**
 * Resends packet `seq` of origin `rank`, which was requested in round `round`, to the member of rank `to`, or to the
 * whole group (null). If it has `partners`, later packets of the same origin, their parity goes to the whole group.
 */
export type RepairEmit = (rank: number, seq: number, to: number | null, round: number, partners: number[]) => void

/**
 * The repairs that one member may still request of one stream, and the time and the last packet of the stream at its
 * last request.
 */
interface Budget {
  repairs: number
  readonly atMs: number
  readonly last: number
}

interface PendingRepair {
  readonly rank: number
  readonly seq: number
  to: number | null
  round: number
  /** Who has requested the packet, if it waits to share a parity packet. */
  requesters: number[] | undefined
  /** When to resend the packet. After that: when it was resent. */
  atMs: number
}

const keyOf = (rank: number, seq: number): number => rank * 2 ** 32 + seq

/**
 * Decides which packets to resend, to which member, and when.
 * - The sender of a packet resends it at the end of the turn: by unicast if one member requested it, by multicast if
 *   several did. If members suppress their NACKs, or if the NACK went to all members, one request can stand for many,
 *   so the repair is usually multicast.
 * - After SENDER_ROUNDS rounds, every member that holds the packet waits for a random time and then resends it,
 *   unless another member was faster.
 * - While a link is the limit and many members lose packets, first repairs wait, and leave as parity.
 * - In a flush, a stand-in takes the place of a sender that is being excluded.
 * - A repair is remembered for a round trip. Requests that were sent before it arrived are ignored. A request of a
 *   higher round means that the repair was lost.
 * - Each requester has a budget, because a NACK of 50 bytes can request megabytes.
 */
export class Repair {
  /** When the caller must call `tick`. */
  deadlineMs = Number.POSITIVE_INFINITY
  /** The estimated transit time of a repair, or 0. A NACK within this time does not show that the repair was lost. */
  queuedMs = 0
  readonly #hold: RepairHold | undefined
  readonly #sendsCopies: boolean
  readonly #self: number
  readonly #timing: RepairTiming
  /** Ranks of the origins for which this member stands in. */
  #standsInFor: readonly number[] = []
  readonly #pending = new Map<number, PendingRepair>()
  /** By origin and requester. */
  readonly #budgets = new Map<number, Budget>()
  // Recent repairs. They expire by `atMs`, because the cache's own time to live would read the real clock.
  #recent: LRUCache<number, PendingRepair> | null = null

  /** @param sendsCopies  the member has `peers`, so a repair to all leaves its host once for each member */
  constructor(self: number, timing: RepairTiming, hold?: RepairHold, sendsCopies = false) {
    this.#sendsCopies = sendsCopies
    this.#hold = hold
    this.#self = self
    this.#timing = timing
  }

  /** From now on, this member resends the packets of these origins as their sender would. */
  standIn(ranks: readonly number[]): void {
    this.#standsInFor = ranks
    // A NACK may have arrived before the appointment.
    for (const pending of this.#pending.values()) {
      if (ranks.includes(pending.rank)) this.deadlineMs = pending.atMs = Number.NEGATIVE_INFINITY
    }
  }

  /** Ends the wait for partners, because no more packets follow. */
  release(): void {
    for (const pending of this.#pending.values())
      if (pending.requesters) this.deadlineMs = pending.atMs = Number.NEGATIVE_INFINITY
  }

  /** Whether this member is the sender of the packets of origin `rank`, or stands in for it. */
  answersFor(rank: number): boolean {
    return rank === this.#self || this.#standsInFor.includes(rank)
  }

  /** The member `requester` misses `ranges` (first, count, ...) of origin `rank`. `source` has the origin's packets. */
  onNack(
    rank: number,
    source: RepairSource,
    requester: number,
    round: number,
    ranges: readonly number[],
    nowMs: number,
  ): void {
    const isSender = this.answersFor(rank)
    if (!isSender && round < SENDER_ROUNDS) return
    // One random wait for all packets of a NACK. With a wait for each packet, every holder would be the first for some
    // of them.
    const atMs = isSender ? Number.NEGATIVE_INFINITY : nowMs + this.#timing.repairBackoffMs()
    const isHeld = rank === this.#self && round === 0 && this.#hold?.decideHold(requester, source.last)
    const to = this.#goesToAll(rank, round) ? null : requester
    // Relative to this number, a range is limited to packets that exist before the loop walks through it. The numbers
    // come from the wire and can be anything.
    const base = plus(source.released, 1)
    const end = distance(source.last, source.released)
    const budget = this.#budgetOf(rank, source, requester, nowMs)
    let from = 0
    for (let i = 0; i + 1 < ranges.length; i += 2) {
      const first = distance(ranges[i], base)
      const after = Math.min(first + ranges[i + 1], end)
      for (from = Math.max(from, first); from < after && budget.repairs >= 1; from++) {
        const seq = plus(base, from)
        const before = this.#pending.size
        const dueAtMs = isHeld ? nowMs + this.#holdMs(seq, source) : atMs
        if (source.has(seq)) this.#request(rank, seq, requester, to, round, dueAtMs, nowMs)
        budget.repairs -= this.#pending.size - before
      }
    }
  }

  /** Whether a single request may stand for many, or other holders must see that it has been answered. */
  #goesToAll(rank: number, round: number): boolean {
    if (!this.#timing.suppresses) return round >= SENDER_ROUNDS
    // A repeated request often means that the first repair still waits behind other copies. Few members share it.
    return !(this.#sendsCopies && rank === this.#self && round > 0 && round < 2 * SENDER_ROUNDS)
  }

  /** Notes a request for one of this member's own packets. Returns how long its repair waits for partners. */
  #holdMs(seq: number, { last }: RepairSource): number {
    const key = keyOf(this.#self, seq)
    const age = distance(last, seq)
    if (!this.#pending.has(key) && !this.#recent?.has(key)) this.#hold!.onFirstRequest(age)
    return this.#hold!.msFor(age)
  }

  /** Adds the repairs that new packets and the time since the last request allow. */
  #budgetOf(rank: number, { last, released }: RepairSource, requester: number, nowMs: number): Budget {
    const key = rank * 2 ** 16 + requester
    const before = this.#budgets.get(key) ?? { repairs: Number.POSITIVE_INFINITY, atMs: nowMs, last }
    const packets = Math.max(BUDGET_PACKETS_MIN, distance(last, released))
    const added = REPAIRS_PER_PACKET * (distance(last, before.last) >>> 0) + (packets * (nowMs - before.atMs)) / 1_000
    const budget = { repairs: Math.min(REPAIRS_PER_PACKET * packets, before.repairs + added), atMs: nowMs, last }
    this.#budgets.set(key, budget)
    return budget
  }

  #request(
    rank: number,
    seq: number,
    requester: number,
    to: number | null,
    round: number,
    atMs: number,
    nowMs: number,
  ): void {
    const key = keyOf(rank, seq)
    const pending = this.#pending.get(key)
    if (pending !== undefined) {
      if (pending.to !== to) pending.to = null
      pending.round = Math.max(pending.round, round)
      if (pending.requesters === undefined) return
      if (!pending.requesters.includes(requester)) pending.requesters.push(requester)
      if (round < SENDER_ROUNDS) return
      // The requester's timeout is too short for the wait, and other members would soon resend the packet.
      pending.requesters = undefined
      this.deadlineMs = pending.atMs = Number.NEGATIVE_INFINITY
      return
    }
    const answered = this.#recent?.get(key)
    if (answered !== undefined && this.#wasAskedBefore(answered, round, nowMs)) {
      if (answered.to === null || answered.to === requester) return
      // The repair went to one other member only, so several members miss the packet.
      to = null
    }
    if (this.#pending.size === REPAIRS_MAX) return
    const requesters = rank === this.#self && atMs >= nowMs ? [requester] : undefined
    this.#pending.set(key, { rank, seq, to, round, requesters, atMs })
    this.deadlineMs = Math.min(this.deadlineMs, atMs)
  }

  /** Whether a request of that round was sent before the repair could arrive. */
  #wasAskedBefore(answered: PendingRepair, round: number, nowMs: number): boolean {
    const ageMs = nowMs - answered.atMs
    if (round > answered.round) return ageMs < this.queuedMs
    return ageMs < Math.max(this.#timing.groupMs, 2 * this.queuedMs)
  }

  /** Packet `seq` of origin `rank` arrived again, so another member has resent it. */
  onDuplicate(rank: number, seq: number, nowMs: number): void {
    if (this.#pending.size === 0) return
    const key = keyOf(rank, seq)
    const answer = this.#pending.get(key)
    if (answer !== undefined) this.#markSent(key, answer, nowMs)
  }

  /**
   * Emits the repairs that are due. Called at the end of every turn, and at `deadlineMs`.
   * @param admitsAtMs  when the throttle admits the next repair
   */
  tick(nowMs: number, emit: RepairEmit, admitsAtMs = (): number => nowMs): void {
    if (nowMs < this.deadlineMs) return
    this.deadlineMs = Number.POSITIVE_INFINITY
    for (const [key, answer] of this.#pending) {
      if (answer.atMs > nowMs) {
        this.deadlineMs = Math.min(this.deadlineMs, answer.atMs)
        continue
      }
      while (this.#pending.has(key)) {
        if (admitsAtMs() > nowMs) {
          this.deadlineMs = admitsAtMs()
          return
        }
        const repairs = answer.requesters ? this.#combine() : [answer]
        for (const repair of repairs) this.#markSent(keyOf(repair.rank, repair.seq), repair, nowMs)
        const [{ rank, seq, to, round }, ...partners] = repairs
        emit(
          rank,
          seq,
          to,
          round,
          partners.map(partner => partner.seq),
        )
      }
    }
  }

  /** The earliest packet that waits for partners, and later ones such that no member has requested two. */
  #combine(): PendingRepair[] {
    const held = [...this.#pending.values()].filter(each => each.requesters).sort((a, b) => distance(a.seq, b.seq))
    const served = new Set<number>()
    return held.filter(({ seq, requesters }) => {
      if (distance(seq, held[0].seq) > PARITY_SPAN || requesters!.some(each => served.has(each))) return false
      for (const requester of requesters!) served.add(requester)
      return true
    })
  }

  #markSent(key: number, answer: PendingRepair, nowMs: number): void {
    this.#pending.delete(key)
    answer.atMs = nowMs
    // Created with the first repair, because it allocates memory for all of them, and most views lose no packet.
    this.#recent ??= new LRUCache({ max: REPAIRS_MAX })
    this.#recent.set(key, answer)
  }
}
