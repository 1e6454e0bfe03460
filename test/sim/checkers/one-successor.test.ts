import { expect, it } from 'vitest'
import { oneSuccessor } from '../../../src/sim/checkers/one-successor.js'
import { judgeOf, trio } from './judge.js'

const whatIsWrong = judgeOf(oneSuccessor)

it('catches two successors, even if one of the members crashed later', () => {
  expect(
    whatIsWrong(`${trio}
      a sees 3: a b
      b sees 3: b c
      b crashes`),
  ).toEqual(['b continued from view 2 to view 3 of b c, but a to view 3 of a b'])
})

it('catches a member that skips a view', () => {
  expect(
    whatIsWrong(`${trio}
      a sees 3: a b c
      a sees 4: a b c
      b sees 4 with a b c: a b c`),
  ).toEqual([
    'b continued from view 2 to view 4, which is not the next one',
    'b continued from view 2 to view 4 of a b c, but a to view 3 of a b c',
  ])
})

it('lets an excluded member rejoin in a later view', () => {
  expect(
    whatIsWrong(`${trio}
      a sees 3: a b
      a sees 4: a b c*
      c is excluded, now c*
      c sees 4: a b c*`),
  ).toEqual([])
})

it('lets members of one view go to another lineage, each in its own time', () => {
  expect(
    whatIsWrong(`${trio}
      a gives way to y
      a sees 8 of y with a: d a
      b gives way to y
      b sees 9 of y with b: d a b`),
  ).toEqual([])
})

it('lets a member return to a lineage in a later view', () => {
  expect(
    whatIsWrong(`${trio}
      a sees 3: a b
      c gives way to y
      c sees 5 with a: a b c`),
  ).toEqual([])
})
