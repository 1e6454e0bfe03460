/** Competing streams take turns, each sending for this long, or one packet if that takes longer. */
const QUANTUM_MS = 2
/** Unused sending time carries over up to this amount, because timers fire late. */
const CARRY_MS = 10
/** How far relayed packets may run ahead of the rate. */
const RELAYED_MS_MAX = 50

/**
 * Enforces `bytesPerSecondMax` across all streams of a member, with a virtual clock that each byte advances. The clock
 * is shared, so a new stream gains no credit, and a stream that ends cancels no debt.
 */
export class RateLimit {
  readonly bytesPerMs: number
  /** What encryption adds to each packet. */
  readonly overheadBytes: number
  /** The virtual clock: when all bytes sent or reserved so far would have left at the configured rate. */
  #paidAtMs = 0
  /** `#paidAtMs` at the end of the last turn; infinite during a turn. */
  #paidInTurnAtMs = Number.POSITIVE_INFINITY
  #nowMs = 0

  constructor(bytesPerSecond: number, overheadBytes = 0) {
    this.bytesPerMs = bytesPerSecond / 1_000
    this.overheadBytes = overheadBytes
  }

  get paidAtMs(): number {
    return this.#paidAtMs
  }

  /** Whether real time has caught up with the virtual clock, so that any stream may send. */
  get isFree(): boolean {
    return this.#paidAtMs <= this.#nowMs
  }

  advance(nowMs: number): void {
    this.#nowMs = nowMs
    // Messages submitted since the last turn have already consumed the carry-over, however long ago that turn was.
    const usedMs = Math.max(0, this.#paidAtMs - this.#paidInTurnAtMs)
    this.#paidAtMs = Math.max(this.#paidAtMs, nowMs - CARRY_MS + usedMs)
    this.#paidInTurnAtMs = Number.POSITIVE_INFINITY
  }

  endTurn(): void {
    this.#paidInTurnAtMs = this.#paidAtMs
  }

  /**
   * Charges packets that this member passes on for others, unless its own streams would wait long behind them. These
   * packets leave outside the turns.
   */
  admitRelayed(packets: number, packetBytes: number, nowMs: number): boolean {
    if (this.#paidAtMs > nowMs + RELAYED_MS_MAX) return false
    const before = this.#paidAtMs
    this.#paidAtMs = Math.max(before, nowMs - CARRY_MS)
    this.charge(packets * (packetBytes + this.overheadBytes))
    this.#paidInTurnAtMs += this.#paidAtMs - before
    return true
  }

  /** @param bytes  negative: a refund */
  charge(bytes: number): void {
    this.#paidAtMs += bytes / this.bytesPerMs
  }
}

/**
 * One stream's share of a `RateLimit`. A blocked stream reserves a quantum behind the reservations of the others, so no
 * stream starves.
 */
export class Allowance {
  readonly #limit: RateLimit
  readonly #copies: number
  readonly #quantumBytes: number
  /** The unused bytes of the granted quanta. Negative if the stream has borrowed from the next one. */
  #bytes = 0
  /** When the reserved quantum is granted, or Infinity if none is reserved. */
  #grantAtMs = Number.POSITIVE_INFINITY

  /** @param copies  how often each packet leaves the host */
  constructor(limit: RateLimit, packetBytes: number, copies = 1) {
    this.#limit = limit
    this.#copies = copies
    this.#quantumBytes = Math.max(this.#costOf(packetBytes), QUANTUM_MS * limit.bytesPerMs)
  }

  get admitsPacket(): boolean {
    return this.#bytes > 0 || this.#limit.isFree
  }

  /** Repairs may use the next quantum early, which puts them before new packets. */
  get admitsRepair(): boolean {
    return this.#bytes > -this.#quantumBytes || this.#limit.isFree
  }

  /** When a blocked stream should try again, or Infinity if it is not blocked. */
  get deadlineMs(): number {
    return this.admitsPacket ? this.#grantAtMs : Math.min(this.#grantAtMs, this.#limit.paidAtMs)
  }

  /** Reserves the next quantum for a blocked stream. */
  reserve(): void {
    if (this.#grantAtMs !== Number.POSITIVE_INFINITY) return
    this.#grantAtMs = this.#limit.paidAtMs
    this.#limit.charge(this.#quantumBytes)
  }

  /** Admits the first packet of a new stream, even if the member is over its rate. */
  admitFirst(): void {
    this.#bytes++
    this.#limit.charge(1)
  }

  /** Refunds what the stream has reserved but not used. Called when it ends. */
  release(): void {
    const reservedBytes = this.#grantAtMs === Number.POSITIVE_INFINITY ? 0 : this.#quantumBytes
    this.#limit.charge(-Math.max(0, this.#bytes) - reservedBytes)
    this.#bytes = 0
    this.#grantAtMs = Number.POSITIVE_INFINITY
  }

  /** Charges a packet. @param isToAll  false if it goes to only one of the stream's receivers */
  spend(bytes: number, isToAll = true): void {
    const costBytes = this.#costOf(bytes) / (isToAll ? 1 : this.#copies)
    const limit = this.#limit
    const leftBytes = this.#bytes - costBytes
    const unreservedBytes = Math.min(costBytes, Math.max(0, -leftBytes))
    // Capacity that no stream has reserved is not deducted from the next quantum.
    this.#bytes = limit.isFree ? Math.max(0, leftBytes) : leftBytes
    limit.charge(unreservedBytes)
  }

  /** Grants the reserved quantum if it is due. */
  refill(nowMs: number): void {
    const limit = this.#limit
    if (nowMs >= this.#grantAtMs) {
      this.#grantAtMs = Number.POSITIVE_INFINITY
      // Borrowed bytes have been charged twice: when they were sent, and as part of this quantum.
      if (this.#bytes < 0) limit.charge(Math.max(this.#bytes, -this.#quantumBytes))
      this.#bytes += this.#quantumBytes
    }
    limit.advance(nowMs)
    if (limit.isFree) this.#bytes = Math.max(0, this.#bytes)
  }

  endTurn(): void {
    this.#limit.endTurn()
  }

  #costOf(packetBytes: number): number {
    return this.#copies * (packetBytes + this.#limit.overheadBytes)
  }
}
