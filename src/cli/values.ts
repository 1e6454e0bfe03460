import { inspect, types } from 'node:util'
import { copyAsJson, type Replacer, stringifyJson } from './json.js'
import { printable, replaceControls } from './terminal.js'

const WHOLE = {
  depth: null,
  maxArrayLength: null,
  maxStringLength: null,
  breakLength: Number.POSITIVE_INFINITY,
  compact: true,
}

/** Formats a value on one line, without truncating it. */
export const valueText = (value: unknown): string => printable(inspect(value, WHOLE))

/** Bigints become strings; maps, sets and binary data become arrays. */
const replaceMissingTypes: Replacer = (part, converted) => {
  if (typeof part === 'bigint') return String(part)
  if (part instanceof ArrayBuffer) return [...new Uint8Array(part)]
  if (part instanceof DataView) return [...new Uint8Array(part.buffer, part.byteOffset, part.byteLength)]
  // For a Buffer, `converted` is the result of its `toJSON`.
  return part instanceof Map || part instanceof Set || types.isTypedArray(part) ? [...part] : converted
}

/** A deeper value gets the replacer, so that a cycle ends with the error of `JSON.stringify`. */
const DEPTH_MAX = 32

/** Whether a value needs no replacer. A replacer makes `JSON.stringify` several times slower. */
function isJson(value: unknown, depth = 0): boolean {
  if (typeof value !== 'object') return typeof value !== 'bigint' && typeof value !== 'function'
  if (value === null) return true
  if (depth === DEPTH_MAX) return false
  if (Array.isArray(value)) {
    for (let i = 0; i < value.length; i++) if (!isJson(value[i], depth + 1)) return false
    return true
  }
  if (Object.getPrototypeOf(value) !== Object.prototype) return false
  for (const key in value) if (!isJson((value as Record<string, unknown>)[key], depth + 1)) return false
  return true
}

/** Formats any value as JSON. Characters that control a terminal are escaped. */
export const toJson = (value: unknown): string =>
  replaceControls(
    isJson(value) ? JSON.stringify(value) : stringifyJson(value, replaceMissingTypes),
    character => `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`,
  )

/** Reduces a value to JSON, because other members may have sent types that JSON lacks. It may return the same value. */
export const plain = (value: unknown): unknown => (isJson(value) ? value : copyAsJson(value, replaceMissingTypes))
