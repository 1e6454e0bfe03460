import { type InspectOptions, isDeepStrictEqual } from 'node:util'
import { optionError } from '../../base/errors.js'
import type { Inspect } from '../../base/inspect.js'
import type { MapEntry } from '../../services/machines/map.js'
import { loadValue } from '../../services/machines/stored-value.js'

/** A function of `update` that has changed its copy of the value, and forgotten to return it, would erase the value. */
export function checkReturned(key: string, result: unknown, argument: unknown, entry: MapEntry | undefined): void {
  if (result !== undefined || isDeepStrictEqual(argument, loadValue(entry?.value))) return
  throw optionError(`the function of map.update has changed the value of ${key}, but returns nothing: return the value`)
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
