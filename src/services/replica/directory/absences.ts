import type { MemberContext } from '../../../runtime/context.js'
import type { Holder } from '../messages.js'
import type { ElectedDirectory } from './elected-directory.js'

/** After this long, the holder of an outdated copy no longer keeps a state alive that the others have closed. */
export const ABSENCE_MS = 60_000

/** Tracks how long each holder has been outside the group, as far as this member knows. */
export class Absences {
  readonly #context: MemberContext
  readonly #onDue: () => void
  /** By process. */
  #sinceMs = new Map<string, number>()
  #alarmMs = Number.POSITIVE_INFINITY

  /** @param due  called when `pollLong` may have another answer */
  constructor(context: MemberContext, due: () => void) {
    this.#context = context
    this.#onDue = due
  }

  /** Starts the clock for each holder that a new directory lists as absent. */
  onDirectory({ entries }: ElectedDirectory): void {
    const nowMs = this.#context.clock.now()
    const holders = [...entries.values()].flatMap(({ absent }) => absent)
    this.#sinceMs = new Map(holders.map(({ process }) => [process, this.#sinceMs.get(process) ?? nowMs]))
  }

  /** Restarts all clocks, because the holders may have been in the views that this member has missed. */
  clear(): void {
    this.#sinceMs.clear()
  }

  /** Returns whether all these holders have been absent for `ms`. If not, `onDue` is called later. */
  pollLong(holders: readonly Holder[], ms = ABSENCE_MS): boolean {
    const { clock, driver } = this.#context
    const atMs = Math.max(...holders.map(({ process }) => this.#sinceMs.get(process)!)) + ms
    const waitMs = atMs - clock.now()
    if (waitMs > 0 && atMs < this.#alarmMs) {
      this.#alarmMs = atMs
      driver.after(waitMs, () => {
        this.#alarmMs = Number.POSITIVE_INFINITY
        this.#onDue()
      })
    }
    return waitMs <= 0
  }
}
