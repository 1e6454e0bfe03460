// Rule B13 is defined in docs/internals/byzantine.md.

import { createHash, type Hash } from 'node:crypto'
import { newBackoff } from '../backoff.js'
import { allocate } from '../block.js'
import { FETCH_RANGES_MAX } from '../messages.js'
import { digestOf } from '../roster.js'
import { tagOf, UNIT_BYTES } from './packets.js'

/** A provider that sends this much between two timeouts is not interrupted. */
const STREAMING_UNITS = 512
/**
 * One that sends less may be held back by congestion, or be slow on purpose. Its turn ends after a time that doubles.
 */
const TURN_MS = 100
const TURN_MS_MAX = 1_600
/** Changing a sole provider discards its data, so a few lost packets must not cause that. */
const SOLE_MISSES_MAX = 5
/** Large content is hashed while it arrives, this much at a time, so that its end does not stall the event loop. */
const HASH_BYTES = 1_048_576

/** Identifies a block, a checkpoint or a snapshot. */
export interface ContentId {
  readonly digest: string
  readonly length: number
}

/**
 * Receives content whose digest is known. Providers take turns until it is complete. If the result is wrong, one of
 * them has lied, and from then on each has to supply the whole content alone.
 */
export class Download {
  readonly id: ContentId
  readonly high: number
  readonly low: number
  readonly timer = newBackoff()
  provider: number
  /** Until this is true, the download only collects what is pushed. */
  isWanted = false
  hasRequested = false
  /** The end of the last request that brought any data. */
  advancedAtMs = Number.NEGATIVE_INFINITY
  readonly #first: number
  /** Where the push ends, in units. 0 if its last packet has arrived, or if there is no push. */
  #pushEnd: number
  #other: number
  readonly #bytes: Uint8Array
  /** By unit: 1 if it has arrived. */
  readonly #arrived: Uint8Array
  #missing: number
  /** The running hash of the first `#hashedBytes`. */
  #hash: Hash | undefined
  #hashedBytes = 0
  /** One bit for each rank whose packets are accepted. */
  #accepted: number
  #isSole = false
  #misses = 0
  #turnMs = TURN_MS
  /** The limit doubles when a sole provider was too slow, because the link may be the cause. */
  #turnMsMax = TURN_MS_MAX
  #turnEndMs: number | undefined
  /** The current request, in units. */
  #requested: number
  #requestEnd: number
  #received = 0
  #receivedAtTimeout = 0
  /**
   * The answer to the current request. It is `arriving` if a packet has come since the last timeout: even a duplicate
   * shows that the rest may wait in a queue. Once it has `ended`, the next request is due without a timeout.
   */
  #answer: 'awaited' | 'arriving' | 'ended'

  /** @param pushedBytes  how much the provider sends without a request */
  constructor(id: ContentId, provider: number, pushedBytes: number) {
    this.id = id
    this.high = tagOf(id.digest, 0)
    this.low = tagOf(id.digest, 1)
    this.provider = this.#first = this.#other = provider
    this.#accepted = 1 << provider
    this.#bytes = allocate(id.length)
    this.#missing = Math.ceil(id.length / UNIT_BYTES)
    this.#arrived = new Uint8Array(this.#missing)
    this.#requested = this.#requestEnd = this.#pushEnd = Math.ceil(pushedBytes / UNIT_BYTES)
    this.#answer = pushedBytes === 0 ? 'ended' : 'awaited'
  }

  get isComplete(): boolean {
    return this.#missing === 0
  }

  /** The member that is still multicasting the content, as far as this one knows. */
  get pusher(): number | undefined {
    return this.#pushEnd > 0 ? this.#first : undefined
  }

  /** Returns whether the packet brought anything new. */
  add(from: number, unit: number, body: Uint8Array): boolean {
    const endByte = unit * UNIT_BYTES + body.length
    const fits = endByte === this.id.length || (endByte < this.id.length && body.length % UNIT_BYTES === 0)
    if ((this.#accepted & (1 << from)) === 0 || unit < 0 || !fits) return false
    if (this.#answer === 'awaited') this.#answer = 'arriving'
    const arrived = this.#arrived
    const end = Math.ceil(endByte / UNIT_BYTES)
    let fresh = 0
    for (let i = unit; i < end; i++) {
      fresh += 1 - arrived[i]
      arrived[i] = 1
    }
    if (fresh === 0) return false
    // B13: what has been hashed must not change.
    const skipped = Math.max(0, this.#hashedBytes - unit * UNIT_BYTES)
    this.#bytes.set(skipped === 0 ? body : body.subarray(skipped), unit * UNIT_BYTES + skipped)
    this.#missing -= fresh
    this.#received += fresh
    if (end >= this.#pushEnd) this.#pushEnd = 0
    if (end >= this.#requestEnd && this.#isServed) this.#answer = 'ended'
    return true
  }

  /** Returns the complete content. If its digest is wrong, returns null and starts again. */
  verify(): Uint8Array | null {
    const digest = this.#hash?.update(this.#bytes.subarray(this.#hashedBytes)).digest('hex') ?? digestOf(this.#bytes)
    if (digest === this.id.digest) return this.#bytes
    this.#isSole = true
    this.#misses = SOLE_MISSES_MAX
    this.#received = this.#receivedAtTimeout = 0
    this.#answer = 'arriving'
    this.#discard()
    return null
  }

  /** The ranges to request from `provider` now, or null. */
  poll(nowMs: number, bytesMax: number, nextProvider: (after: number) => number): number[] | null {
    if (!this.isWanted) return null
    this.#turnEndMs ??= nowMs + this.#turnMs
    let isInterrupted = false
    if (this.#answer !== 'ended') {
      if (!this.timer.pollResend(true, nowMs)) return null
      const isStreaming = this.#received - this.#receivedAtTimeout >= STREAMING_UNITS
      isInterrupted = this.#answer === 'arriving'
      this.#receivedAtTimeout = this.#received
      this.#answer = 'awaited'
      if (isStreaming || (isInterrupted && nowMs < this.#turnEndMs)) {
        this.timer.onSent(nowMs)
        return null
      }
    }
    if (this.#received > 0) this.advancedAtMs = nowMs
    if (isInterrupted) this.#turnMs = Math.min(2 * this.#turnMs, this.#turnMsMax)
    if (this.#isServed && (this.#isSole || !isInterrupted)) {
      this.#misses = 0
      this.timer.onSent(nowMs)
    } else if (!this.#isSole || ++this.#misses >= SOLE_MISSES_MAX) {
      if (this.#isSole && isInterrupted) this.#turnMsMax *= 2
      if (this.#isSole) this.#discard()
      this.#misses = 0
      // The first provider may be the only one that has the content, so it gets every other turn.
      if (this.provider === this.#first) this.provider = this.#other = nextProvider(this.#other)
      else this.provider = this.#first
    }
    this.#accepted |= 1 << this.provider
    this.#turnEndMs = nowMs + this.#turnMs
    this.hasRequested = true
    return this.#request(Math.ceil(bytesMax / UNIT_BYTES))
  }

  want(): void {
    this.isWanted = true
  }

  get #isServed(): boolean {
    return 2 * this.#received >= this.#requested
  }

  #discard(): void {
    this.#arrived.fill(0)
    this.#missing = this.#arrived.length
    this.#accepted = 0
    this.#hash = undefined
    this.#hashedBytes = 0
  }

  /** @param end  the bytes before it have arrived */
  #hashUpTo(end: number): void {
    if (end - this.#hashedBytes < HASH_BYTES) return
    this.#hash ??= createHash('sha256')
    this.#hash.update(this.#bytes.subarray(this.#hashedBytes, end))
    this.#hashedBytes = end
  }

  #request(unitsMax: number): number[] {
    const arrived = this.#arrived
    const ranges: number[] = []
    this.#requested = this.#received = this.#receivedAtTimeout = 0
    this.#answer = 'awaited'
    let unit = arrived.indexOf(0, this.#hashedBytes / UNIT_BYTES)
    this.#hashUpTo(unit * UNIT_BYTES)
    while (unit >= 0 && this.#requested < unitsMax && ranges.length < 2 * FETCH_RANGES_MAX) {
      const begin = unit
      for (; arrived[unit] === 0 && this.#requested < unitsMax; unit++) this.#requested++
      ranges.push(begin, unit)
      this.#requestEnd = unit
      unit = arrived.indexOf(0, unit)
    }
    return ranges
  }
}
