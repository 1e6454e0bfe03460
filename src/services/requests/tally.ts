import type { ErrorCode, TuttiError } from '../../base/errors.js'
import type { RequestOutcome, RequestStats } from '../../base/types.js'

/** The upper bounds of the buckets in the histogram of durations. */
const BOUNDS_MS = [0.5, 1, 2.5, 5, 10, 25, 50, 100, 250, 500, 1_000, 2_500, 5_000, 10_000]
/** A program can make up any number of patterns. While this many are in use, further ones share one tally per bus. */
const PATTERNS_MAX = 256
/** No pattern has a token after `>`. */
const FURTHER_PATTERNS = '>.further'

const OUTCOMES: Partial<Record<ErrorCode, RequestOutcome>> = {
  ERR_TUTTI_ANSWER: 'threw',
  ERR_TUTTI_LISTENER: 'threw',
  ERR_TUTTI_TIMEOUT: 'timeout',
  ERR_TUTTI_ABORTED: 'aborted',
  ERR_TUTTI_NO_LISTENER: 'no-listener',
}

/** Counts the requests of one kind. */
export class RequestTally {
  open = 0
  waiting = 0
  running = 0
  queued = 0
  /** The open responders that count here: those of this member, and those to which it has sent requests. */
  responders = 0
  readonly handled: RequestStats['handled'] = { replied: 0, threw: 0, 'given-up': 0 }
  readonly #outcomes: Record<RequestOutcome, number> = {
    replied: 0,
    threw: 0,
    timeout: 0,
    aborted: 0,
    'no-listener': 0,
    interrupted: 0,
  }
  /** The calls in each bucket, and in the last place those beyond all bounds. */
  readonly #buckets = new Float64Array(BOUNDS_MS.length + 1)
  #sumMs = 0

  get isIdle(): boolean {
    return this.responders + this.open + this.waiting + this.running + this.queued === 0
  }

  /** @param error  undefined if the call has got its reply */
  onEnded(error: TuttiError | undefined, tookMs: number): void {
    if (error === undefined) this.#outcomes.replied++
    else this.#outcomes[OUTCOMES[error.code] ?? 'interrupted']++
    let bucket = 0
    while (bucket < BOUNDS_MS.length && tookMs > BOUNDS_MS[bucket]) bucket++
    this.#buckets[bucket]++
    this.#sumMs += tookMs
  }

  get counts(): Omit<RequestStats, 'call' | 'bus' | 'pattern'> {
    const { open, waiting, running, queued } = this
    let calls = 0
    const buckets = BOUNDS_MS.map((upToMs, bucket) => {
      calls += this.#buckets[bucket]
      return { upToMs, calls }
    })
    const durations = { sumMs: this.#sumMs, buckets }
    return { outcomes: { ...this.#outcomes }, durations, open, waiting, running, queued, handled: { ...this.handled } }
  }
}

/** The tallies of one member. Each is created on demand, and lasts until it is idle and its place is needed. */
export class RequestTallies {
  #ask: RequestTally | undefined
  /** By bus, and then by pattern. */
  readonly #buses = new Map<string, Map<string | null, RequestTally>>()
  /** Those of single patterns, the oldest first. Each has a function that frees its place. */
  readonly #places = new Map<RequestTally, () => void>()

  get ofAsk(): RequestTally {
    this.#ask ??= new RequestTally()
    return this.#ask
  }

  /** @param pattern  null for the requests that have no responder */
  of(bus: string, pattern: string | null): RequestTally {
    const tallies = this.#buses.getOrInsertComputed(bus, () => new Map<string | null, RequestTally>())
    const known = tallies.get(pattern)
    if (known !== undefined) return known
    const needsPlace = pattern !== null && pattern !== FURTHER_PATTERNS
    if (needsPlace && !this.#makePlace()) return this.of(bus, FURTHER_PATTERNS)
    const tally = new RequestTally()
    tallies.set(pattern, tally)
    if (needsPlace) this.#places.set(tally, () => tallies.delete(pattern))
    return tally
  }

  /** Returns false if all places are in use. */
  #makePlace(): boolean {
    if (this.#places.size < PATTERNS_MAX) return true
    for (const [tally, free] of this.#places) {
      if (!tally.isIdle) continue
      free()
      return this.#places.delete(tally)
    }
    return false
  }

  get all(): RequestTally[] {
    return [...(this.#ask ? [this.#ask] : []), ...[...this.#buses.values()].flatMap(tallies => [...tallies.values()])]
  }

  get stats(): RequestStats[] {
    const stats: RequestStats[] = this.#ask ? [{ call: 'ask', bus: null, pattern: null, ...this.#ask.counts }] : []
    for (const [bus, tallies] of this.#buses)
      for (const [pattern, { counts }] of tallies) stats.push({ call: 'request', bus, pattern, ...counts })
    return stats
  }
}
