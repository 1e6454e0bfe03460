import { STALL_MS } from './watch.js'

/** A time in which the group did not work, or in which the page's server could not tell. */
export interface PastOutage {
  /** When it began and ended, by the server's `Date.now()`. The end is null while it lasts. */
  readonly atMs: number
  endMs: number | null
  text: string
  readonly isStall: boolean
}

const OUTAGES_MAX = 100

/** The last outages. The views do not show them, because a group without a quorum installs no view. */
export class Outages {
  /** The oldest first. */
  readonly all: PastOutage[] = []
  #current: PastOutage | undefined
  #notedAtMs: number | undefined

  /**
   * Must be called about once a second, because a longer interval counts as a stall.
   * @param problem  undefined while the group works
   */
  note(problem: string | undefined, nowMs: number): void {
    const atMs = this.#notedAtMs ?? nowMs
    this.#notedAtMs = nowMs
    if (nowMs - atMs >= STALL_MS)
      this.#add({ atMs, endMs: nowMs, text: "this page's server was stalled or suspended", isStall: true })
    if (problem === undefined) this.#end(nowMs)
    else if (this.#current) this.#current.text = problem
    else this.#current = this.#add({ atMs: nowMs, endMs: null, text: problem, isStall: false })
  }

  /** No calls of `note` follow for a while. */
  pause(nowMs: number): void {
    this.#end(nowMs)
    this.#notedAtMs = undefined
  }

  #add(outage: PastOutage): PastOutage {
    if (this.all.push(outage) > OUTAGES_MAX) this.all.shift()
    return outage
  }

  #end(nowMs: number): void {
    if (this.#current) this.#current.endMs = nowMs
    this.#current = undefined
  }
}
