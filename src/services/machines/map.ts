import type { ChangeOrigin, ReplicaOptions } from '../replica/options.js'
import { MapDecoder, type MapEntries, snapshotMap } from './map-snapshot.js'

export type { MapEntries, MapEntry } from './map-snapshot.js'

/** The name of a map's state is this prefix and the name of the map. */
export const MAP_PREFIX = 'map '

/** `ifIndex`: only if the entry has that `index`; 0: only if there is no entry. `id` identifies the call at its member. */
export type MapChange<V = unknown> =
  | { readonly set: string; readonly value: V; readonly ifIndex?: number; readonly id?: number }
  | { readonly delete: string }
  | { readonly clear: true }

/** Members compare keys by value, which only primitives allow. */
export function isKey(key: unknown): boolean {
  const type = typeof key
  return type === 'string' || type === 'number' || type === 'bigint' || type === 'boolean' || key === null
}

export const MAP_MACHINE: ReplicaOptions<MapEntries, MapChange> = {
  initial: () => new Map(),
  apply,
  snapshot: snapshotMap,
  decoder: () => new MapDecoder(),
}

function apply(entries: MapEntries, change: MapChange, { version }: ChangeOrigin): undefined {
  if (!isChange(change)) throw new TypeError('this is not a change of a replicated map')
  if ('clear' in change) entries.clear()
  else if ('delete' in change) entries.delete(change.delete)
  else if (change.ifIndex === undefined || (entries.get(change.set)?.index ?? 0) === change.ifIndex)
    entries.set(change.set, { value: change.value, index: version })
}

const isSetField = (field: string): boolean =>
  field === 'set' || field === 'value' || field === 'ifIndex' || field === 'id'

/** An application may have given a state of its own the name of a map. */
function isChange(change: unknown): boolean {
  if (typeof change !== 'object' || change === null) return false
  const fields = Object.keys(change)
  if ('clear' in change || 'delete' in change) return fields.length === 1
  // Earlier releases accepted `undefined` as a key, and omitted the field.
  return change.constructor === Object && fields.every(isSetField)
}
