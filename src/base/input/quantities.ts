// Reads numbers, times, sizes, shares and rates from text, as flags and environment variables provide them.
// Each reader returns any other value unchanged, so that the caller's own check refuses it and names the option.

const DECIMAL = String.raw`(\d+(?:\.\d*)?|\.\d+)`
const NUMBER = new RegExp(`^(?:[+-]?${DECIMAL}|Infinity)$`)
const DURATION = new RegExp(String.raw`^${DECIMAL}\s?(ms|s|sec|m|min|h|d|w)$`, 'i')
const SIZE = new RegExp(String.raw`^${DECIMAL}\s?([kmgt]i?)?b?$`, 'i')
const PERCENTAGE = new RegExp(String.raw`^${DECIMAL}\s?%$`)
const RATE = new RegExp(String.raw`^${DECIMAL}\s?([kmgt]i?)?(bytes?|bits?|b)?(/s|ps)?$`, 'i')

const MS_OF_UNIT: Readonly<Record<string, number>> = {
  ms: 1,
  s: 1_000,
  sec: 1_000,
  m: 60_000,
  min: 60_000,
  h: 3_600_000,
  d: 86_400_000,
  w: 604_800_000,
}

/** Grafana and Elasticsearch write months like this. Read as minutes, it would cut a retention short in silence. */
const AMBIGUOUS_UNIT = 'M'

/** Reads `'7475'`, `'0.5'` or `'Infinity'`. */
export function asNumber<T>(value: T): number | T {
  const [number] = partsOf(NUMBER, value)
  return number === undefined ? value : Number(number)
}

/** Reads a time such as `'3s'` or `'1.5 min'`, in milliseconds. Text without a unit is in milliseconds already. */
export function asMs<T>(value: T): number | T {
  const [, number, unit] = partsOf(DURATION, value)
  if (unit === AMBIGUOUS_UNIT) return value
  return number === undefined ? asNumber(value) : product(number, MS_OF_UNIT[unit!.toLowerCase()])
}

/** Reads a size such as `'32MiB'` or `'1.5 kB'`, in bytes. */
export function asBytes<T>(value: T): number | T {
  const [, number, prefix] = partsOf(SIZE, value)
  if (number === undefined) return asNumber(value)
  return prefix === undefined ? Number(number) : Math.round(product(number, factorOf(prefix)))
}

/** Reads `'0.1'` or `'10%'` as 0.1. */
export function asShare<T>(value: T): number | T {
  const [, percent] = partsOf(PERCENTAGE, value)
  return percent === undefined ? asNumber(value) : product(percent, 0.01)
}

/** Reads a rate such as `'5 MB/s'`, `'40Mbit'` or `'512KiB'`, in bytes per second. */
export function asRate<T>(value: T): number | T {
  const [, number, prefix, unit = '', perSecond] = partsOf(RATE, value)
  if (number === undefined) return asNumber(value)
  // `Mbps` means bits to everybody, but `5M`, `5mb` and `5Mb/s` could be bits or bytes.
  const isBits = /^bit/i.test(unit) || (unit === 'b' && perSecond === 'ps')
  if (!isBits && (unit === 'b' || (unit === '' && prefix !== undefined))) return value
  return Math.round(product(number, prefix === undefined ? 1 : factorOf(prefix)) / (isBits ? 8 : 1))
}

/** For text that `asRate` cannot read: a sentence that says what to write. */
export function rateAdvice(text: string): string {
  const [, number, prefix = ''] = partsOf(RATE, text)
  if (number === undefined) return 'It must be a rate such as 5000000, 5MB, 40Mbit or 512KiB.'
  const amount = number + prefix.slice(0, 1).toUpperCase() + prefix.slice(1).toLowerCase()
  return `Write ${amount}B for bytes, or ${amount}bit for bits.`
}

/** If the value is text that `asMs` cannot read, adds a sentence to the problem that says what to write. */
export function withTimeAdvice(problem: string, value: unknown): string {
  if (typeof asMs(value) !== 'string') return problem
  return followedBy(problem, monthsAdvice(value) ?? 'You can add a unit, as in 500ms, 30s, 5min, 12h, 7d or 2w.')
}

/** Like `withTimeAdvice`, for `asBytes`. */
export function withSizeAdvice(problem: string, value: unknown): string {
  if (typeof asBytes(value) !== 'string') return problem
  return followedBy(problem, 'You can add a unit, as in 64kB, 32MiB, 10GB or 1TB.')
}

/** For a time such as `'6M'`: a sentence that says what to write. */
export function monthsAdvice(value: unknown): string | undefined {
  const [, number, unit] = partsOf(DURATION, value)
  if (unit !== AMBIGUOUS_UNIT) return undefined
  return `M could mean minutes or months, so write ${number}min or ${product(number!, 30)}d.`
}

const followedBy = (problem: string, advice: string): string => `${problem.replace(/\.$/, '')}. ${advice}`

const NO_PARTS: readonly undefined[] = []

const partsOf = (pattern: RegExp, value: unknown): readonly (string | undefined)[] =>
  (typeof value === 'string' && pattern.exec(value.trim())) || NO_PARTS

/** What a prefix such as `k` or `Mi` stands for. */
const factorOf = (prefix: string): number =>
  (prefix.length === 2 ? 1_024 : 1_000) ** (1 + 'kmgt'.indexOf(prefix[0].toLowerCase()))

/** Rounds away the error of binary fractions, which would make 1.1 s into 1100.0000000000002 ms. */
const product = (number: string, factor: number): number =>
  factor === 1 ? Number(number) : Number((Number(number) * factor).toPrecision(15))
