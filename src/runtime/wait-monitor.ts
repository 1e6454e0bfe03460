import type { Blocker } from '../protocol/engine/engine.js'
import type { Driver } from './driver.js'

/** A call that has not finished after two seconds. */
export interface Waiting {
  readonly call: 'join' | 'send' | 'leave' | 'call' | 'ask' | 'request' | 'reconfigure' | 'lock' | 'subscribe'
  /** docs/reference/events.md lists the reasons. */
  readonly reason:
    | Blocker['reason']
    | 'peers'
    | 'members'
    | 'voters'
    | 'state'
    | 'sync'
    | 'commit'
    | 'unanswered'
    | 'callback'
    | 'conflict'
    | 'held'
    | 'requests'
    | 'responder'
  /** Names of the members for which the group waits, as far as this member knows. */
  readonly members: readonly string[]
  /** Why the call waits, and what to do. The text is for people, and may change. */
  readonly remedy: string
}

/** How long a call may take before it is reported. */
export const REPORT_AFTER_MS = 2_000
const POLL_MS = 500

export interface Pending extends Waiting {
  /** Distinguishes one send from the next, where sends wait one after the other. */
  readonly subject?: object | undefined
  /** What the warning says is waiting, if that is not `call` itself. */
  readonly label?: string | undefined
  /** Whether the cause lasts, although no call waits at this moment. */
  readonly lasts?: () => boolean
}

/** Reports why a call does not finish, and reports again when the reason changes. */
export class WaitMonitor {
  readonly #driver: Driver
  readonly #pending: () => Pending | null
  readonly #report: (waiting: Waiting, label?: string) => void
  #last: Pending | null = null
  #waitedMs = 0
  #reported = ''

  /** @param pending  returns the call that waits now; null if none does */
  constructor(driver: Driver, pending: () => Pending | null, report: (waiting: Waiting, label?: string) => void) {
    this.#driver = driver
    this.#pending = pending
    this.#report = report
  }

  /** Starts polling, which continues for as long as some call is pending. */
  begin(): void {
    this.#driver.schedule(POLL_MS, this.#poll)
  }

  readonly #poll = (): void => {
    const last = this.#last
    const pending = this.#pending() ?? (last?.lasts?.() ? last : null)
    this.#last = pending
    if (pending === null) return
    const { subject, label, lasts, ...waiting } = pending
    if (pending.call !== last?.call || (subject !== undefined && subject !== last.subject)) {
      this.#waitedMs = 0
      this.#reported = ''
    }
    this.#waitedMs += POLL_MS
    const hasCause = waiting.reason !== 'unanswered' || waiting.members.length > 0
    if (hasCause && this.#waitedMs >= REPORT_AFTER_MS && waiting.remedy !== this.#reported) {
      this.#reported = waiting.remedy
      // The progress of a transfer would otherwise be reported at each poll.
      if (waiting.reason === 'state') this.#waitedMs = 0
      this.#report(waiting, label)
    }
    this.begin()
  }
}

/**
 * Reports each slow task once: a write that waits for a callback of the application, or keeps retrying. It has a
 * monitor of its own, so other pending calls do not hide it.
 */
export class TaskMonitor {
  /** The oldest one first. */
  readonly #unreported = new Set<Waiting>()
  readonly #monitor: WaitMonitor

  constructor(driver: Driver, report: (waiting: Waiting) => void) {
    const oldest = (): Waiting | undefined => this.#unreported.values().next().value
    this.#monitor = new WaitMonitor(
      driver,
      () => {
        const subject = oldest()
        return subject === undefined ? null : { ...subject, subject }
      },
      waiting => {
        this.#unreported.delete(oldest()!)
        report(waiting)
      },
    )
  }

  /** Settles as `result` does. */
  watch<T>(result: Promise<T>, remedy: string, reason: Waiting['reason']): Promise<T> {
    const waiting: Waiting = { call: 'send', reason, members: [], remedy }
    this.#unreported.add(waiting)
    this.#monitor.begin()
    return result.finally(() => this.#unreported.delete(waiting))
  }
}
