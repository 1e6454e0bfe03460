import type { Sending, SendLimit } from '../../base/types.js'
import type { EngineConfig } from '../contract/config.js'
import type { Counters } from '../contract/counters.js'
import type { DataTally } from '../contract/data-tally.js'

/** The meter covers the last second, in steps. */
const STEP_MS = 100
const STEPS = 10
const SPAN_MS = STEPS * STEP_MS

const LIMITS: readonly SendLimit[] = ['network', 'reader', 'cap']
/** A sender counts as limited once it has waited for half of the time, and until it waits for less than a quarter. */
const LIMITED_MS = SPAN_MS / 2
const FREE_MS = SPAN_MS / 4
/** Another limit replaces the reported one once it has blocked the sender this many times as long. */
const TAKEOVER = 1.5

/** What has happened in one step of time. */
interface Step {
  bytes: number
  /** In the order of LIMITS. */
  readonly heldMs: Float64Array
}

/**
 * Measures how fast a member has sent in the last second, and what has held it back for most of that time. It needs no
 * timer: what holds the sender at the end of a turn holds it until the next turn.
 */
export class SendMeter {
  readonly #counters: Counters
  readonly #tally: DataTally
  readonly #hasPeers: boolean
  readonly #overheadBytes: number
  /** The open step, and those of the second before it, newest first. */
  readonly #steps: Step[] = Array.from({ length: 1 + STEPS }, () => ({
    bytes: 0,
    heldMs: new Float64Array(LIMITS.length),
  }))
  #stepEndMs: number
  /** What holds the sender back now, and the time up to which the steps include that. */
  #limit: SendLimit | null = null
  #countedMs: number
  /** Until when the steps of the last second can include some time in which the sender was held back. */
  #heldUntilMs = Number.NEGATIVE_INFINITY
  #limitedBy: SendLimit | null = null

  constructor(config: EngineConfig, counters: Counters, tally: DataTally, nowMs: number) {
    this.#counters = counters
    this.#tally = tally
    this.#hasPeers = config.hasPeers ?? false
    this.#overheadBytes = config.overheadBytes ?? 0
    this.#countedMs = nowMs
    this.#stepEndMs = nowMs + STEP_MS
  }

  /**
   * Ends a turn, and adds its bytes to the counter `bytesOut`.
   * @param limit  what holds messages back now; null: nothing does
   * @param members  size of the group
   */
  endTurn(limit: SendLimit | null, members: number, nowMs: number): void {
    if (nowMs >= this.#stepEndMs) this.#advance(nowMs)
    if (limit !== this.#limit) {
      this.#countUpTo(nowMs)
      this.#limit = limit
    }
    const bytes = this.#tally.take(this.#hasPeers ? Math.max(1, members - 1) : 1, this.#overheadBytes)
    this.#steps[0].bytes += bytes
    this.#counters.bytesOut += bytes
  }

  read(nowMs: number): Omit<Sending, 'roundTripMs'> {
    this.#advance(nowMs)
    const bytes = this.#steps.slice(1).reduce((sum, step) => sum + step.bytes, 0)
    return { bytesPerSecond: (1_000 * bytes) / SPAN_MS, limitedBy: this.#limitedBy }
  }

  /** Closes the steps that have ended. */
  #advance(nowMs: number): void {
    // After a long pause, the earlier steps would leave the last second at once.
    const skippedMs = STEP_MS * Math.floor((nowMs - SPAN_MS - this.#stepEndMs) / STEP_MS)
    if (skippedMs > 0) this.#stepEndMs += skippedMs
    for (; nowMs >= this.#stepEndMs; this.#stepEndMs += STEP_MS) {
      this.#countUpTo(this.#stepEndMs)
      const step = this.#steps.pop()!
      this.#limitedBy = this.#stepEndMs < this.#heldUntilMs ? limitOf(this.#heldMs(), this.#limitedBy) : null
      step.bytes = 0
      step.heldMs.fill(0)
      this.#steps.unshift(step)
    }
  }

  #countUpTo(atMs: number): void {
    if (this.#limit !== null) {
      this.#steps[0].heldMs[LIMITS.indexOf(this.#limit)] += atMs - this.#countedMs
      this.#heldUntilMs = atMs + SPAN_MS
    }
    this.#countedMs = atMs
  }

  #heldMs(): number[] {
    return LIMITS.map((_, limit) => this.#steps.reduce((sum, step) => sum + step.heldMs[limit], 0))
  }
}

/** @param heldMs  in the order of LIMITS  @param known  the result of the step before */
function limitOf(heldMs: readonly number[], known: SendLimit | null): SendLimit | null {
  const totalMs = heldMs.reduce((sum, ms) => sum + ms)
  if (totalMs < (known === null ? LIMITED_MS : FREE_MS)) return null
  const longestMs = Math.max(...heldMs)
  if (known !== null && longestMs < TAKEOVER * heldMs[LIMITS.indexOf(known)]) return known
  return LIMITS[heldMs.indexOf(longestMs)]
}
