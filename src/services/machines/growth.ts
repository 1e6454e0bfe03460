// Whether a change would enlarge a built-in state, judged by the sender's copy if it has one.

import { encodeValue, STATE } from '../msgpack/index.js'
import { BARRIER, type MapChange, type MapEntries } from './map.js'
import { packedLength, type StoredValue } from './stored-value.js'
import type { RetainedValues, TopicChange } from './topics.js'

/** All numbers count the same, so that a counter can go on. */
const bytesOf = (value: unknown): number => (typeof value === 'number' ? 8 : encodeValue(value, STATE).length)
const storedLength = (value: StoredValue): number => (typeof value === 'number' ? 8 : packedLength(value))

export function growsMap(entries: MapEntries | undefined, change: MapChange): boolean {
  const storedBytes = (key: string): number =>
    entries?.has(key) ? bytesOf(key) + storedLength(entries.get(key)!.value) : 0
  const growth = (key: string, value: unknown): number => bytesOf(key) + bytesOf(value) - storedBytes(key)
  if ('set' in change) return change !== BARRIER && growth(change.set, change.value) > 0
  if ('increment' in change) return !entries?.has(change.increment)
  if (!('update' in change)) return false
  const growths = change.update.map(([key, , value]) => (value === undefined ? -storedBytes(key) : growth(key, value)))
  return growths.reduce((sum, bytes) => sum + bytes, 0) > 0
}

export const growsTopics = (values: RetainedValues | undefined, change: TopicChange): boolean =>
  change[0] === 'retain' && change[2].length > (values?.get(change[1])?.stored.length ?? -1)
