import { expect, it } from 'vitest'
import { membershipPrecision } from '../../../src/sim/checkers/membership-precision.js'
import { judgeOf, trio } from './judge.js'

const whatIsWrong = judgeOf(membershipPrecision)

it('catches a member that stays behind', () => {
  expect(
    whatIsWrong(`${trio}
      a sees 3: a b
      b sees 3: a b`),
  ).toEqual([
    'a ended in view 3 of a b (lineage x), without c',
    'b ended in view 3 of a b (lineage x), without c',
    'c ended in view 2 of a b c (lineage x), while others are in view 3 of a b (lineage x)',
  ])
})

it('catches members in a view that crashed, left or were excluded', () => {
  expect(
    whatIsWrong(`${trio}
      c crashes`),
  ).toEqual([
    'a ended in view 2 of a b c (lineage x), although c is not alive',
    'b ended in view 2 of a b c (lineage x), although c is not alive',
  ])
  expect(
    whatIsWrong(`${trio}
      c leaves`),
  ).toHaveLength(2)
  expect(
    whatIsWrong(`${trio}
      c is excluded, now c*`),
  ).toContain('c ended in no view')
})

it('catches two lineages that never met', () => {
  expect(
    whatIsWrong(`${trio}
      d starts
      d sees 1 of y: d`),
  ).toContain('d ended in view 1 of d (lineage y), while others are in view 2 of a b c (lineage x)')
})

it('catches a live member without a view', () => {
  expect(
    whatIsWrong(`${trio}
      d starts`),
  ).toContain('d ended in no view')
})

it('does not require members that crashed, left, failed or want to leave', () => {
  expect(
    whatIsWrong(`${trio}
      d starts
      d sees 1 of y: d
      d crashes
      e starts
      e sees 2 of y: e
      e fails
      c wants to leave
      a sees 3: a b
      b sees 3: a b`),
  ).toEqual([])
})

it('requires nothing if the quorum is lost for good', () => {
  expect(
    whatIsWrong(`${trio}
      a crashes
      b crashes`),
  ).toEqual([])
  // c needs b for a quorum of view 2, but b has continued to view 3, where it has no quorum.
  expect(
    whatIsWrong(`${trio}
      a sees 3: a b
      b sees 3: a b
      a crashes`),
  ).toEqual([])
})

it('requires the survivors of a view that has a quorum', () => {
  expect(
    whatIsWrong(`${trio}
      a sees 3: a b
      b sees 3: a b
      b crashes`),
  ).toHaveLength(3)
})

it('counts a member whose application does not read views', () => {
  expect(
    whatIsWrong(`
      a starts
      b starts
      a sees 2: b a`),
  ).toEqual([])
})

it.each([
  ['has rejoined', 'a b c*', '4 of a b c* as c*', []],
  [
    'stays behind',
    'a b c',
    '2 of a b c as c',
    ['c ended in view 2 of a b c (lineage x), while others are in view 4 of a b c (lineage x)'],
  ],
  [
    'is listed with its former incarnation',
    'a b c',
    '4 of a b c as c*',
    expect.arrayContaining([expect.stringMatching(/without c/)]),
  ],
])('judges a member without a reader that %s', (_, members, end, findings) => {
  expect(
    whatIsWrong(`${trio}
      a sees 4: ${members}
      b sees 4: ${members}
      c ends in ${end}, without a reader`),
  ).toEqual(findings)
})

it.each([
  ['is whole', 'a b c', 'ends in 4 of a b c as c, without a reader', []],
  [
    'lacks a live member',
    'a b',
    'ends in 3 of a b c as c*, without a reader',
    [/a .* without c/, /b .* without c/, /c ended in view 3/],
  ],
  ['keeps a dead member', 'a b c', 'crashes', [/a .* c is not alive/, /b .* c is not alive/]],
])('judges a group without any reader that %s', (_, members, fate, findings) => {
  expect(
    whatIsWrong(`
      a starts
      b starts
      c starts
      a ends in 4 of ${members} as a, without a reader
      b ends in 4 of ${members} as b, without a reader
      c ${fate}`),
  ).toEqual(findings.map(finding => expect.stringMatching(finding)))
})

it('distinguishes the groups in a trace', () => {
  expect(
    whatIsWrong(`
      a starts in orders
      a sees 1: a
      b starts in bills
      b sees 1 of y: b`),
  ).toEqual([])
})
