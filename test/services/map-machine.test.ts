import { deepStrictEqual } from 'node:assert'
import type { ChangeOrigin } from 'tutti'
import { expect, test } from 'vitest'
import { MAP_MACHINE, type MapChange, type MapEntries } from '../../src/services/machines/map.js'
import { oldPack } from './values.js'

const mapOf = (length: number): MapEntries =>
  new Map(
    Array.from({ length }, (_, i) => [
      `key ${i}`,
      { value: i % 3 ? new Set(['é'.repeat(i % 99)]) : undefined, index: i + 1 },
    ]),
  )

function decode(bytes: Uint8Array, partBytes: number): MapEntries {
  const decoder = MAP_MACHINE.decoder!()
  for (let at = 0; at < bytes.length; at += partBytes) decoder.write(bytes.subarray(at, at + partBytes))
  return decoder.end()
}

test.each([0, 1, 16, 8_000])(
  'the snapshot of %i entries is the map at the call, in small parts, as release 0.1 encodes it',
  size => {
    const map = mapOf(size)
    const snapshot = MAP_MACHINE.snapshot!(map)
    map.clear()
    const parts = [...snapshot]
    deepStrictEqual(Buffer.concat(parts), Buffer.from(oldPack(mapOf(size))))
    expect(Math.max(...parts.map(({ length }) => length))).toBeLessThan(140_000)
  },
)

test.each([1, 2, 7, 100, 100_000])('a snapshot is decoded from parts of %i bytes', partBytes => {
  for (const size of [0, 1, 120]) deepStrictEqual(decode(oldPack(mapOf(size)), partBytes), mapOf(size))
})

test('incomplete snapshots, and snapshots and changes of another state, are refused', () => {
  const bytes = oldPack(mapOf(3))
  for (let size = 0; size < bytes.length; size++) expect(() => decode(bytes.subarray(0, size), 5)).toThrow('wrong size')
  expect(() => decode(Uint8Array.of(...bytes, 0), 5)).toThrow('wrong size')
  for (const other of [1, null, [], { add: 1 }, new Set(), new Map([[1, 2]]), new Map([[1, { index: 1, more: 2 }]])]) {
    expect(() => decode(oldPack(other), 5)).toThrow()
    expect(() => MAP_MACHINE.apply(new Map(), other as unknown as MapChange, { version: 1 } as ChangeOrigin)).toThrow(
      'not a change',
    )
  }
})
