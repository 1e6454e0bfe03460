import { expect, it } from 'vitest'
import { unblocking } from '../../../src/sim/checkers/unblocking.js'
import { judgeOf, trio } from './judge.js'

const whatIsWrong = judgeOf(unblocking)

it('catches a group that stays blocked with a quorum alive', () => {
  expect(
    whatIsWrong(`${trio}
      a crashes
      b blocks for no-quorum
      c blocks for view-change`),
  ).toEqual([
    'b stays blocked (no-quorum), though a quorum of view 2 of a b c is alive',
    'c stays blocked (view-change), though a quorum of view 2 of a b c is alive',
  ])
})

it('catches it where one of the quorum has not received the last decision', () => {
  expect(
    whatIsWrong(`
      a starts
      b starts
      c starts
      a sees 2: a b
      b sees 2: a b
      a sees 3: a b c
      c sees 3: a b c
      a crashes
      b blocks for no-quorum
      c blocks for no-quorum`),
  ).toHaveLength(2)
})

it('accepts what ended, a closed window, and a quorum that is dead or in another lineage', () => {
  expect(
    whatIsWrong(`${trio}
      a blocks for no-quorum
      a unblocks for no-quorum
      b blocks for window`),
  ).toEqual([])
  expect(
    whatIsWrong(`${trio}
      a crashes
      b crashes
      c blocks for no-quorum`),
  ).toEqual([])
  expect(
    whatIsWrong(`${trio}
      a crashes
      b gives way to y
      c blocks for no-quorum`),
  ).toEqual([])
})

it('accepts a wait while a majority of the seats is missing', () => {
  const lastOfThree = `${trio}
    a proposes X in 1.0 to 0 1 2, 3 seats of 0 1 2
    c crashes
    a sees 3: a b
    b sees 3: a b
    a blocks for no-quorum`
  expect(whatIsWrong(lastOfThree)).toHaveLength(1)
  expect(whatIsWrong(`${lastOfThree}\nb crashes`)).toEqual([])
})
