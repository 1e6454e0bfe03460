import type { ClockPort, NetworkPort } from '../../base/ports.js'
import type { Endpoint } from '../../base/types.js'
import { keyOf } from '../../wire/endpoints.js'
import { HEADER_BYTES } from '../../wire/header.js'
import { NOTICE, sealedTagOf, writeSealedHeader } from '../../wire/sealed.js'

/** In each period, this many endpoints get one notice. */
const PERIOD_MS = 250
const NOTICES_MAX = 16

/**
 * Tells processes that their secret does not fit. An observer, or a joiner that no `peers` list names, would otherwise
 * hear nothing.
 */
export class Notices {
  readonly #network: NetworkPort
  readonly #clock: Pick<ClockPort, 'now'>
  readonly #notice = new Uint8Array(HEADER_BYTES)
  readonly #notified = new Set<string>()
  #periodEndMs = Number.NEGATIVE_INFINITY

  /** @param reason  HAS_SECRET or HAS_NO_SECRET */
  constructor(group: string, reason: number, network: NetworkPort, clock: Pick<ClockPort, 'now'>) {
    this.#network = network
    this.#clock = clock
    writeSealedHeader(this.#notice, 0, NOTICE, sealedTagOf(group), 0, reason, HEADER_BYTES)
  }

  send(to: Endpoint): void {
    const nowMs = this.#clock.now()
    if (nowMs >= this.#periodEndMs) {
      this.#notified.clear()
      this.#periodEndMs = nowMs + PERIOD_MS
    }
    // dgram throws at an attempt to send to port 0.
    if (to.port === 0 || this.#notified.size === NOTICES_MAX || this.#notified.has(keyOf(to))) return
    this.#notified.add(keyOf(to))
    this.#network.unicast(to, this.#notice, 0, HEADER_BYTES)
  }
}
