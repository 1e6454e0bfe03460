import type { Delivery } from '../../base/delivery.js'
import { invariant } from '../../base/errors.js'
import type { AgreedView } from '../../wire/view-codec.js'
import { UNREAD_BYTES_MAX } from './read-marks.js'

/** A sender gets a report when its parked bytes have fallen to this share. */
const REPORT_SHARE = 3 / 4

interface Account {
  bytes: number
  /** At this number or below, the sender gets a report. */
  reportBytes: number
}

/**
 * The size of the messages that this member has parked, by sender. They count against the sender's window in every
 * later view. No window is left for those of former members, so beyond a limit they count against all windows.
 */
export class ParkedBytes {
  readonly #limit: number
  /** By incarnation. */
  readonly #accounts: Record<Delivery['type'], Map<string, Account>> = { messages: new Map(), told: new Map() }
  #view: AgreedView | undefined
  #total = 0
  #ofFormerMembers = 0

  constructor(limit: number) {
    this.#limit = limit
  }

  get isEmpty(): boolean {
    return this.#total === 0
  }

  /** Whether so much is parked that new senders must wait for a report before they send. */
  get isBacklogged(): boolean {
    return this.#total > this.#limit
  }

  /** The parked bytes of former members above the limit, which count against all windows. */
  get excess(): number {
    return Math.max(0, this.#ofFormerMembers - this.#limit)
  }

  /** What counts against the window of that member's stream to the group (`messages`), or to this member (`told`). */
  of(type: Delivery['type'], incarnation: string): number {
    if (this.#total === 0) return 0
    return Math.min((this.#accounts[type].get(incarnation)?.bytes ?? 0) + this.excess, UNREAD_BYTES_MAX)
  }

  add({ type, from: { incarnation } }: Delivery, bytes: number): void {
    const total = (this.#accounts[type].get(incarnation)?.bytes ?? 0) + bytes
    this.#accounts[type].set(incarnation, { bytes: total, reportBytes: total * REPORT_SHARE })
    this.#count(incarnation, bytes)
  }

  /** Returns whether the sender should get a report. */
  remove({ type, from: { incarnation } }: Delivery, bytes: number): boolean {
    const account = this.#accounts[type].get(incarnation)
    invariant(account !== undefined && bytes <= account.bytes, 'parked bytes are never negative')
    account.bytes -= bytes
    this.#count(incarnation, -bytes)
    if (account.bytes === 0) this.#accounts[type].delete(incarnation)
    if (account.bytes > account.reportBytes) return false
    account.reportBytes = account.bytes * REPORT_SHARE
    return true
  }

  install(view: AgreedView): void {
    this.#view = view
    this.#total = this.#ofFormerMembers = 0
    for (const accounts of Object.values(this.#accounts))
      for (const [incarnation, { bytes }] of accounts) this.#count(incarnation, bytes)
  }

  #count(sender: string, bytes: number): void {
    this.#total += bytes
    if (!this.#view?.members.some(({ incarnation }) => incarnation === sender)) this.#ofFormerMembers += bytes
  }
}
