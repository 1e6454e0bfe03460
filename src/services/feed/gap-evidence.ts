import type { ClockPort } from '../../base/ports.js'
import type { GapBounds, Testimony } from './messages.js'

/** When a reader has begun. */
export interface ReaderStart {
  readonly atMs: number
  readonly timeOfDayMs: number
  /** The number of the first view in which the reader can have had a message of another member. */
  readonly sharedFrom: number
}

/** Messages that this member may lack. */
interface Lack {
  /** Null stands for any topic. */
  readonly topic: string | null
  /** They were sent no later than this. */
  readonly atMs: number
}

interface Account {
  readonly side: string
  readonly hasSharedView: boolean
  readonly lacks: readonly Lack[]
}

/** What the other members have said about a gap, and what follows from it for a reader. */
export class GapEvidence {
  readonly #clock: ClockPort
  readonly #merge: GapBounds['merge']
  /** The number of the view that has ended the gap. */
  readonly #view: number
  readonly #accounts: Account[] = []
  #isBlind = false

  constructor(clock: ClockPort, merge: GapBounds['merge'], view: number) {
    this.#clock = clock
    this.#merge = merge
    this.#view = view
  }

  /** Whether a member knows the topic of each message in the gap. */
  get hasWholeAccount(): boolean {
    return this.#accounts.some(({ lacks }) => lacks.every(({ topic }) => topic !== null))
  }

  /** @param tallyOf  returns this member's own tally of a topic in the shared view */
  add({ side, view, traces }: Testimony, tallyOf: (topic: string | null) => number | undefined): void {
    const nowMs = this.#clock.now()
    const lacks = traces
      .filter(([topic, , tally]) => tally === null || tally !== tallyOf(topic))
      .map(([topic, ageMs]) => ({ topic, atMs: nowMs - ageMs }))
    this.#accounts.push({ side, hasSharedView: view !== null, lacks })
  }

  /** A member that may be the only one from its side has not answered. */
  onSideUnheard(): void {
    this.#isBlind = true
  }

  mayHaveMissed(matches: (topic: string) => boolean, { atMs, timeOfDayMs, sharedFrom }: ReaderStart): boolean {
    // Only the time of day goes on while a laptop sleeps.
    const sinceMs = Math.min(atMs, this.#clock.now() - (this.#clock.timeOfDay() - timeOfDayMs))
    const hasWon = this.#merge === 'won'
    // Several groups can give way at once, and each knows only its own messages.
    const known = new Map<string, boolean>(hasWon ? [] : [['', false]])
    for (const { side, hasSharedView, lacks } of this.#accounts) {
      // The clocks of a paused machine can stand still. So time counts only for a reader that was never on that side.
      const isStranger = sharedFrom >= this.#view || (hasWon && !hasSharedView)
      const relevant = lacks.filter(lack => !isStranger || lack.atMs >= sinceMs)
      if (relevant.some(({ topic }) => topic !== null && matches(topic))) return true
      const key = hasWon ? side : ''
      known.set(key, known.get(key) || relevant.every(({ topic }) => topic !== null))
    }
    return this.#isBlind || known.values().some(isKnown => !isKnown)
  }
}
