// JSON with exact integers. Other languages write 64-bit ids as JSON numbers, which `JSON.parse` rounds.
//
// Such an integer is kept as `{ $integer: bigint }`. Every member can store and decode that object, and no JSON text
// can produce it by accident. A bare bigint would not do, because those are printed as strings.
import { randomUUID } from 'node:crypto'

interface ExactInteger {
  readonly $integer: bigint
}

/** In a copy, an exact integer passes through JSON as an object with this key, so that no number becomes one. */
const MARK = randomUUID()
/** Digits that are no fraction, and may be 2^53 or more. A reviver is too slow for every float and timestamp. */
const LARGE_DIGITS = /(?<![\d.])(?:9\d{15}|\d{17})/
/** V8 skips through a text for such a spelled-out pattern, but tries LARGE_DIGITS at each character. */
const EIGHT_DIGITS = /\d\d\d\d\d\d\d\d/
const LONG_INTEGER = /^-?\d{16,}$/

/** A quick test: if it is false, `JSON.parse` and `parseJson` return the same. */
export const mayHaveLargeInteger = (json: string): boolean => EIGHT_DIGITS.test(json) && LARGE_DIGITS.test(json)

/** Whether the digits of a large integer are known to stand for a number. */
export type IsNumber = (digits: string) => boolean

/** Like `JSON.parse`, but keeps each integer that a number would change. */
export function parseJson(json: string, isNumber: IsNumber = () => false): unknown {
  if (!mayHaveLargeInteger(json)) return JSON.parse(json)
  return JSON.parse(json, (_key, value, { source = '' }) =>
    LONG_INTEGER.test(source) && !fitsNumber(source) && !isNumber(source) ? { $integer: BigInt(source) } : value,
  )
}

/** Whether a number has exactly this value, and is printed with the same digits. */
const fitsNumber = (digits: string): boolean =>
  String(Number(digits)) === digits && BigInt(Number(digits)) === BigInt(digits)

/** Gets each part of a value that is no exact integer, before and after its `toJSON`. Returns what to write. */
export type Replacer = (part: unknown, converted: unknown) => unknown

/** Like `JSON.stringify`, but writes the integers of `parseJson` as numbers. */
export const stringifyJson = (value: unknown, replace: Replacer = (_part, converted) => converted): string =>
  stringify(value, replace, JSON.rawJSON)

/** A copy of a value with only the types of JSON. Numbers stay numbers, and exact integers stay exact. */
export function copyAsJson(value: unknown, replace: Replacer): unknown {
  const json = stringify(value, replace, digits => ({ [MARK]: digits }))
  if (!json.includes(MARK)) return JSON.parse(json)
  return JSON.parse(json, (_key, part) => (part?.[MARK] === undefined ? part : { $integer: BigInt(part[MARK]) }))
}

const stringify = (value: unknown, replace: Replacer, writeExact: (digits: string) => unknown): string =>
  JSON.stringify(value, function (this: Record<string, unknown>, key: string, converted: unknown) {
    return isExactInteger(converted) ? writeExact(String(converted.$integer)) : replace(this[key], converted)
  })

const isExactInteger = (value: unknown): value is ExactInteger =>
  typeof (value as ExactInteger | null)?.$integer === 'bigint' && Object.keys(value as object).length === 1
