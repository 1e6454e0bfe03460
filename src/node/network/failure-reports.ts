import { TuttiError } from '../../base/errors.js'
import { remedies } from './remedies.js'

const INTERVAL_MS = 1000

/** Reports failed sends at a bounded rate: the first one at once, then at most one report a second for all of them. */
export class FailureReports {
  readonly #report: (error: Error) => void
  readonly #sizeRemedy: () => string
  #count = 0
  #nextAtMs = Number.NEGATIVE_INFINITY

  /** @param sizeRemedy  what to do about a packet that is too large, as a sentence */
  constructor(report: (error: Error) => void, sizeRemedy: () => string) {
    this.#report = report
    this.#sizeRemedy = sizeRemedy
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
    this.#report(
      new TuttiError(
        'ERR_TUTTI_NETWORK',
        `The system refused to send a datagram${times}: ${cause.message}. ${this.#remedyFor(code)}`,
        {
          cause,
        },
      ),
    )
  }

  #remedyFor(code: string | undefined): string {
    if (code === 'EMSGSIZE') return this.#sizeRemedy()
    if (code === 'ENOBUFS')
      return 'The send queue is full. If this continues, the interface is too slow for the traffic, or has stopped sending.'
    const { allowTraffic, showRoutes } = remedies()
    return `If this continues, ${allowTraffic}, and check ${showRoutes}.`
  }
}
