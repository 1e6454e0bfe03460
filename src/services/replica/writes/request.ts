// A request is a change with an id. Its bytes take the place of those of the change:
//
//   c1  <id>  <resultsMax>  <change>  [<since>]
import { optionError } from '../../../base/errors.js'
import { CHANGE, pack, unpackInPlace, withWriter } from '../../msgpack/index.js'
import { malformed, ValueReader } from '../../msgpack/reader.js'
import { RESERVED } from '../../msgpack/types.js'
import type { ChangeOptions } from '../change-options.js'
import type { ToAll } from '../messages.js'

const ID_LENGTH_MAX = 256
const ID_BYTES_MAX = 3 + 3 * ID_LENGTH_MAX
/** The most by which a repetition is longer than its request. */
export const REPETITION_BYTES = 11

/** Receivers leave the id packed. */
export interface ChangeRequest<Id = string> {
  readonly id: Id
  readonly resultsMax: number
  readonly change: unknown
  /**
   * Only in a repetition by tutti: the number of results that were recorded before the first attempt. If more than that
   * are forgotten, the result of that attempt may be among them.
   */
  readonly since?: number | undefined
}

export const isRequest = (bytes: Uint8Array): boolean => bytes[0] === RESERVED

/** The id of a change, or undefined. An HTTP header that is missing is undefined or null. */
export function idOf({ id, safe }: ChangeOptions): string | undefined {
  if (id === undefined || id === null) return undefined
  const text = Number.isSafeInteger(id) || typeof id === 'bigint' ? String(id) : id
  if (typeof text !== 'string' || text === '' || text.length > ID_LENGTH_MAX)
    throw optionError(`id must be an integer, or a string of 1 to ${ID_LENGTH_MAX} characters`)
  if (safe === false) throw optionError('a change with an id waits for its result: remove `safe: false`')
  return text
}

/** `head`, followed by the request as a byte array. */
export const packRequest = (
  head: Uint8Array,
  { id, resultsMax, change }: ChangeRequest,
  bytesMax?: number,
): Uint8Array =>
  withWriter(writer => {
    writer.reserved()
    writer.primitive(id)
    writer.primitive(resultsMax)
    writer.write(change, CHANGE, bytesMax)
    return writer.asBinaryAfter(head)
  })

/** The message that repeats that of a request. */
export function repetitionOf(message: Uint8Array, since: number): Uint8Array {
  const [kind, name, bytes] = unpackInPlace<Extract<ToAll, ['change', ...unknown[]]>>(message)
  return pack([kind, name, new Uint8Array(Buffer.concat([bytes, pack(since)]))] satisfies ToAll)
}

/** @throws Error if the bytes are malformed */
export function unpackRequest(bytes: Uint8Array): ChangeRequest<Uint8Array> {
  const reader = new ValueReader(bytes, 'exact', 1)
  const id = reader.packedText()
  const resultsMax = reader.read()
  const change = reader.read()
  const since = reader.offset < bytes.length ? reader.readAll() : undefined
  const isBounded = typeof resultsMax === 'number' && resultsMax >= 1
  if (id.length > ID_BYTES_MAX || !isBounded || (since !== undefined && typeof since !== 'number'))
    throw malformed('it is not a change with an id')
  return { id, resultsMax, change, since }
}
