/** The least size of a sample. */
const SAMPLE_PACKETS = 3
const SAMPLE_MS = 1
/** This many samples in a row must be slow, because a stall at either end makes one or two so. */
const SLOW_SAMPLES = 3
/** A slow sample has less than this share of the usual rate. */
const SLOW_SHARE = 0.5
/** The usual rate is the mean of about this many samples. */
const MEMORY_SAMPLES = 32

/**
 * Tells a polled receiver when packets arrive much more slowly than before. Its port may have become the bottleneck,
 * and the next poll would then wait behind a whole window (limiting.test.ts).
 */
export class ArrivalRate {
  #sampleAtMs: number | undefined
  #samplePackets = 0
  #usualPackets = 0
  #usualMs = 0
  #slowSamples = 0

  get hasDropped(): boolean {
    return this.#slowSamples >= SLOW_SAMPLES
  }

  /** Counts packets. Returns whether the rate has dropped just now. */
  add(count: number, nowMs: number): boolean {
    this.#sampleAtMs ??= nowMs
    this.#samplePackets += count
    const ms = nowMs - this.#sampleAtMs
    if (this.#samplePackets < SAMPLE_PACKETS || ms < SAMPLE_MS) return false
    const isSlow = this.#samplePackets * this.#usualMs < SLOW_SHARE * this.#usualPackets * ms
    this.#slowSamples = isSlow ? this.#slowSamples + 1 : 0
    this.#usualPackets += this.#samplePackets - this.#usualPackets / MEMORY_SAMPLES
    this.#usualMs += ms - this.#usualMs / MEMORY_SAMPLES
    this.#sampleAtMs = nowMs
    this.#samplePackets = 0
    return this.#slowSamples === SLOW_SAMPLES
  }
}
