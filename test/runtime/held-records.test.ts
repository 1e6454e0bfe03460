import { expect, test } from 'vitest'
import { HeldRecords } from '../../src/runtime/held-records.js'

const entryOf = (type: number) => ({ type, body: [Buffer.alloc(0)] })
const messages = (index: number, bytes: number) => ({ entry: entryOf(1), index, bytes })
const view = (index: number) => ({ entry: entryOf(2), index, bytes: 0 })
const typesOf = (entries: readonly { readonly type: number }[]) => entries.map(({ type }) => type)

test('beyond the limit all messages are dropped, and the views stay', () => {
  const held = new HeldRecords(100)
  expect(held.add([view(0), messages(5, 60)])).toBe(false)
  expect(held.add([view(5), messages(9, 60)])).toBe(true)
  expect(held.takeMissing()).toBe(9)
  expect(held.takeMissing()).toBe(0)
  expect(held.add([messages(12, 60)])).toBe(false)
  expect(typesOf(held.takeViews(6))).toEqual([2, 2])
  expect(typesOf(held.end(9))).toEqual([1])
})

test('the others may send half as much as arrives', () => {
  const held = new HeldRecords(100)
  const consumed: number[] = []
  for (const bytes of [100, 50, 20]) held.throttle.consume(bytes, () => consumed.push(bytes))
  expect(consumed).toEqual([100])
  held.throttle.advance(80)
  expect(consumed).toEqual([100])
  held.throttle.advance(20)
  expect(consumed).toEqual([100, 50])
  held.end(0)
  expect(consumed).toEqual([100, 50, 20])
})
