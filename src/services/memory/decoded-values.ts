// Operations on values as the reader returns them: trees of plain objects, arrays and the types that the codec keeps.

import { optionError } from '../../base/errors.js'
import { copyValue } from '../msgpack/index.js'

type Fields = Record<string, unknown>

const isObject = (value: unknown): value is object => typeof value === 'object' && value !== null

/** A deep copy. It shares the strings and the shapes of the objects, so it is several times faster than decoding. */
export const cloneDecoded = <V>(value: V): V => (isObject(value) ? (cloneObject(value) as V) : value)

function cloneObject(object: object): object {
  if (Array.isArray(object)) {
    const items = object.slice()
    for (let i = 0; i < items.length; i++) if (isObject(items[i])) items[i] = cloneObject(items[i])
    return items
  }
  if (Object.getPrototypeOf(object) !== Object.prototype) return cloneBuiltIn(object)
  const fields: Fields = { ...object }
  for (const key in fields) {
    const field = fields[key]
    if (isObject(field) && Object.hasOwn(fields, key)) fields[key] = cloneObject(field)
  }
  return fields
}

function cloneBuiltIn(object: object): object {
  if (object instanceof Date) return new Date(object.getTime())
  if (object instanceof Map) {
    const map = new Map<unknown, unknown>()
    for (const [key, value] of object) map.set(cloneDecoded(key), cloneDecoded(value))
    return map
  }
  if (object instanceof Set) {
    const set = new Set<unknown>()
    for (const item of object) set.add(cloneDecoded(item))
    return set
  }
  if (!(object instanceof Uint8Array)) return copyValue(object)
  if (!Buffer.isBuffer(object)) return object.slice()
  // A small Buffer from the pool would keep the pool's whole block in memory.
  const buffer = Buffer.allocUnsafeSlow(object.length)
  buffer.set(object)
  return buffer
}

function refuseChange(): never {
  throw optionError('the value of map.peek is shared, and cannot be changed. Use map.get for a copy of your own')
}

const refusals = (methods: readonly string[]): PropertyDescriptorMap =>
  Object.fromEntries(methods.map(method => [method, { value: refuseChange }]))

const MAP_REFUSALS = refusals(['set', 'delete', 'clear', 'getOrInsert', 'getOrInsertComputed'])
const SET_REFUSALS = refusals(['add', 'delete', 'clear'])
const DATE_REFUSALS = refusals(Object.getOwnPropertyNames(Date.prototype).filter(name => name.startsWith('set')))

/**
 * Freezes a value and all its parts. `Object.freeze` does not stop the methods of a Map, a Set or a Date, so those are
 * replaced. JavaScript cannot freeze bytes.
 */
export function freezeDecoded(value: unknown): void {
  if (!isObject(value) || ArrayBuffer.isView(value)) return
  if (Array.isArray(value)) for (const item of value) freezeDecoded(item)
  else if (value instanceof Date) Object.defineProperties(value, DATE_REFUSALS)
  else if (value instanceof Map) for (const pair of Object.defineProperties(value, MAP_REFUSALS)) freezeDecoded(pair)
  else if (value instanceof Set) for (const item of Object.defineProperties(value, SET_REFUSALS)) freezeDecoded(item)
  else for (const field of Object.values(value)) freezeDecoded(field)
  Object.freeze(value)
}

/** A generous estimate of the memory of a value, with the reference to it. */
export function decodedBytes(value: unknown): number {
  if (typeof value === 'string') return 32 + 2 * value.length
  if (!isObject(value)) return 24
  if (ArrayBuffer.isView(value) || value instanceof ArrayBuffer) return 256 + value.byteLength
  let bytes = 64
  if (Array.isArray(value)) for (const item of value) bytes += decodedBytes(item)
  else if (value instanceof Map || value instanceof Set) bytes += 192 + 32 * value.size + decodedBytes([...value])
  // A frozen Date has its own methods.
  else if (value instanceof Date) bytes += Object.isFrozen(value) ? 192 : 64
  else for (const key of Object.keys(value)) bytes += 8 + key.length + decodedBytes((value as Fields)[key])
  return bytes
}
