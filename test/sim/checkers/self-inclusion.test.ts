import { expect, it } from 'vitest'
import { selfInclusion } from '../../../src/sim/checkers/self-inclusion.js'
import { judgeOf } from './judge.js'

const whatIsWrong = judgeOf(selfInclusion)

it('catches a view without the member', () => {
  expect(
    whatIsWrong(`
      a starts
      a sees 2: b c`),
  ).toEqual(['a installed view 2 of b c, which does not include it'])
})

it('catches a view of an earlier life, at a member that crashed', () => {
  expect(
    whatIsWrong(`
      a' starts
      a' sees 2: a b
      a' crashes`),
  ).toEqual(["a' installed view 2 of another incarnation of a, which does not include it"])
})

it('catches a view with the old incarnation of a member that rejoined', () => {
  expect(
    whatIsWrong(`
      a starts
      a sees 1: a b
      a is excluded, now a*
      a sees 3: a b`),
  ).toEqual(['a installed view 3 of another incarnation of a, which does not include it'])
})

it('lets a member keep its incarnation in another lineage', () => {
  expect(
    whatIsWrong(`
      a starts
      a sees 5: a b
      a gives way to y
      a sees 2 of y: c a`),
  ).toEqual([])
})

it('ignores a process without the event `ready`', () => {
  expect(whatIsWrong('a sees 1: b')).toEqual([])
})
