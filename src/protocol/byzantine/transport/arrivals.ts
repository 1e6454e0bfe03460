import type { ByzantineReport } from '../messages.js'
import { aheadOf } from './packets.js'

/** A packet that is further behind belongs to a new process, which numbers its packets anew. */
const REORDER_PACKETS_MAX = 1_024

/** What this member has seen of one stream of another member. */
export class StreamArrivals {
  readonly #isDirect: boolean
  #highest: number | undefined
  #missed = 0
  /** The last packet that has requested a report. Undefined once the report is sent. */
  #requested: number | undefined

  constructor(isDirect: boolean) {
    this.#isDirect = isDirect
  }

  add(number: number, isRequest: boolean): void {
    const ahead = this.#highest === undefined ? 1 : aheadOf(number, this.#highest)
    if (ahead > 0) this.#missed = (this.#missed + ahead - 1) >>> 0
    if (ahead > 0 || ahead < -REORDER_PACKETS_MAX) this.#highest = number
    if (isRequest) this.#requested = number
  }

  /** Returns the report that is due, or null. */
  takeReport(): ByzantineReport | null {
    const seen = this.#requested
    this.#requested = undefined
    return seen === undefined ? null : { isDirect: this.#isDirect, seen, missed: this.#missed }
  }
}
