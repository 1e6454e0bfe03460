import type { Group, View, ViewChange } from 'tutti'
import { evictOldest } from '../base/recent.js'

/** How many of the missed lines are repeated. */
const LINES_MAX = 20
/** Members with random names never return under the same name. */
const ABSENT_MAX = 256
const POLL_MS = 100

/** Some members are back, and may lack the last lines of this one. */
export interface MissedLines {
  readonly names: readonly string[]
  readonly count: number
  /** The last of those lines. */
  readonly lines: readonly string[]
}

/** Knows which lines of this member have not reached the members that were cut off. */
export class ChatAbsences {
  readonly #group: Pick<Group, 'internals'>
  readonly #lastLines: string[] = []
  #sent = 0
  /** So many lines have reached all members of the view. */
  #received = 0
  /** The lines whose arrival is being watched. */
  #watched: { readonly sent: number; readonly hasArrived: () => boolean } | undefined
  /** By name: how many lines that member is known to have. */
  readonly #absent = new Map<string, number>()

  constructor(group: Pick<Group, 'internals'>) {
    this.#group = group
  }

  onSent(line: string): void {
    this.#sent++
    if (this.#lastLines.push(line) > LINES_MAX) this.#lastLines.shift()
    if (this.#watched === undefined) this.#watch()
  }

  onView({ members }: View, { departures }: ViewChange): MissedLines[] {
    for (const { member, reason } of departures) {
      if (reason === 'graceful' || reason === 'removed') continue
      evictOldest(this.#absent.set(member.name, this.#received), ABSENT_MAX)
    }
    this.#received = this.#sent
    this.#watched = undefined
    const namesByCount = new Map<number, string[]>()
    for (const { name } of members) {
      const count = this.#sent - (this.#absent.get(name) ?? this.#sent)
      this.#absent.delete(name)
      if (count > 0) namesByCount.set(count, [...(namesByCount.get(count) ?? []), name])
    }
    return [...namesByCount].map(([count, names]) => ({ names, count, lines: this.#lastLines.slice(-count) }))
  }

  #watch(): void {
    const { internals } = this.#group
    const watched = { sent: this.#sent, hasArrived: internals.trackArrival() }
    const poll = (): void => {
      if (this.#watched !== watched) return
      if (!watched.hasArrived()) return internals.after(POLL_MS, poll)
      this.#received = watched.sent
      this.#watched = undefined
      if (this.#sent > this.#received) this.#watch()
    }
    this.#watched = watched
    internals.after(POLL_MS, poll)
  }
}
