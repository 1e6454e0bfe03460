import { Pacer } from '../../congestion/pacer.js'

/** Stragglers reduce a sender's rate by at most this factor. Ethernet speeds are ten times apart. */
const SLOWDOWN_MAX = 16
/**
 * A measurement needs at least this many bytes and this much time. Its totals are halved when they reach eight times as
 * much.
 */
const SAMPLE_BYTES = 65_536
const SAMPLE_MS = 4
const SAMPLES_KEPT = 8
/** A longer time without progress is an outage, which must not leave a floor near zero. */
const GAP_MS_MAX = 50
/** How long a sender relies on one measurement. */
const TERM_MS = 10_000
/** A sender without a backlog measures nothing, so once in each interval it waits this long to build one up. */
const GATHER_MS = 100
const GATHER_INTERVAL_MS = 1_000
/** Timers tick once a millisecond, and may be a tick late. */
const BURST_MS = 2

/**
 * The rate that a sender keeps whatever stragglers report: a share of the rate of the quorum alone. To measure that,
 * it has to ignore them for some milliseconds.
 */
export class MinimumRate {
  readonly #packetBytes: number
  /** Null outside of a term. */
  #pacer: Pacer | null = null
  #termEndMs = 0
  #gatherEndMs = Number.NEGATIVE_INFINITY
  #isGathering = false
  #sampleBytes = 0
  #sampleMs = 0
  #gapMs = 0

  constructor(packetBytes: number) {
    this.#packetBytes = packetBytes
  }

  /** Whether the sender is ignoring stragglers in order to measure. */
  get isMeasuring(): boolean {
    return this.#pacer === null && !this.#isGathering
  }

  get admitsPacket(): boolean {
    return this.#pacer?.hasCredit ?? !this.#isGathering
  }

  get packetAtMs(): number {
    return this.#pacer?.readyAtMs ?? this.#gatherEndMs
  }

  /**
   * Only the quorum has held this member's block back for `ms`.
   * @param seenBytes  how much of that block the quorum has seen
   * @param receivedBytes  the bytes from other members, which share the links
   */
  onMeasured(seenBytes: number, receivedBytes: number, ms: number): void {
    this.#sampleBytes += seenBytes + receivedBytes
    this.#gapMs += ms
    if (seenBytes === 0) return
    this.#sampleMs += Math.min(this.#gapMs, GAP_MS_MAX)
    this.#gapMs = 0
    if (this.#samples < SAMPLES_KEPT) return
    this.#sampleBytes /= 2
    this.#sampleMs /= 2
  }

  /** @param streams  the number of bulk streams that share the rate */
  beginTurn(hasStragglers: boolean, streams: number, nowMs: number): void {
    if (this.#pacer !== null && (!hasStragglers || nowMs >= this.#termEndMs)) {
      this.#pacer = null
      this.#sampleBytes = this.#sampleMs = 0
      this.#gatherEndMs = nowMs
    }
    if (hasStragglers && this.#pacer === null) {
      if (this.#samples >= 1) {
        this.#pacer = new Pacer(0)
        this.#termEndMs = nowMs + TERM_MS
      } else if (nowMs >= this.#gatherEndMs + GATHER_INTERVAL_MS) this.#gatherEndMs = nowMs + GATHER_MS
    }
    this.#isGathering = hasStragglers && nowMs < this.#gatherEndMs
    const bytesPerMs = this.#sampleBytes / this.#sampleMs / streams / SLOWDOWN_MAX
    this.#pacer?.refill(bytesPerMs, this.#packetBytes + BURST_MS * bytesPerMs, nowMs)
  }

  /** A packet above the floor leaves no debt, or a member could first let one grow and then stop the sender. */
  spend(bytes: number): void {
    if (this.#pacer?.hasCredit) this.#pacer.spend(bytes)
  }

  get #samples(): number {
    return Math.min(this.#sampleBytes / SAMPLE_BYTES, this.#sampleMs / SAMPLE_MS)
  }
}
