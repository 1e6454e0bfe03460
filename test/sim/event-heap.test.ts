import * as fc from 'fast-check'
import { expect, it } from 'vitest'
import { EventHeap } from '../../src/sim/event-heap.js'
import { CallbackEvent } from '../../src/sim/sim-world.js'

it('returns events by time, and events of the same time in the order of entry', async () => {
  await fc.assert(
    fc.property(fc.array(fc.integer({ min: 0, max: 5 })), times => {
      const heap = new EventHeap()
      const taken: [number, number][] = []
      times.forEach((atMs, entry) => {
        heap.enter(atMs, new CallbackEvent(() => taken.push([atMs, entry])))
      })
      while (heap.nextAtMs < Infinity) heap.take().fire()
      const sorted = times.map((atMs, entry): [number, number] => [atMs, entry])
      sorted.sort((a, b) => a[0] - b[0] || a[1] - b[1])
      expect(taken).toEqual(sorted)
    }),
  )
})

it('accepts new events while it returns old ones', () => {
  const heap = new EventHeap()
  const seen: number[] = []
  const first = new CallbackEvent(() => {
    seen.push(1)
    heap.enter(2, new CallbackEvent(() => seen.push(2)))
  })
  heap.enter(1, first)
  heap.enter(3, new CallbackEvent(() => seen.push(3)))
  while (heap.nextAtMs < Infinity) heap.take().fire()
  expect(seen).toEqual([1, 2, 3])
})
