import type { Sending } from '../../base/types.js'
import { BLOCKED_MS, HeldTime } from '../view/held-time.js'
import { sendLimitOf } from '../view/send-limit.js'
import type { ViewStreams } from '../view/view-streams.js'
import type { DirectStreams } from './direct-streams.js'
import type { SendMeter } from './send-meter.js'

/**
 * Watches the stream to the group and the direct streams, for the member's rate, round trip, limit and slow readers.
 */
export class SendMonitor {
  readonly #meter: SendMeter
  readonly #direct: DirectStreams
  readonly #told = new HeldTime(BLOCKED_MS, 'separate')
  #current: ViewStreams | null = null

  constructor(meter: SendMeter, direct: DirectStreams) {
    this.#meter = meter
    this.#direct = direct
  }

  get deadlineMs(): number {
    return this.#told.deadlineMs
  }

  /** Names of the slow readers of any stream. */
  get slowReaders(): readonly string[] {
    return [...new Set([...(this.#current?.slow.names ?? []), ...this.slowTold])].sort()
  }

  /** Names of the slow readers of direct streams. */
  get slowTold(): readonly string[] {
    return this.#told.slow
  }

  /** @param current  null: the member has no view */
  endTurn(current: ViewStreams | null, nowMs: number): void {
    if (current !== this.#current) {
      this.#current = current
      this.#told.retain(current?.view.members ?? [])
    }
    const slowTold = current === null ? [] : this.#direct.slowReaders
    if (slowTold.length > 0 || !this.#told.isEmpty) this.#told.look(slowTold, nowMs)
    const limit = current && (sendLimitOf(current.out) ?? this.#direct.sendLimit)
    this.#meter.endTurn(limit, current?.view.members.length ?? 1, nowMs)
  }

  read(nowMs: number): Sending {
    const streams = this.#current === null ? [] : [this.#current, ...this.#direct.all]
    const bulkMs = Math.max(0, ...streams.map(({ out }) => out.throttle.bulkRoundTripMs(nowMs)))
    const roundTripMs = bulkMs > 0 ? bulkMs : (this.#current?.roundTrip.longestMs ?? null)
    // In microseconds: further digits are noise.
    return { ...this.#meter.read(nowMs), roundTripMs: roundTripMs && Math.round(1_000 * roundTripMs) / 1_000 }
  }
}
