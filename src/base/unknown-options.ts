// Rejects options that a call does not know. The checks allocate nothing if the options are right.
import { optionError } from './errors.js'

/** What a message calls an unknown name. */
type NameKind = 'option' | 'field' | 'command' | 'fault'

/** A message quotes no more of an unknown name. */
const NAME_CHARS_MAX = 64

/**
 * @param call  as the user writes it, such as `map.set`
 * @param known  empty for a call that takes no options
 * @throws TuttiError ERR_TUTTI_OPTION unless `options` is undefined or an object with known keys. An instance of a
 *   class may have other keys, because it has fields of its own besides the options that it implements.
 */
export function rejectUnknownOptions(call: string, options: unknown, known: ReadonlySet<string>): void {
  if (options === undefined) return
  if (!isOptions(options)) {
    const advice = options instanceof AbortSignal && known.has('signal') ? 'pass { signal }' : listOf('option', known)
    throw optionError(`${call}: options must be an object, not ${kindOf(options)}; ${advice}`)
  }
  const key = unknownKeyOf(options, known)
  if (key !== undefined && isPlain(options)) throw optionError(`${call}: ${unknownOption(key, known)}`)
}

/**
 * For an object that may have fields of its own, such as a participant.
 *
 * @param optional  the `typeof` of each option that may be absent
 * @throws TuttiError ERR_TUTTI_OPTION if a field has the type of an absent option, and nearly its name
 */
export function rejectMisspeltOptions(call: string, object: object, optional: Record<string, string>): void {
  const absent = Object.keys(optional).filter(name => !(name in object))
  for (const key of Object.keys(object)) {
    const meant = absent.find(name => isSlip(key, name) && typeof Reflect.get(object, key) === optional[name])
    if (meant !== undefined) throw optionError(`${call}: unknown option ${key} (did you mean ${meant}?)`)
  }
}

/** Returns the first key that the caller has given, and that is not known. */
export function unknownKeyOf(object: object, known: ReadonlySet<string>): string | undefined {
  // Without `Object.keys`, which would allocate an array for each message.
  for (const key in object) if (!known.has(key) && isGiven(object, key)) return key
  return undefined
}

/** False for a key whose value is `undefined`, and for a helper that a library has put on `Object.prototype`. */
export const isGiven = (object: object, key: string): boolean =>
  (Object.hasOwn(object, key) || !(key in Object.prototype)) && Reflect.get(object, key) !== undefined

/** Names the option, the known one that it resembles, and all known ones. @param prefix  of a nested option: `log.` */
export const unknownOption = (key: string, known: ReadonlySet<string>, prefix = ''): string =>
  unknownName('option', key, known, prefix)

/** The same for any kind of name. */
export const unknownName = (kind: NameKind, key: string, known: ReadonlySet<string>, prefix = ''): string =>
  `unknown ${kind} ${prefix}${key.slice(0, NAME_CHARS_MAX)}${hintFor(key, known, prefix)}; ${listOf(kind, known)}`

function hintFor(key: string, known: ReadonlySet<string>, prefix: string): string {
  const similar = mostSimilar(key, known)
  if (similar !== undefined) return ` (did you mean ${prefix}${similar}?)`
  const wantsTimeLimit = /^(timeout|deadline)/i.test(key) && known.has('signal')
  return wantsTimeLimit ? ' (for a time limit, pass signal: AbortSignal.timeout(ms))' : ''
}

const listOf = (kind: NameKind, known: ReadonlySet<string>): string =>
  known.size === 0 ? `it has no ${kind}s` : `the known ${kind}s are ${[...known].join(', ')}`

const isOptions = (value: unknown): value is object =>
  typeof value === 'object' && value !== null && !Array.isArray(value) && !(value instanceof AbortSignal)

/** Also true for an object literal of another realm, as under Jest. */
export function isPlain(value: unknown): value is Record<string, unknown> {
  if (typeof value !== 'object' || value === null) return false
  const prototype = Object.getPrototypeOf(value)
  return prototype === null || Object.getPrototypeOf(prototype) === null
}

/** Describes a value without quoting it, because it may be a secret. */
function kindOf(value: unknown): string {
  if (value === null) return 'null'
  if (value instanceof AbortSignal) return 'an AbortSignal'
  return Array.isArray(value) ? 'an array' : `a ${typeof value}`
}

/** Returns the known name that differs by a typo, or else by a word at its end, as `timeout` does from `timeoutMs`. */
function mostSimilar(key: string, known: ReadonlySet<string>): string | undefined {
  const similar = [...known].filter(name => isSlip(key, name) || isPart(key, name) || isPart(name, key))
  return similar.sort((a, b) => distance(key, a) - distance(key, b))[0]
}

const folded = (name: string): string => name.slice(0, NAME_CHARS_MAX).toLowerCase().replace(/[-_]/g, '')

const distance = (a: string, b: string): number => editDistance(folded(a), folded(b))

const isSlip = (key: string, name: string): boolean =>
  distance(key, name) <= (Math.min(key.length, name.length) < 8 ? 1 : 2)

const isPart = (part: string, whole: string): boolean =>
  folded(part).length >= 3 && folded(whole).startsWith(folded(part))

/** Counts insertions, deletions, substitutions and swaps of neighbours (optimal string alignment). */
function editDistance(a: string, b: string): number {
  const rows = [Array.from({ length: b.length + 1 }, (_, j) => j)]
  for (let i = 1; i <= a.length; i++) {
    const above = rows[i - 1]
    const row = [i]
    for (let j = 1; j <= b.length; j++) {
      row[j] = Math.min(above[j] + 1, row[j - 1] + 1, above[j - 1] + (a[i - 1] === b[j - 1] ? 0 : 1))
      if (i > 1 && j > 1 && a[i - 1] === b[j - 2] && a[i - 2] === b[j - 1])
        row[j] = Math.min(row[j], rows[i - 2][j - 2] + 1)
    }
    rows.push(row)
  }
  return rows[a.length][b.length]
}
