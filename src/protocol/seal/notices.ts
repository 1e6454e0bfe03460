import type { ClockPort, NetworkPort } from '../../base/ports.js'
import type { Endpoint } from '../../base/types.js'
import { keyOf } from '../../wire/endpoints.js'
import { HEADER_BYTES } from '../../wire/header.js'
import { NOTICE, sealedTagOf, writeSealedHeader } from '../../wire/sealed.js'

/** In each period, this many endpoints get one notice. */
const PERIOD_MS = 250
const NOTICES_MAX = 16

/** The notice that the secrets differ. @param reason  HAS_SECRET or HAS_NO_SECRET */
export function noticeOf(group: string, reason: number): Uint8Array {
  const notice = new Uint8Array(HEADER_BYTES)
  writeSealedHeader(notice, 0, NOTICE, sealedTagOf(group), 0, reason, HEADER_BYTES)
  return notice
}

/**
 * Tells processes why they are ignored. An observer, or a joiner that no `peers` list names, would otherwise hear
 * nothing.
 */
export class Notices {
  readonly #network: Pick<NetworkPort, 'unicast'>
  readonly #clock: Pick<ClockPort, 'now'>
  readonly #notice: Uint8Array
  readonly #notified = new Set<string>()
  #periodEndMs = Number.NEGATIVE_INFINITY

  constructor(notice: Uint8Array, network: Pick<NetworkPort, 'unicast'>, clock: Pick<ClockPort, 'now'>) {
    this.#network = network
    this.#clock = clock
    this.#notice = notice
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
    this.#network.unicast(to, this.#notice, 0, this.#notice.length)
  }
}
