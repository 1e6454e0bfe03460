import { expect, it } from 'vitest'
import { state } from '../../../src/sim/checkers/state.js'
import { judgeOf, trio } from './judge.js'

const whatIsWrong = judgeOf(state)

it('accepts equal states at one position, and different ones at others', () => {
  expect(
    whatIsWrong(`${trio}
      a has one at view2
      b has one at view2
      a has two at view3
      c has two at view3`),
  ).toEqual([])
})

it('catches another state at the same position, also if the first member has crashed', () => {
  expect(
    whatIsWrong(`${trio}
      a has one at view2
      a crashes
      b has one at view2
      c has two at view2`),
  ).toEqual(['c has the state two at view2, but a has one there'])
})
