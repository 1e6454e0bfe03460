// Handles options that a call does not know. New calls reject them. Calls that ignored them in a release must keep
// working, so they warn instead. Neither check allocates anything if the options are right.
import { optionError } from './errors.js'
import { claimWarning, emitWarning } from './input/warnings.js'

/** What a message calls an unknown name. */
type NameKind = 'option' | 'field' | 'command' | 'fault'

/**
 * Emits TUTTI_UNKNOWN_OPTION once for each call and option, and once if `options` is not an object of options.
 *
 * @param call  as the user writes it, such as `map.set`
 * @param known  empty for a call that takes no options
 */
export function warnOfUnknownOptions(
  call: string,
  options: unknown,
  known: ReadonlySet<string>,
  kind: NameKind = 'option',
): void {
  if (options === undefined || options === null) return
  if (!isOptions(options)) {
    const advice = options instanceof AbortSignal && known.has('signal') ? 'pass { signal }' : listOf(kind, known)
    if (claimWarning(call, '')) warn(`${call} ignores ${kindOf(options)} in place of its options; ${advice}`)
    return
  }
  for (const key in options) {
    // An instance of a class has fields of its own besides the options that it implements.
    if (known.has(key) || Reflect.get(options, key) === undefined || !isPlain(options)) continue
    if (claimWarning(call, `.${key}`)) warn(`${call} ignores the ${unknownName(kind, key, known)}`)
  }
}

/**
 * For an object that may have fields of its own, such as a participant: warns only of a near miss of an absent option.
 */
export function warnOfMisspeltOptions(call: string, object: object, optional: readonly string[]): void {
  const absent = optional.filter(name => !(name in object))
  for (const key of Object.keys(object)) {
    const meant = absent.find(name => isSlip(key, name))
    if (meant !== undefined && claimWarning(call, `.${key}`))
      warn(`${call} ignores the unknown option ${key} (did you mean ${meant}?)`)
  }
}

/** For a known option that cannot have its effect here. */
export function warnOfIgnoredOption(call: string, option: string, advice: string): void {
  if (claimWarning(call, `.${option}`)) warn(`${call} ignores the option ${option}: ${advice}`)
}

/** @throws TuttiError ERR_TUTTI_OPTION unless `options` is undefined or an object with known keys */
export function rejectUnknownOptions(call: string, options: unknown, known: ReadonlySet<string>): void {
  if (options === undefined) return
  if (!isOptions(options)) throw optionError(`${call}: options must be an object, not ${kindOf(options)}`)
  for (const key in options) if (!known.has(key)) throw optionError(`${call}: ${unknownOption(key, known)}`)
}

/** Names the option, the known one that it resembles, and all known ones. @param prefix  of a nested option: `log.` */
export const unknownOption = (key: string, known: ReadonlySet<string>, prefix = ''): string =>
  unknownName('option', key, known, prefix)

/** The same for any kind of name. */
export const unknownName = (kind: NameKind, key: string, known: ReadonlySet<string>, prefix = ''): string =>
  `unknown ${kind} ${prefix}${key}${hintFor(key, known, prefix)}; ${listOf(kind, known)}`

function hintFor(key: string, known: ReadonlySet<string>, prefix: string): string {
  const similar = mostSimilar(key, known)
  if (similar !== undefined) return ` (did you mean ${prefix}${similar}?)`
  const wantsTimeLimit = /^(timeout|deadline)/i.test(key) && known.has('signal')
  return wantsTimeLimit ? ' (for a time limit, pass signal: AbortSignal.timeout(ms))' : ''
}

const warn = (text: string): void => emitWarning('TUTTI_UNKNOWN_OPTION', text)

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

const folded = (name: string): string => name.slice(0, 64).toLowerCase().replace(/[-_]/g, '')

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
