import { type InspectOptions, isDeepStrictEqual } from 'node:util'
import { optionError } from '../../base/errors.js'
import type { Inspect } from '../../base/inspect.js'
import { type MapEntry, sumOf } from '../../services/machines/map.js'
import { loadValue } from '../../services/machines/stored-value.js'

/**
 * A function of `update` that has changed its copy of the value, and forgotten to return it, would erase the value. An
 * arrow function then returns something by accident, such as the length from `push`.
 */
export function checkReturned(key: string, result: unknown, argument: unknown, entry: MapEntry | undefined): void {
  const isAccident = result === undefined || typeof result === 'number' || typeof result === 'boolean'
  if (!isAccident || typeof argument !== 'object' || isDeepStrictEqual(argument, loadValue(entry?.value))) return
  const problem = `the function of map.update has changed the value of ${key}, but returns ${result ?? 'nothing'}`
  throw optionError(`${problem}: return the value`)
}

/**
 * Throws the error of an `increment` that had no effect.
 * @param value  what the key has now
 */
export function notCountable(key: string, value: unknown, by: number): never {
  throw optionError(`cannot increment ${key} by ${by}: ${whyNotCountable(value, by)}`)
}

function whyNotCountable(value: unknown, by: number): string {
  if (sumOf(value, by) !== undefined)
    return 'its value was not a number, or the sum was out of range. Another write has changed the entry since'
  if (typeof value === 'number') return `its value is ${value}, so the sum would be out of range`
  return `its value is ${kindOf(value)}, not a number. Use map.update to change other values`
}

/** Names only the type, because the value may be large or confidential. */
function kindOf(value: unknown): string {
  if (value === null) return 'null'
  if (Array.isArray(value)) return 'an array'
  return typeof value === 'object' ? 'an object' : `a ${typeof value}`
}

/** Prints a map as Node prints a `Map`, and reads only the entries that it shows. */
export function printEntries(
  map: ReadonlyMap<string, unknown>,
  depth: number | null,
  options: InspectOptions,
  inspect: Inspect,
): string {
  if (depth !== null && depth < 0) return '[ReplicatedMap]'
  const shown = new Map<string, unknown>()
  for (const key of map.keys()) {
    if (shown.size === options.maxArrayLength) break
    shown.set(key, map.get(key))
  }
  const text = inspect(shown, { ...options, depth }).replace(/^[^{]*/, `ReplicatedMap(${map.size}) `)
  return shown.size === map.size ? text : `${text} and ${map.size - shown.size} more`
}
