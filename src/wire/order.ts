import type { Order } from '../base/types.js'

/**
 * The order classes. The place of a name in this list is its code on the wire, so the list only grows at its end. The
 * class that implements an order is in src/protocol/ordering, and `OrderedDelivery` has an entry for each name.
 */
export const ORDERS = ['fifo', 'causal', 'total'] as const satisfies readonly Order[]

export type { Order }

/** Codes of the orders that the engine treats differently from others. */
export const FIFO = 0
export const CAUSAL = 1
export const TOTAL = 2

/** In place of an order: the packet has no messages. Its order runs place packets of total order. */
export const ORDER_RUNS = 0xff

/**
 * The message class: the order and the safety of a message as one number. Bits 0 to 7 are the order. Bits 8 to 15 are
 * the flags that the message's packet has in its header. The bits above are the tag of a channel (channel-tags.ts).
 */
export const SAFE_CLASS = 0x200
export const DURABLE_CLASS = 0x400
export const CHANNEL_CLASS = 0x800

export const orderOfClass = (messageClass: number): number => messageClass & 0xff
export const flagsOfClass = (messageClass: number): number => (messageClass >>> 8) & 0xff
export const isSafeClass = (messageClass: number): boolean => (messageClass & SAFE_CLASS) !== 0
