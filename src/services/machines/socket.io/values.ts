import { Encoder } from '@msgpack/msgpack'
import { TuttiError } from '../../../base/errors.js'
import { unpack } from '../../msgpack/index.js'
import { ValueReader } from '../../msgpack/reader.js'

/** The limit of `unpack`, which counts the innermost value as a level. */
const DEPTH_MAX = 1_000
/** `unpack` refuses the key `__proto__`, so keys of this form travel with one more leading NUL. */
const isEscaped = (key: string): boolean => key.length >= 9 && /^\0*__proto__$/.test(key)

/** Shared, because each encoder allocates a buffer of its own. */
const encoder = new Encoder({ ignoreUndefined: true, maxDepth: 2 * DEPTH_MAX })

export const isObject = (value: unknown): value is Record<string, unknown> =>
  typeof value === 'object' && value !== null

/**
 * Encodes the value with the semantics of JSON, which is what clients receive. Binary data and dates are preserved.
 * @throws TuttiError if the value is nested too deeply, which a client can cause; another error for a bigint or a cycle
 */
export function encodeValue(value: unknown): Uint8Array {
  // The copy comes from Node's pool, because allocating memory for each value takes longer than encoding it.
  const { buffer, byteOffset, length } = Buffer.from(encoder.encodeSharedRef(plain(value, [])))
  return new Uint8Array(buffer, byteOffset, length)
}

/** @throws unless the bytes are exactly one value */
export const decodeValue = (bytes: Uint8Array): unknown => revived(unpack(bufferOf(bytes)))

export function decodeValues(bytes: Uint8Array): unknown[] {
  const reader = new ValueReader(bytes, 'buffer')
  const values: unknown[] = []
  while (reader.offset < bytes.length) values.push(revived(reader.read()))
  return values
}

const bufferOf = (bytes: Uint8Array): Buffer =>
  Buffer.isBuffer(bytes) ? bytes : Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length)

/** The value as another server would receive it. */
export const copyValue = <T>(value: T): T => decodeValue(encodeValue(value)) as T

/** The value without the fields that cannot be encoded. */
export function shareable(value: unknown, what: string, report: (error: Error) => void): unknown {
  const problemOf = (part: unknown): string | undefined => {
    try {
      // Leaves room for the levels of a command or a snapshot.
      plain(part, [{}, {}, {}, {}, {}, {}, {}, {}])
      return undefined
    } catch (error) {
      return error instanceof Error ? error.message : String(error)
    }
  }
  const problem = problemOf(value)
  if (problem === undefined) return value
  report(new TuttiError('ERR_TUTTI_OPTION', `a field of ${what} is not saved or shared with other servers: ${problem}`))
  const fields = Object.entries(isObject(value) ? value : {})
  return Object.fromEntries(fields.filter(([, field]) => problemOf(field) === undefined))
}

function plain(original: unknown, parents: object[]): unknown {
  if (typeof original === 'string' || typeof original === 'number' || original === undefined) return original
  if (original instanceof Date) return Number.isNaN(original.getTime()) ? null : original
  if (ArrayBuffer.isView(original)) return original
  if (original instanceof ArrayBuffer) return new Uint8Array(original)
  const toJSON = (original as { toJSON?: unknown } | undefined)?.toJSON
  const value: unknown = typeof toJSON === 'function' ? toJSON.call(original) : original
  if (typeof value === 'function' || typeof value === 'symbol') return undefined
  if (typeof value === 'bigint') throw new TypeError('Socket.IO cannot send a bigint')
  if (!isObject(value) || ArrayBuffer.isView(value) || value instanceof Date) return value
  if (parents.includes(value)) throw new TypeError('Socket.IO cannot send a circular structure')
  if (parents.push(value) >= DEPTH_MAX)
    throw new TuttiError('ERR_TUTTI_OPTION', `the Socket.IO adapter drops data with more than ${DEPTH_MAX} levels`)
  const result = Array.isArray(value) ? value.map(item => plain(item, parents)) : plainFields(value, parents)
  parents.pop()
  return result
}

function plainFields(value: Record<string, unknown>, parents: object[]): Record<string, unknown> {
  const fields: Record<string, unknown> = {}
  for (const key of Object.keys(value)) fields[isEscaped(key) ? `\0${key}` : key] = plain(value[key], parents)
  return fields
}

/** Restores escaped keys, and the integers beyond 32 bits that `unpack` returns as bigints. Mutates its argument. */
function revived(value: unknown): unknown {
  if (!isObject(value)) return typeof value === 'bigint' ? Number(value) : value
  if (Array.isArray(value)) {
    for (let i = 0; i < value.length; i++) value[i] = revived(value[i])
    return value
  }
  if (ArrayBuffer.isView(value)) return value
  const keys = Object.keys(value)
  if (keys.some(isEscaped))
    return Object.fromEntries(keys.map(key => [isEscaped(key) ? key.slice(1) : key, revived(value[key])]))
  for (const key of keys) {
    const field = value[key]
    const result = revived(field)
    if (result !== field) value[key] = result
  }
  return value
}
