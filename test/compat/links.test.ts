import { expect, test } from 'vitest'
import { loadRelease } from '../../src/sim/release.js'
import { bestOf, COMPARED, digestOf, measure, readRecords, writeRecords } from './link-records.js'
import { buildRelease } from './release.js'

const { RECORD_LINKS } = process.env
const RECORD = 'RECORD_LINKS=1 npm test -- compat/links && npm run format'

const isCurrent = (scenario: (typeof COMPARED)[number]) => readRecords()[scenario.name]?.digest === digestOf(scenario)

if (RECORD_LINKS !== undefined)
  test.each(COMPARED.filter(scenario => RECORD_LINKS === 'all' || !isCurrent(scenario)))(
    '$name is recorded',
    async scenario => {
      const score = await measure(scenario, await loadRelease(buildRelease()))
      const best = bestOf(score, isCurrent(scenario) ? readRecords()[scenario.name].best : {})
      writeRecords({ ...readRecords(), [scenario.name]: { digest: digestOf(scenario), best } })
      expect(isCurrent(scenario)).toBe(true)
    },
  )

test('the link records cover every scenario as it is defined now', () => {
  expect(
    COMPARED.filter(scenario => !isCurrent(scenario)).map(({ name }) => name),
    RECORD,
  ).toEqual([])
  expect(Object.keys(readRecords()), RECORD).toEqual(COMPARED.map(({ name }) => name))
})

test('a record keeps the better value of each figure', () => {
  const [score, other] = [
    { goodput: 80, p99: 3, wire: 1 },
    { goodput: 90, p99: 2, wire: 2, max: 7 },
  ]
  expect(bestOf(score, other)).toEqual({ goodput: 90, p99: 2, wire: 1, max: 7 })
})
