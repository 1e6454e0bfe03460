import { describe, expect, test } from 'vitest'
import {
  apply,
  type Drawing,
  type DrawingChange,
  emptyDrawing,
  isUpdate,
  LIMITS,
  lacks,
  merge,
} from '../../../src/cli/draw/drawing.js'

const [ANN, BEN] = ['a'.repeat(16), 'b'.repeat(16)]
const line = (x: number): DrawingChange => ({ colour: 1, width: 20, points: [x, 5] })
const change = (drawing: Drawing, by: string, first: number, ...changes: DrawingChange[]) =>
  apply(drawing, { by, first, changes })
/** The first coordinate of each stroke. */
const drawn = ({ strokes }: Drawing) => strokes.map(({ points }) => points[0])

describe('a drawing', () => {
  test('has each change once, although the page sends it again', () => {
    const drawing = emptyDrawing()
    change(drawing, ANN, 1, line(1), line(2))
    change(drawing, BEN, 1, line(3), { undo: 1 }, line(4))
    change(drawing, ANN, 1, line(1), line(2), { undo: 1 })
    change(drawing, BEN, 1, line(3))
    expect(drawn(drawing)).toEqual([2, 4])
  })

  test('has no change of a page without the earlier ones, so that a merge can tell which strokes are new', () => {
    const drawing = emptyDrawing()
    change(drawing, ANN, 2, line(2))
    expect(drawn(drawing)).toEqual([])
    change(drawing, ANN, 1, line(1), line(2))
    change(drawing, ANN, 3, line(3))
    expect(drawn(drawing)).toEqual([1, 2, 3])
  })

  test('lets a page remove its own strokes alone', () => {
    const drawing = emptyDrawing()
    change(drawing, ANN, 1, line(1))
    change(drawing, BEN, 1, { undo: 1 })
    expect(drawn(drawing)).toEqual([1])
    change(drawing, ANN, 2, { undo: 1 }, line(2))
    expect(drawn(drawing)).toEqual([2])
  })

  test('drops the oldest strokes when it is full', { tags: 'slow' }, () => {
    const drawing = emptyDrawing()
    const long = { colour: 1, width: 20, points: Array(2 * LIMITS.pointsOfStroke).fill(7) }
    change(drawing, ANN, 1, line(1), line(2))
    for (let n = 0; n < LIMITS.points / LIMITS.pointsOfStroke; n++) change(drawing, BEN, n + 1, long)
    expect(drawing.strokes.map(({ by }) => by)).toEqual(Array(LIMITS.points / LIMITS.pointsOfStroke).fill(BEN))
    for (let n = 0; n < LIMITS.strokes; n++) change(drawing, ANN, n + 3, line(n))
    expect(drawn(drawing)).toEqual(Array.from({ length: LIMITS.strokes }, (_, n) => n))
  })
})

describe('two drawings that were changed apart', () => {
  test('have the strokes of both sides, and none that either side has removed', () => {
    const here = emptyDrawing()
    change(here, ANN, 1, line(1), line(2))
    change(here, BEN, 1, line(3))
    const there = structuredClone(here)
    change(here, ANN, 3, { undo: 2 }, line(4))
    change(there, BEN, 2, { undo: 1 }, line(5))
    const merged = structuredClone(there)
    merge(merged, here)
    expect(drawn(merged)).toEqual([1, 5, 4])
    merge(here, there)
    expect(drawn(here)).toEqual([1, 4, 5])
    expect([lacks(merged, here), lacks(there, here)]).toEqual([false, true])
    // A second merge of the same drawing changes nothing.
    const again = structuredClone(merged)
    merge(again, there)
    expect(again).toEqual(merged)
  })
})

test.each([
  null,
  7,
  [],
  { by: ANN, first: 1 },
  { by: 'ann', first: 1, changes: [{ undo: 1 }] },
  { by: ANN, first: 0, changes: [{ undo: 1 }] },
  { by: ANN, first: 1, changes: [] },
  { by: ANN, first: 1, changes: Array(LIMITS.changes + 1).fill({ undo: 1 }) },
  { by: ANN, first: 1, changes: { length: 1 } },
  { by: ANN, first: 1, changes: [null] },
  { by: ANN, first: 1, changes: [{ clear: true }] },
  { by: ANN, first: 1, changes: [{ undo: '1' }] },
  { by: ANN, first: 1, changes: [{ colour: 1, width: 20, points: [1] }] },
  { by: ANN, first: 1, changes: [{ colour: 1, width: 20, points: [] }] },
  { by: ANN, first: 1, changes: [{ colour: 1, width: 20, points: [1, 1e9] }] },
  { by: ANN, first: 1, changes: [{ colour: 1, width: 20, points: [1, null] }] },
  { by: ANN, first: 1, changes: [{ colour: 99, width: 20, points: [1, 2] }] },
  { by: ANN, first: 1, changes: [{ colour: 1, width: 1e9, points: [1, 2] }] },
  { by: ANN, first: 1, changes: [{ colour: 1, width: 20, points: [1, 2], by: BEN }] },
  { by: ANN, first: 1, changes: [{ colour: 1, width: 20, points: Array(2 * LIMITS.pointsOfStroke + 2).fill(1) }] },
])('%j is no update', value => {
  expect(isUpdate(value)).toBe(false)
})
