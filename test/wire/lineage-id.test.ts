import { expect, test } from 'vitest'
import { firstLineage, lineageAfter } from '../../src/wire/lineage-id.js'

const [LOW, HIGH] = [() => 0, () => 0xffffffff]
const NOW = Date.parse('2027-01-01')

test('ids sort by age, after most random ones, and clocks that were never set come last', () => {
  const old = firstLineage(NOW, HIGH)
  const later = [NOW + 500, Date.parse('2100-01-01'), 0, 250, Date.parse('2020-01-01')]
  const ids = ['fbffffffffffffff', old, lineageAfter(old, LOW), ...later.map(ms => firstLineage(ms, LOW))]
  expect([...new Set(ids)].sort()).toEqual(ids)
})

test.each(['0000000000000000', 'ffffffffffffffff'])('the successor of %s has 64 bits', parent => {
  expect(lineageAfter(parent, LOW)).toMatch(/^[0-9a-f]{16}$/)
})
