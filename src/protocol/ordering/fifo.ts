import type { OrderClass, OrderingEffects } from './order-class.js'
import { PacketQueue } from './packet-queue.js'

/**
 * FIFO order is the order of each stream, so most FIFO packets never come here. Only safe packets wait, and the packets
 * of the same sender behind them.
 */
export class FifoOrder implements OrderClass {
  /** Number of packets that wait. */
  waiting = 0
  readonly #effects: OrderingEffects
  /** The packets that wait, by rank. A queue is created when it is first needed. */
  readonly queues: (PacketQueue | undefined)[]

  constructor(members: number, effects: OrderingEffects) {
    this.#effects = effects
    this.queues = new Array(members).fill(undefined)
  }

  /** Whether an earlier packet of `rank` waits, so that the next one must wait too. */
  holds(rank: number): boolean {
    const queue = this.queues[rank]
    return queue !== undefined && queue.length > 0
  }

  add(rank: number, seq: number, isSafe: boolean): void {
    this.queues[rank] ??= new PacketQueue()
    this.queues[rank].push(seq, isSafe)
    this.waiting++
  }

  /** Nothing to do: this class does not remember delivered packets. */
  onPassed(): void {}

  drain(): void {
    if (this.waiting === 0) return
    for (const [rank, queue] of this.queues.entries()) {
      while (queue !== undefined && queue.length > 0) {
        const { first, isFirstSafe } = queue
        if (isFirstSafe && !this.#effects.isCommitted(rank, first)) break
        queue.shift()
        this.waiting--
        this.#effects.deliver(rank, first, isFirstSafe)
      }
    }
  }

  close(): void {
    this.drain()
  }
}
