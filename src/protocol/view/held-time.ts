import type { Member } from '../../base/types.js'

/** How long messages must wait before the application learns for whom. */
export const BLOCKED_MS = 500
/** How often the counts are updated while there are any. */
const LOOK_MS = 25
/** A longer time between two updates is a stall of this process. The readers may have reported long before its end. */
const STEP_MS_MAX = 2 * LOOK_MS
/** How fast a count falls while another reader keeps a shared window closed. Up to ten that take turns are found. */
const CLOSED_LEAK = 0.1

type Reader = Pick<Member, 'name' | 'incarnation'>

interface Count {
  readonly name: string
  ms: number
  /** It kept the window closed at the last update. */
  isHolding: boolean
  /** The count has reached the limit, and has not fallen to half of it since. */
  isSlow: boolean
}

const NOBODY: readonly string[] = []

/**
 * Counts for each reader the time for which it keeps a window closed, less the time for which that window is open: a
 * leaky bucket. So the count of a reader grows only if the sender waits for more than half of the time, however short
 * the single waits are.
 */
export class HeldTime {
  readonly #limitMs: number
  readonly #isShared: boolean
  /** By incarnation. */
  readonly #counts = new Map<string, Count>()
  #lookedAtMs = 0
  #wasClosed = false

  /**
   * @param limitMs  the highest count
   * @param windows  whether all readers share one window, or each has its own
   */
  constructor(limitMs: number, windows: 'shared' | 'separate') {
    this.#limitMs = limitMs
    this.#isShared = windows === 'shared'
  }

  get isEmpty(): boolean {
    return this.#counts.size === 0
  }

  get deadlineMs(): number {
    return this.#counts.size > 0 ? this.#lookedAtMs + LOOK_MS : Number.POSITIVE_INFINITY
  }

  /** Names of the readers whose counts have reached the limit, and have not fallen to half of it since. */
  get slow(): readonly string[] {
    if (this.#counts.size === 0) return NOBODY
    return [...this.#counts.values()].flatMap(({ name, isSlow }) => (isSlow ? name : [])).sort()
  }

  isAtLimit({ incarnation }: Reader): boolean {
    return this.#counts.get(incarnation)?.ms === this.#limitMs
  }

  /**
   * @param readers  those that keep a window closed from now on
   * @param isClosed  the shared window is closed, perhaps by a reader that is not known
   */
  look(readers: readonly Reader[], nowMs: number, isClosed = readers.length > 0): void {
    if (this.#counts.size > 0) this.#advance(nowMs)
    this.#lookedAtMs = nowMs
    this.#wasClosed = this.#isShared && isClosed
    for (const { name, incarnation } of readers) {
      const count = this.#counts.get(incarnation)
      if (count !== undefined) count.isHolding = true
      else this.#counts.set(incarnation, { name, ms: 0, isHolding: true, isSlow: false })
    }
  }

  /** Forgets the readers that are not among `members`. */
  retain(members: readonly Reader[]): void {
    for (const incarnation of this.#counts.keys()) {
      if (!members.some(member => member.incarnation === incarnation)) this.#counts.delete(incarnation)
    }
  }

  #advance(nowMs: number): void {
    const passedMs = nowMs - this.#lookedAtMs
    for (const [incarnation, count] of this.#counts) {
      if (count.isHolding) {
        count.ms = Math.min(this.#limitMs, count.ms + Math.min(passedMs, STEP_MS_MAX))
        count.isSlow ||= count.ms === this.#limitMs
        count.isHolding = false
      } else {
        count.ms -= this.#wasClosed ? CLOSED_LEAK * passedMs : passedMs
        count.isSlow &&= count.ms > this.#limitMs / 2
        if (count.ms <= 0) this.#counts.delete(incarnation)
      }
    }
  }
}
