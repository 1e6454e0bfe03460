import { expect, test } from 'vitest'
import { watchSplit } from '../../campaigns/workloads/topics/split.js'

test("only the abandoned view is excused, so a gap after it or after 'missed' still counts", () => {
  const [trace, receipts] = [[], []]
  const end = watchSplit({ sim: { trace }, options: {} }, { calls: [], processes: [{ id: 'c', life: 1, receipts }] })
  trace.push({ event: 'misled' }, { event: 'merged' })
  receipts.push({ life: 0, view: 5, segment: 0 }, { life: 1, view: 5, segment: 0 })
  receipts.push({ life: 1, view: 6, segment: 0 }, { life: 1, view: 5, segment: 1 })
  end()
  expect(receipts.map(({ isUndone }) => isUndone)).toEqual([true, true, false, false])
})
