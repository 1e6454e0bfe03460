import type { MapEntry } from '../services/machines/map.js'
import { copyValue } from '../services/msgpack/index.js'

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
