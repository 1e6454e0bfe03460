import { expect, it } from 'vitest'
import { viewAgreement } from '../../../src/sim/checkers/view-agreement.js'
import { judgeOf } from './judge.js'

const whatIsWrong = judgeOf(viewAgreement)

it('catches two lists of members, even at members that crashed or were excluded', () => {
  expect(
    whatIsWrong(`
      a starts
      b starts
      c starts
      a sees 2: a b
      b sees 2: a b c
      b crashes
      c sees 2: c
      c is excluded, now c*`),
  ).toEqual(['b installed view 2 as a b c, but a as a b', 'c installed view 2 as c, but a as a b'])
})

it('catches another order', () => {
  expect(
    whatIsWrong(`
      a starts
      b starts
      a sees 2: a b
      b sees 2: b a`),
  ).toEqual(['b installed view 2 as b a, but a as a b'])
})

it('catches another incarnation', () => {
  expect(
    whatIsWrong(`
      a starts
      b starts
      a sees 2: a b c
      b sees 2: a b c'`),
  ).toHaveLength(1)
})

it('catches other voters', () => {
  expect(
    whatIsWrong(`
      a starts
      b starts
      a sees 2: a b?
      b sees 2: a b`),
  ).toEqual([
    'b installed view 2 as a (life of a, votes) b (life of b, votes), but a as a (life of a, votes) b (life of b)',
  ])
})

it('lets two lineages have views of one id', () => {
  expect(
    whatIsWrong(`
      a starts
      b starts
      a sees 2: a
      b sees 2 of y: b`),
  ).toEqual([])
})
