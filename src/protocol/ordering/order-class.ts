import type { PacketQueue } from './packet-queue.js'

/** The functions that a view provides to its order classes. */
export interface OrderingEffects {
  /**
   * Whether every cut will cover the stream of `rank` up to packet `seq`, because all members hold it or, with
   * `confirm: 'majority'`, a majority of the seats.
   */
  isCommitted(rank: number, seq: number): boolean
  /** Delivers packet `seq` of `rank`, which is the next one in this order. */
  deliver(rank: number, seq: number, isSafe: boolean): void
}

/** One order: keeps the packets that were sent in it, and decides when each of them is delivered. */
export interface OrderClass {
  /** Number of packets that wait. */
  readonly waiting: number
  /** The packets that wait, by rank of their sender. */
  readonly queues: readonly (PacketQueue | undefined)[]
  /** Adds packet `seq` of `rank`. Packets of one sender are added in the order of their numbers. */
  add(rank: number, seq: number, isSafe: boolean): void
  /** Every member has delivered every packet of `rank` up to `seq`. */
  onPassed(rank: number, seq: number): void
  /** Delivers every packet that need not wait any longer. */
  drain(): void
  /**
   * Delivers what the closed view still allows. Every packet that counts in the view has been added. A packet that
   * waits after this call is never delivered.
   */
  close(): void
}
