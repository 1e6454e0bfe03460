/** A stream takes this much of the rate at a time. */
const QUANTUM_MS = 2
/** Time that was not used stays available for so long, because timers fire late. */
const CARRY_MS = 10

/** The option `bytesPerSecondMax`: one rate for all streams of a member. They reserve it in turn, so none starves. */
export class RateLimit {
  readonly bytesPerMs: number
  #reservedUntilMs = Number.NEGATIVE_INFINITY

  constructor(bytesPerSecond: number) {
    this.bytesPerMs = bytesPerSecond / 1_000
  }

  /** Returns the time at which so many bytes may be sent. */
  reserve(bytes: number, nowMs: number): number {
    this.#reservedUntilMs = Math.max(this.#reservedUntilMs, nowMs - CARRY_MS) + bytes / this.bytesPerMs
    return this.#reservedUntilMs
  }
}

/** The bytes that one stream has reserved of a `RateLimit`. It reserves ahead, so a light sender never waits. */
export class Allowance {
  /** When the reservation is granted; infinite: there is none. */
  deadlineMs = Number.POSITIVE_INFINITY
  readonly #limit: RateLimit
  readonly #copies: number
  readonly #quantumBytes: number
  #bytes: number
  #reservedBytes = 0

  /** @param copies  how often each byte leaves the host */
  constructor(limit: RateLimit, packetBytes: number, copies = 1) {
    this.#limit = limit
    this.#copies = copies
    this.#quantumBytes = this.#bytes = Math.max(packetBytes, (QUANTUM_MS * limit.bytesPerMs) / copies)
  }

  get admitsPacket(): boolean {
    return this.#bytes > 0
  }

  /** Repairs may overdraw the allowance, which puts them before new packets. */
  get admitsRepair(): boolean {
    return this.#bytes > -this.#quantumBytes
  }

  spend(bytes: number): void {
    this.#bytes -= bytes
  }

  /** Takes what has been granted, and reserves more if little is left. */
  refill(nowMs: number): void {
    for (;;) {
      if (nowMs >= this.deadlineMs) {
        this.#bytes += this.#reservedBytes
        this.deadlineMs = Number.POSITIVE_INFINITY
      }
      if (this.deadlineMs !== Number.POSITIVE_INFINITY || this.#bytes > this.#quantumBytes / 2) return
      this.#reservedBytes = this.#quantumBytes - this.#bytes
      this.deadlineMs = this.#limit.reserve(this.#copies * this.#reservedBytes, nowMs)
    }
  }
}
