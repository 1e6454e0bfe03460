// JSON with exact integers. Other languages write 64-bit ids as JSON numbers, which `JSON.parse` rounds.
//
// Such an integer is kept as `{ $integer: bigint }`. Every release can store and decode that object, and no JSON text
// can produce it by accident. A bare bigint would not do, because those are printed as strings.
import { randomUUID } from 'node:crypto'

interface ExactInteger {
  readonly $integer: bigint
}

/** Node.js 20 gives no access to the text of a number. So the digits pass through JSON in a string with this prefix. */
const MARK = randomUUID()
const MARKED = new RegExp(`"${MARK}(-?\\d+)"`, 'g')
/** Every integer with fewer digits is below 2^53. */
const LONG_DIGITS = /\d{16}/
/** An escape, a quotation mark, or a long integer that is not part of a fraction or an exponent. */
const TOKEN = /\\.|"|(?<![\d.eE+-])-?[1-9]\d{15,}(?![\d.eE])/g

/** A quick test: if it is false, `JSON.parse` and `parseJson` return the same. */
export const mayHaveLargeInteger = (json: string): boolean => LONG_DIGITS.test(json)

/** Like `JSON.parse`, but keeps each integer that a number would change. */
export function parseJson(json: string): unknown {
  if (!mayHaveLargeInteger(json)) return JSON.parse(json)
  let isInString = false
  const marked = json.replace(TOKEN, token => {
    if (token === '"') isInString = !isInString
    return isInString || token === '"' || fitsNumber(token) ? token : `"${MARK}${token}"`
  })
  if (marked.length === json.length) return JSON.parse(json)
  return JSON.parse(marked, (_key, value) =>
    typeof value === 'string' && value.startsWith(MARK) ? { $integer: BigInt(value.slice(MARK.length)) } : value,
  )
}

/** Whether a number has exactly this value, and is printed with the same digits. */
const fitsNumber = (digits: string): boolean =>
  String(Number(digits)) === digits && BigInt(Number(digits)) === BigInt(digits)

/**
 * Like `JSON.stringify`, but writes the integers of `parseJson` as numbers.
 * @param replace  gets each other part before and after its `toJSON`, and returns what to write
 */
export function stringifyJson(
  value: unknown,
  replace: (part: unknown, converted: unknown) => unknown = (_part, converted) => converted,
): string {
  let hasMarks = false
  const json = JSON.stringify(value, function (this: Record<string, unknown>, key: string, converted: unknown) {
    if (!isExactInteger(converted)) return replace(this[key], converted)
    hasMarks = true
    return MARK + converted.$integer
  })
  return hasMarks ? json.replace(MARKED, '$1') : json
}

const isExactInteger = (value: unknown): value is ExactInteger =>
  typeof (value as ExactInteger | null)?.$integer === 'bigint' && Object.keys(value as object).length === 1
