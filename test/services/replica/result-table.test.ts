// @module-tag slow

import { expect, test } from 'vitest'
import { ResultTable } from '../../../src/services/replica/writes/result-table.js'
import { DROPPED } from '../../../src/services/replica/writes/results.js'
import { SeededRandom } from '../../../src/sim/random.js'
import { SOAK } from '../../tier.js'

test.each([1, 7, 1_000])('it answers like a Map of the last %i results', sizeMax => {
  const random = new SeededRandom(sizeMax)
  const [table, model] = [new ResultTable(), new Map()]
  const wrong = []
  for (let step = 0; step < (SOAK ? 1e6 : 50_000); step++) {
    const id = `${random.below(3 * sizeMax)}`
    const found = table.get(Buffer.from(id))
    if ((found && Buffer.from(found).toString()) !== model.get(id)) wrong.push(step)
    if (found !== undefined) continue
    const result = `${step}`.repeat(random.chance(0.002) ? 20_000 : random.below(30))
    const limit = random.chance(0.0005) ? 1 : sizeMax
    table.add(Buffer.from(id), Buffer.from(result), limit)
    model.set(id, result)
    while (model.size > limit) model.delete(model.keys().next().value)
  }
  expect([wrong, table.recorded - table.forgotten]).toEqual([[], model.size])
})

test('ids with the same hash stay apart, and records outlast later changes', () => {
  const table = new ResultTable()
  const id = i => Buffer.from(`order ${i * 7_919}`)
  table.add(id(0), id(0), 1)
  const [first] = table.records
  const copy = first.slice()
  let found = 0
  // In the full tier, about ten pairs have the same 32 bits.
  for (let i = 1; i < 300_000; i++) {
    if (table.get(id(i)) !== undefined) found++
    table.add(id(i), id(i), 250_000)
  }
  expect([found, first]).toEqual([0, copy])
})

test('a bound in bytes drops the same results, however often the table was restored', () => {
  const random = new SeededRandom(1)
  const model: [string, Buffer][] = []
  let table = new ResultTable()
  for (let step = 0; step < 1_000; step++) {
    const result = Buffer.alloc(random.pick([0, DROPPED.length, DROPPED.length + 1, 100, 600]), step)
    table.add(Buffer.from(`${step}`), result, 20)
    table.fit(500)
    if (model.push([`${step}`, result]) > 20) model.shift()
    const long = model.filter(([, { length }]) => length > DROPPED.length)
    while (long.reduce((sum, [, { length }]) => sum + length, 0) > 500) long.shift()[1] = DROPPED
    expect(model.filter(([id, kept]) => !kept.equals(table.get(Buffer.from(id))))).toEqual([])
    if (random.chance(0.9)) continue
    const { records, forgotten } = table
    table = new ResultTable(forgotten)
    table.addRecords(Buffer.concat(records))
  }
  expect([table.recorded, table.forgotten]).toEqual([1_000, 980])
})
