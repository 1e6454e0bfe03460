import { type InspectOptions, isDeepStrictEqual } from 'node:util'
import { optionError } from '../../base/errors.js'
import type { Inspect } from '../../base/inspect.js'
import type { MapEntry } from '../../services/machines/map.js'
import { copyValue } from '../../services/msgpack/index.js'

const EXPOSED = Symbol('exposed')

/**
 * The application gets a copy of a value, made at the first read. If it changes that, snapshots and updates still see
 * what was written.
 * @param keeps  whether later reads get the same copy. Keeping all of them doubles the size of a map
 */
export function expose<V>(entry: MapEntry & { [EXPOSED]?: unknown }, keeps = true): V {
  if (typeof entry.value !== 'object') return entry.value as V
  if (!keeps) return (entry[EXPOSED] ?? copyValue(entry.value)) as V
  entry[EXPOSED] ??= copyValue(entry.value)
  return entry[EXPOSED] as V
}

/** A function of `update` that has changed its copy of the value, and forgotten to return it, would erase the value. */
export function checkReturned(key: string, result: unknown, argument: unknown, entry: MapEntry | undefined): void {
  if (result !== undefined || isDeepStrictEqual(argument, copyValue(entry?.value))) return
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
