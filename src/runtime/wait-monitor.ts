import type { Blocker } from '../engine/engine.js'

/** A call that has not finished after two seconds. */
export interface Waiting {
  readonly call: 'join' | 'send' | 'leave'
  /** docs/errors.md lists the reasons. */
  readonly reason: Blocker['reason'] | 'members' | 'voters' | 'state' | 'sync' | 'unanswered'
  /** Names of the members for which the group waits, as far as this member knows. */
  readonly members: readonly string[]
  /** A remedy, in one sentence. */
  readonly remedy: string
}

/** How long a call may take before it is reported. */
const REPORT_AFTER_MS = 2_000
const LOOK_MS = 500

export interface Pending extends Waiting {
  /** Distinguishes one send from the next, where sends wait one after the other. */
  readonly subject?: object | undefined
}

/** The parts of a group that the watch uses. */
export interface WaitHost {
  after(ms: number, fire: () => void): void
  /** The call that waits now; null: none does. */
  pending(): Pending | null
  report(waiting: Waiting): void
}

/** Reports why a call does not finish, and reports again when the reason changes. */
export class WaitMonitor {
  readonly #host: WaitHost
  #call: Waiting['call'] | null = null
  #subject: object | undefined
  #waitedMs = 0
  #isRunning = false
  #reported = ''

  constructor(host: WaitHost) {
    this.#host = host
  }

  /** A call may have to wait. */
  begin(): void {
    if (this.#isRunning) return
    this.#isRunning = true
    this.#host.after(LOOK_MS, () => this.#look())
  }

  #look(): void {
    this.#isRunning = false
    const pending = this.#host.pending()
    if (pending?.call !== this.#call || (pending.subject !== undefined && pending.subject !== this.#subject)) {
      this.#call = pending?.call ?? null
      this.#waitedMs = 0
      this.#reported = ''
    }
    if (pending === null) return
    const { subject, ...waiting } = pending
    this.#subject = subject
    this.#waitedMs += LOOK_MS
    const hasCause = waiting.reason !== 'unanswered' || waiting.members.length > 0
    if (hasCause && this.#waitedMs >= REPORT_AFTER_MS && waiting.remedy !== this.#reported) {
      this.#reported = waiting.remedy
      // The progress of a transfer would otherwise be reported at each look.
      if (waiting.reason === 'state') this.#waitedMs = 0
      this.#host.report(waiting)
    }
    this.begin()
  }
}
