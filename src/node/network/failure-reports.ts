import { TuttiError } from '../../base/errors.js'
import { evictOldest } from '../../base/recent.js'
import { remedies } from './remedies.js'

const INTERVAL_MS = 1000
const UNREACHABLE_MAX = 1_024

/** Reports failed sends at a bounded rate: the first one at once, then at most one report a second for all of them. */
export class FailureReports {
  readonly #report: (error: Error) => void
  readonly #sizeRemedy: () => string
  /** The hosts that have been reported as unreachable. One that is switched off stays so for long. */
  readonly #unreachable = new Set<string | undefined>()
  #count = 0
  #nextAtMs = Number.NEGATIVE_INFINITY

  /** @param sizeRemedy  what to do about a packet that is too large, as a sentence */
  constructor(report: (error: Error) => void, sizeRemedy: () => string) {
    this.#report = report
    this.#sizeRemedy = sizeRemedy
  }

  add(cause: Error): void {
    const { code, address } = cause as NodeJS.ErrnoException & { readonly address?: string }
    // The port is closed on a live host, or the host is off. The failure detector finds that out by its own probes.
    if (code === 'ECONNREFUSED' || code === 'EHOSTDOWN') return
    if (code === 'EHOSTUNREACH' && this.#unreachable.has(address)) return
    this.#count++
    const nowMs = performance.now()
    if (nowMs < this.#nextAtMs) return
    if (code === 'EHOSTUNREACH') evictOldest(this.#unreachable.add(address), UNREACHABLE_MAX)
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
    const condition = code === 'EHOSTUNREACH' ? 'That host may be switched off. If it is running' : 'If this continues'
    return `${condition}, ${allowTraffic}, and check ${showRoutes}.`
  }
}
