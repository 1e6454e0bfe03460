import { optionError } from '../../base/errors.js'
import { checkKey, wrongOption } from '../arguments.js'

const LISTED_MAX = 3

/** One value for each of these keys; undefined stands for no entry. */
export type ValuesOf<Keys extends readonly string[], V> = { -readonly [Place in keyof Keys]: V | undefined }

/** Returns a copy of the keys of `updateMany`. */
export function checkKeys(keys: readonly string[]): string[] {
  if (!Array.isArray(keys)) throw wrongOption('the keys of map.updateMany', 'an array', keys)
  const distinct = new Set<string>()
  for (const key of keys) {
    checkKey(key, 'the key of a map')
    if (distinct.has(key)) throw optionError(`map.updateMany got the key ${key} twice`)
    distinct.add(key)
  }
  return [...distinct]
}

export function checkValues(values: unknown, keys: readonly string[]): void {
  if (Array.isArray(values) && values.length === keys.length) return
  const expected = `an array of length ${keys.length}, with a value for each key`
  const given = Array.isArray(values) ? `its length is ${values.length}` : `its type is ${typeof values}`
  throw optionError(`the result of map.updateMany's callback must be ${expected}, but ${given}`)
}

/** Names keys in a message. */
export const listOf = (keys: readonly string[]): string =>
  keys.slice(0, LISTED_MAX).join(', ') + (keys.length > LISTED_MAX ? ` and ${keys.length - LISTED_MAX} more` : '')
