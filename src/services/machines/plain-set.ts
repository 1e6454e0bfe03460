// Most changes of a map are a `set` without options. Recognising its bytes saves building and checking an object of
// arbitrary fields. A member must end up with the same entry either way.

import type { ValueReader } from '../msgpack/reader.js'
import { readStored, type StoredValue } from './stored-value.js'

/** The change `{ set, value }`, with its value in the stored form. */
export class PlainSet {
  // With `declare`, the constructor writes each field once.
  declare readonly set: string
  declare readonly value: StoredValue

  constructor(key: string, value: StoredValue) {
    this.set = key
    this.value = value
  }
}

/** The header of an object with two fields, and the name `set`. */
const BEFORE_KEY = [0x82, 0xa3, 0x73, 0x65, 0x74]
/** The name `value`. */
const BEFORE_VALUE = [0xa5, 0x76, 0x61, 0x6c, 0x75, 0x65]

/** Reads nothing, and returns undefined, if the next value is anything else. */
export function readPlainSet(reader: ValueReader): PlainSet | undefined {
  const start = reader.offset
  if (!skip(reader, BEFORE_KEY)) return undefined
  const key = reader.read(1) as string
  if (skip(reader, BEFORE_VALUE)) return new PlainSet(key, readStored(reader, 1))
  reader.skipTo(start)
  return undefined
}

/** Passes these bytes if they come next, and returns whether they do. */
function skip(reader: ValueReader, expected: readonly number[]): boolean {
  const { buffer, offset } = reader
  for (let i = 0; i < expected.length; i++) if (buffer[offset + i] !== expected[i]) return false
  reader.skipTo(offset + expected.length)
  return true
}
