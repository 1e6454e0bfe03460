/**
 * Fencing tokens: numbers that grow with each message in total order, also beyond the end of a lineage. A resource that
 * refuses older tokens is safe from a member that has lost its lock without knowing it.
 *
 * The founder of a lineage takes its time of day in microseconds as the base, and so does a restart from logs. Joiners
 * report the highest token that they have seen, and the next view raises the base above it. So a token falls only if
 * all members restart after the clock was set back, or after a million messages a second.
 */
export class Tokens {
  readonly #timeOfDayMs: () => number
  /** The highest token of earlier views. */
  #past = 0
  #base = 0
  /** The current view, with the index of its last message in total order. */
  #position: { readonly index: number } = { index: 0 }

  constructor(timeOfDayMs: () => number) {
    this.#timeOfDayMs = timeOfDayMs
  }

  /** The highest token that this process has seen. */
  get seen(): number {
    return Math.max(this.#past, this.#base + this.#position.index)
  }

  /** The base for a new lineage. */
  get base(): number {
    return Math.max(this.seen, Math.floor(this.#timeOfDayMs() * 1_000))
  }

  /** This member has entered a view. */
  onInstalled(tokenBase: number, position: { readonly index: number }): void {
    this.#past = this.seen
    this.#base = tokenBase
    this.#position = position
  }
}
