import { expect, it } from 'vitest'
import { viewChanges } from '../../../src/sim/checkers/view-changes.js'
import { judgeOf } from './judge.js'

const whatIsWrong = judgeOf(viewChanges)

const start = `
  b starts
  b sees 2: a b c; joined a b c, left`

it('accepts the difference from the last view, also after a lost merge', () => {
  expect(
    whatIsWrong(`${start}
      b sees 3: a b c'; joined c', left c
      b gives way to y
      b sees 7 of y: d a b; joined d, left c'`),
  ).toEqual([])
})

it('catches a view after a lost merge that passes for a first one', () => {
  expect(
    whatIsWrong(`${start}
      b gives way to y
      b sees 7 of y: a b; joined a b, left`),
  ).toEqual(['b has a b in `joined` of view 7, instead of nobody', 'b has nobody in `left` of view 7, instead of c'])
})

it('catches a restart that is in neither list', () => {
  expect(
    whatIsWrong(`${start}
      b sees 3: a b c'; joined, left`),
  ).toEqual(['b has nobody in `joined` of view 3, instead of c', 'b has nobody in `left` of view 3, instead of c'])
})

it('demands all members in the first view of a new incarnation', () => {
  const rejoining = `${start}
    b is excluded, now b*
    b sees 4: a b*`
  expect(whatIsWrong(`${rejoining}; joined a b*, left`)).toEqual([])
  expect(whatIsWrong(`${rejoining}; joined b*, left`)).toEqual(['b has b in `joined` of view 4, instead of a b'])
})

it('demands the difference from a member that keeps its incarnation after an exclusion', () => {
  const skipping = `${start}
    b is excluded, now b
    b sees 3: a b d`
  expect(whatIsWrong(`${skipping}; joined d, left c`)).toEqual([])
  expect(whatIsWrong(`${skipping}; joined d, left`)).toEqual(['b has nobody in `left` of view 3, instead of c'])
})
