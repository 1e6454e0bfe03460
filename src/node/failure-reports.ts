import { TuttiError } from '../errors.js'
import { remedies } from './remedies.js'

const INTERVAL_MS = 1000

/** Reports failed sends at a bounded rate: the first one at once, then at most one report a second for all of them. */
export class FailureReports {
  readonly #report: (error: Error) => void
  #count = 0
  #nextAtMs = Number.NEGATIVE_INFINITY

  constructor(report: (error: Error) => void) {
    this.#report = report
  }

  add(cause: Error): void {
    const { code } = cause as NodeJS.ErrnoException
    // The port is closed on a live host. The failure detector finds that out by its own probes.
    if (code === 'ECONNREFUSED') return
    this.#count++
    const nowMs = performance.now()
    if (nowMs < this.#nextAtMs) return
    const times = this.#count === 1 ? '' : ` (${this.#count} times)`
    this.#count = 0
    this.#nextAtMs = nowMs + INTERVAL_MS
    const { allowTraffic, showRoutes } = remedies()
    const remedy =
      code === 'ENOBUFS'
        ? 'The send queue is full. If this continues, the interface is too slow for the traffic, or has stopped sending.'
        : `If this continues, ${allowTraffic}, and check ${showRoutes}.`
    this.#report(
      new TuttiError(
        'ERR_TUTTI_NETWORK',
        `The system refused to send a datagram${times}: ${cause.message}. ${remedy}`,
        {
          cause,
        },
      ),
    )
  }
}
