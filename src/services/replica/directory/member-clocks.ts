import type { ClockPort } from '../../../base/ports.js'
import type { View } from '../../../base/types.js'
import type { WriterClock } from '../../machines/contract.js'

/**
 * The times of day at the members of a view, from their reports. A report takes a while, so the other clocks seem a
 * little slow, and what they time ends late rather than early.
 */
export class MemberClocks {
  readonly #clock: Pick<ClockPort, 'now' | 'timeOfDay'>
  readonly #view: View
  /** By name: a member's time of day, less this member's monotonic time. */
  readonly #offsetsMs = new Map<string, number>()
  /** The lowest of those among the voters. */
  #slowestOffsetMs = Number.POSITIVE_INFINITY

  constructor(clock: Pick<ClockPort, 'now' | 'timeOfDay'>, view: View) {
    this.#clock = clock
    this.#view = view
  }

  onReport(incarnation: string, timeOfDayMs: number): void {
    const { name, voter } = this.#view.members.find(member => member.incarnation === incarnation)!
    const offsetMs = timeOfDayMs - this.#clock.now()
    this.#offsetsMs.set(name, offsetMs)
    if (voter) this.#slowestOffsetMs = Math.min(this.#slowestOffsetMs, offsetMs)
  }

  /** If the writer is unknown or absent, it goes by the slowest clock among the voters and this member. */
  readonly timeOfDayAt: WriterClock = writer => {
    const offsetMs = writer === undefined ? undefined : this.#offsetsMs.get(writer)
    if (offsetMs !== undefined) return this.#clock.now() + offsetMs
    return Math.min(this.#clock.timeOfDay(), this.#clock.now() + this.#slowestOffsetMs)
  }
}
