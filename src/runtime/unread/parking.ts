import type { Delivery } from '../../base/delivery.js'
import type { MemberContext } from '../context.js'
import { unreadAmong } from '../event-queue/buffer.js'
import type { EventQueue } from '../event-queue.js'

/** A message is parked when it has waited for between one and two such periods. */
const PERIOD_MS = 50

/** Decides when unread messages are parked: see `UnreadLedger`. A Byzantine group parks none. */
export class Parking {
  readonly #context: MemberContext
  readonly #queues: ReadonlyMap<number, EventQueue>
  readonly #transferred: () => readonly unknown[]
  /** The last unread delivery of each queue, and of the transfer, when the period began. */
  #noticed: ReadonlySet<Delivery> = new Set()
  readonly #urgent = new Set<EventQueue>()
  #isWatching = false

  /**
   * @param queues  of the group and its open channels
   * @param transferred  see `Transfer.held`
   */
  constructor(context: MemberContext, queues: ReadonlyMap<number, EventQueue>, transferred: () => readonly unknown[]) {
    this.#context = context
    this.#queues = queues
    this.#transferred = transferred
  }

  /** @param hasView  a new view is among the events, and older unread messages must count against its windows */
  onDelivered(hasView: boolean): void {
    if (this.#urgent.size > 0) {
      for (const unread of this.#unread(this.#urgent, [])) this.#parkAll(unread)
      this.#urgent.clear()
    }
    if (hasView) for (const unread of this.#unread()) this.#parkAll(unread)
    else if (!this.#isWatching && this.#hasUnread() && this.#context.hasParking) this.#watch()
  }

  /**
   * The queue has got a mirrored change. No packet keeps its sender's window closed, so it is parked unless it is read
   * at once.
   */
  expedite(queue: EventQueue): void {
    this.#urgent.add(queue)
  }

  #watch(): void {
    this.#isWatching = true
    this.#context.driver.after(PERIOD_MS, () => this.#endPeriod())
  }

  #endPeriod(): void {
    const noticed = new Set<Delivery>()
    for (const unread of this.#unread()) {
      if (unread.some(delivery => this.#noticed.has(delivery))) this.#parkAll(unread)
      else if (unread.length > 0) noticed.add(unread.at(-1)!)
    }
    this.#noticed = noticed
    this.#isWatching = false
    if (noticed.size > 0) this.#watch()
  }

  #hasUnread(): boolean {
    for (const queue of this.#queues.values()) if (queue.hasUnreadMessages) return true
    return this.#transferred().length > 0
  }

  /** The deliveries that could be parked: one list for each queue, and one for the transfer. */
  #unread(queues: Iterable<EventQueue> = this.#queues.values(), transferred = this.#transferred()): Delivery[][] {
    if (!this.#context.hasParking) return []
    const { isParked, countsAsRead } = this.#context.unread
    const isLeftOut = (delivery: Delivery): boolean => delivery.isFromLog || countsAsRead(delivery)
    const queued = [...queues].map(queue => queue.unread(isLeftOut, isParked))
    return [...queued, unreadAmong(transferred, 0, isLeftOut, isParked)]
  }

  #parkAll(deliveries: readonly Delivery[]): void {
    for (const delivery of deliveries) this.#context.unread.park(delivery)
  }
}
