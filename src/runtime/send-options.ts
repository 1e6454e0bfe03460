import { encodeText } from '../base/copies.js'
import { optionError, TuttiError } from '../base/errors.js'
import type { Member, Order, View } from '../base/types.js'
import { ORDERS, orderOfClass, SAFE_CLASS } from '../wire/order.js'
import { crashTolerantOnly } from './byzantine-options.js'
import { UNSTATED_ORDER } from './default-order.js'
import { checkFlag, checkOrder, checkSendOptions } from './options.js'

export interface TellOptions {
  /**
   * Cancels the send while it waits for the window. Once the message is on its way, the signal only ends the wait of a
   * durable send, and the message may still be delivered.
   */
  signal?: AbortSignal | undefined
}

export interface SendOptions extends TellOptions {
  /** Default: as for the option `order` of `join`. Messages of different orders can overtake each other. */
  order?: Order | undefined
  /**
   * Delivers the message only when every member of the view (with `confirm: 'majority'`, a majority of the servers)
   * holds it and all messages that it depends on. If one member delivers it, every member that continues does. Default:
   * the setting of the group.
   */
  safe?: boolean | undefined
  /**
   * `send` resolves when a quorum has the message on disk, so that no crash of any members can undo it. It needs logs,
   * and a channel also needs an export at this member. Default: true wherever it is possible.
   */
  durable?: boolean | undefined
}

/** The message class: order and safety as one number, for the hot path. */
export const classOf = (order: Order | undefined, safe: boolean): number =>
  (order === undefined ? UNSTATED_ORDER : ORDERS.indexOf(order)) + (safe ? SAFE_CLASS : 0)

/** A member's defaults for its messages. */
interface SendDefaults {
  readonly order: Order | undefined
  readonly safe: boolean
  readonly byzantine?: object | undefined
}

/**
 * The class of a message with these options.
 * @param defaultClass  the class of the defaults
 * @throws TuttiError if an option is invalid
 */
export function classWith(options: SendOptions | undefined, defaults: SendDefaults, defaultClass: number): number {
  if (options === undefined) return defaultClass
  checkSendOptions(options)
  if (options.order === undefined && options.safe === undefined) return defaultClass
  const { order = defaults.order, safe = defaults.safe } = options
  const checkedOrder = order === undefined ? undefined : checkOrder('order', order)
  return statedClass(checkedOrder, checkFlag('safe', safe), defaults, defaultClass)
}

/** Like `classWith`, for values that are known to be valid. @throws TuttiError if the mode lacks that order */
export function statedClass(
  order: Order | undefined,
  safe: boolean,
  defaults: SendDefaults,
  defaultClass: number,
): number {
  if (defaults.byzantine === undefined) return classOf(order, safe)
  if (order === 'fifo' || order === 'causal') throw crashTolerantOnly(`order: '${order}'`)
  return defaultClass
}

export const orderNameOf = (messageClass: number): Order => ORDERS[orderOfClass(messageClass)]

/** The bytes of a message. @throws TuttiError if `data` has another type, or more than `bytesMax` bytes */
export function bytesOf(data: Uint8Array | string, bytesMax: number): Uint8Array {
  if (typeof data === 'string' && data.length > bytesMax) throw tooLarge(Buffer.byteLength(data), bytesMax)
  const bytes = typeof data === 'string' ? encodeText(data) : data
  if (!(bytes instanceof Uint8Array)) {
    throw optionError('a message must be a string or a Uint8Array: encode other values with pack or JSON.stringify')
  }
  if (bytes.length <= bytesMax) return bytes
  throw tooLarge(bytes.length, bytesMax)
}

/** @param bytes  the size, or words such as "at least 100" */
export function tooLarge(bytes: number | string, bytesMax: number): TuttiError {
  const advice = 'send it in parts, or create the group with a larger limits.messageBytesMax'
  return new TuttiError(
    'ERR_TUTTI_MESSAGE_SIZE',
    `a message of ${bytes} bytes is over the maximum of ${bytesMax}; ${advice}`,
  )
}

/** The member of the view with that name, or that incarnation. @throws TuttiError if it is not in the view */
export function addressee(to: string | Member, view: View | null): Member {
  const isAddressee = ({ name, incarnation }: Member) =>
    typeof to === 'string' ? name === to : incarnation === to?.incarnation
  const member = view?.members.find(isAddressee)
  if (member !== undefined) return member
  const described = typeof to === 'string' ? to : `${to?.name} of incarnation ${to?.incarnation}`
  throw new TuttiError('ERR_TUTTI_NOT_MEMBER', `no member ${described} is in the view`)
}
