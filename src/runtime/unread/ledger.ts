import type { Delivery } from '../../base/delivery.js'
import { invariant } from '../../base/errors.js'
import { SizeClassPool, type Slab } from '../../base/slab.js'
import type { Driver } from '../driver.js'

/** Memory that a delivery needs besides its messages, which may be empty. */
export const DELIVERY_BYTES = 512
/** The windows of a few senders. */
const POOLED_BYTES_MAX = 16_777_216

/** The budget to which a delivery is charged while it counts as read: see `ReadAhead`. */
export type ReadAllowance = 'general' | 'own' | 'awaited'

type Entry =
  | { readonly state: 'parked'; readonly bytes: number }
  | { readonly state: 'counted as read'; readonly bytes: number; readonly allowance: ReadAllowance }

/**
 * Tracks the deliveries that the application has not read. Each moves only down this list, and may skip a state:
 *
 * - `in packet`: it points into the receive buffer, and holds up all lanes of its sender. It needs no entry.
 * - `parked`: it is copied, and holds up only the sender's application.
 * - `counted as read`: it is copied, and holds up nothing.
 *
 * `Parking`, `ReadAhead`, `Discarder` and the state transfer decide when. See docs/internals/flow-control.md.
 */
export class UnreadLedger {
  /** Until this many bytes count as read, a delivery that shares its packet is charged without `DELIVERY_BYTES`. */
  sharedBytesMax = 0
  /** Called when the application has read a delivery that was charged to an allowance. */
  onRefund = (): void => {}
  readonly #driver: Driver
  readonly #entries = new Map<Delivery, Entry & { readonly copy: Slab | undefined }>()
  /** Copies outlive V8's young generation, so new memory for each would cause one major collection after another. */
  readonly #pool = new SizeClassPool(POOLED_BYTES_MAX)
  readonly #charged: Record<ReadAllowance, number> = { general: 0, own: 0, awaited: 0 }

  constructor(driver: Driver) {
    this.#driver = driver
  }

  /** Size of all deliveries that count as read. */
  get countedBytes(): number {
    return this.#charged.general + this.#charged.own + this.#charged.awaited
  }

  chargedTo(allowance: ReadAllowance): number {
    return this.#charged[allowance]
  }

  readonly isParked = (delivery: Delivery): boolean => this.#entries.get(delivery)?.state === 'parked'
  readonly countsAsRead = (delivery: Delivery): boolean => this.#entries.get(delivery)?.state === 'counted as read'

  park(delivery: Delivery): void {
    invariant(!this.countsAsRead(delivery), 'a delivery that counts as read is never parked')
    this.#move(delivery, { state: 'parked', bytes: delivery.bytes + DELIVERY_BYTES })
  }

  /** Returns the bytes that were charged. */
  countAsRead(delivery: Delivery, allowance: ReadAllowance = 'general'): number {
    const isShared = delivery.sharesPacket && this.countedBytes < this.sharedBytesMax
    const bytes = delivery.bytes + (isShared ? 0 : DELIVERY_BYTES)
    this.#move(delivery, { state: 'counted as read', bytes, allowance })
    return bytes
  }

  /** The delivery has been read or discarded. */
  consume(delivery: Delivery): void {
    if (this.#entries.size === 0) this.#driver.consume(delivery)
    else this.#move(delivery, undefined)
  }

  #move(delivery: Delivery, to: Entry | undefined): void {
    const driver = this.#driver
    const from = this.#entries.get(delivery)
    if (to === undefined) {
      this.#entries.delete(delivery)
      from?.copy?.release()
    } else {
      this.#entries.set(delivery, { copy: from === undefined ? delivery.moveOut(this.#pool) : from.copy, ...to })
      if (to.state === 'parked') driver.engine.crashTolerant!.park(delivery, to.bytes)
      else this.#charged[to.allowance] += to.bytes
    }
    if (from === undefined) driver.consume(delivery)
    else if (from.state === 'parked') {
      driver.engine.crashTolerant!.unpark(delivery, from.bytes)
      driver.wake()
    } else {
      this.#charged[from.allowance] -= from.bytes
      this.onRefund()
    }
  }
}
