// JSON with exact integers. Other languages write 64-bit ids as JSON numbers, which `JSON.parse` rounds.
//
// Such an integer is kept as `{ $integer: bigint }`. Every member can store and decode that object, and no JSON text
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

/** Whether the digits of a large integer are known to stand for a number. */
export type IsNumber = (digits: string) => boolean

/** Like `JSON.parse`, but keeps each integer that a number would change. */
export function parseJson(json: string, isNumber: IsNumber = () => false): unknown {
  if (!mayHaveLargeInteger(json)) return JSON.parse(json)
  let isInString = false
  const marked = json.replace(TOKEN, token => {
    if (token === '"') isInString = !isInString
    return isInString || token === '"' || fitsNumber(token) || isNumber(token) ? token : `"${MARK}${token}"`
  })
  return parseMarked(marked)
}

function parseMarked(json: string): unknown {
  if (!json.includes(MARK)) return JSON.parse(json)
  return JSON.parse(json, (_key, value) =>
    typeof value === 'string' && value.startsWith(MARK) ? { $integer: BigInt(value.slice(MARK.length)) } : value,
  )
}

/** Whether a number has exactly this value, and is printed with the same digits. */
const fitsNumber = (digits: string): boolean =>
  String(Number(digits)) === digits && BigInt(Number(digits)) === BigInt(digits)

/** Gets each part of a value that is no exact integer, before and after its `toJSON`. Returns what to write. */
export type Replacer = (part: unknown, converted: unknown) => unknown

/** Like `JSON.stringify`, but writes the integers of `parseJson` as numbers. */
export const stringifyJson = (value: unknown, replace: Replacer = (_part, converted) => converted): string =>
  stringifyMarked(value, replace)?.replace(MARKED, '$1')

/** A copy of a value with only the types of JSON. Numbers stay numbers, and exact integers stay exact. */
export const copyAsJson = (value: unknown, replace: Replacer): unknown => parseMarked(stringifyMarked(value, replace))

const stringifyMarked = (value: unknown, replace: Replacer): string =>
  JSON.stringify(value, function (this: Record<string, unknown>, key: string, converted: unknown) {
    return isExactInteger(converted) ? MARK + converted.$integer : replace(this[key], converted)
  })

const isExactInteger = (value: unknown): value is ExactInteger =>
  typeof (value as ExactInteger | null)?.$integer === 'bigint' && Object.keys(value as object).length === 1
