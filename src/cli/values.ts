import { inspect, types } from 'node:util'
import { copyAsJson, type Replacer, stringifyJson } from './json.js'
import { printable } from './terminal.js'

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

/** Formats any value as JSON. Characters that control a terminal are escaped. */
export const toJson = (value: unknown): string =>
  stringifyJson(value, replaceMissingTypes).replace(
    /[\p{Cc}\p{Bidi_Control}]/gu,
    character => `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`,
  )

/** Reduces a value to JSON, because other members may have sent types that JSON lacks. */
export const plain = (value: unknown): unknown =>
  value === undefined ? undefined : copyAsJson(value, replaceMissingTypes)
