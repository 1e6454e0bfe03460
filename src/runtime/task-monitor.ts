import type { Driver } from './driver.js'
import { type Waiting, WaitMonitor } from './wait-monitor.js'

/**
 * Reports, once each, the writes that wait a long time for a callback of the application, or repeat one, even while
 * other calls wait too.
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
