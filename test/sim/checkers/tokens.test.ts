import { expect, it } from 'vitest'
import { tokens } from '../../../src/sim/checkers/tokens.js'
import { judgeOf, trio } from './judge.js'

const whatIsWrong = judgeOf(tokens)

it('accepts tokens that grow, though the indices begin anew', () => {
  expect(
    whatIsWrong(`${trio}
      a delivers one from b in 2 as 5 for 105
      a sees 1 of y: a
      a delivers two from a in 1 as 1 for 131
      b delivers one from b in 2 as 5 for 105`),
  ).toEqual([])
})

it('catches a token that falls or repeats after an exclusion', () => {
  expect(
    whatIsWrong(`${trio}
      a delivers one from b in 2 as 5 for 105
      a is excluded, now a*
      a sees 4: a* b c
      a delivers two from b in 4 as 6 for 105
      a delivers three from b in 4 as 7 for 104`),
  ).toEqual([
    'a delivered "two" from b with token 105 after token 105',
    'a delivered "three" from b with token 104 after token 105',
  ])
})
