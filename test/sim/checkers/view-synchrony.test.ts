import { describe, expect, it } from 'vitest'
import { viewSynchrony } from '../../../src/sim/checkers/view-synchrony.js'
import { judgeOf } from './judge.js'

const whatIsWrong = judgeOf(viewSynchrony)

const trio = `
  a starts
  b starts
  c starts
  a sees 1: a b c
  b sees 1: a b c
  c sees 1: a b c
  a sends one
  a sends two
  a delivers one from a in 1
  b delivers one from a in 1
  a delivers two from a in 1`

it('catches a message that one of two members lacks that continue together', () => {
  expect(
    whatIsWrong(`${trio}
      a sees 2: a b
      b sees 2: a b`),
  ).toEqual(['b continued from view 1 without "two" from a, which a delivered in it'])
})

it('catches a missing message if the member that has it crashed later', () => {
  expect(
    whatIsWrong(`
      b starts
      c starts
      b sees 1: a b c
      b sees 2: b c
      c sees 1: a b c
      c delivers last from a in 1
      c sees 2: b c
      c crashes`),
  ).toEqual(['b continued from view 1 without "last" from a, which c delivered in it'])
})

it('catches a second delivery as a difference', () => {
  expect(
    whatIsWrong(`${trio}
      b delivers two from a in 1
      b delivers two from a in 1
      a sees 2: a b
      b sees 2: a b`),
  ).toHaveLength(1)
})

it('catches a delivery after the view has ended', () => {
  expect(
    whatIsWrong(`${trio}
      a sees 2: a b
      b sees 2: a b
      b delivers two from a in 1`),
  ).toHaveLength(1)
})

it('catches a difference between members that change their lineage together', () => {
  const merge = (transfer: string) => `${trio}
    a gives way to y
    a sees 8 of y${transfer}: d a b
    b gives way to y
    b sees 8 of y${transfer}: d a b`
  expect(whatIsWrong(merge(' with a b'))).toHaveLength(1)
  expect(whatIsWrong(merge(' with'))).toEqual([])
  expect(whatIsWrong(merge(''))).toEqual([])
})

it('catches a `transfer` with a member that came from another view', () => {
  expect(
    whatIsWrong(`
      a starts
      b starts
      a sees 4: a b
      b sees 4: a b
      a sees 5 with a b: a b
      b gives way to y
      b sees 5 with: a b`),
  ).toEqual(['a has b in the transfer of view 5, but b did not come from view 4'])
})

it('requires nothing from a member that crashed, left or was excluded in the view', () => {
  for (const end of ['crashes', 'leaves', 'is excluded, now b*']) {
    expect(
      whatIsWrong(`${trio}
        b ${end}
        c delivers one from a in 1
        c delivers two from a in 1
        c sees 2: a c
        a sees 2: a c`),
    ).toEqual([])
  }
})

it('requires nothing from a member that continues to another view, or has not continued yet', () => {
  expect(
    whatIsWrong(`${trio}
      a sees 2: a b c
      b gives way to y
      b sees 2 of y: b`),
  ).toEqual([])
})

it('ignores told messages, and the order between several senders', () => {
  expect(
    whatIsWrong(`${trio}
      b delivers mine from b in 1
      b delivers two from a in 1
      a delivers mine from b in 1
      c tells b secret
      b is told secret from c
      a sees 2: a b
      b sees 2: a b`),
  ).toEqual([])
})

it('accepts a first view that the application sees late', () => {
  expect(
    whatIsWrong(`
      a starts
      b starts
      a sees 1: a b
      a sees 2 with a b: a b
      b sees 2: a b`),
  ).toEqual([])
})

describe('a member that has lost a merge, and whose application skips the first view', () => {
  const afterSkipping = (skipped: string, transfer: string) =>
    whatIsWrong(`
      a starts
      b starts
      b sees 1 of y: b
      b gives way to x
      a sees 3: ${skipped}
      a sees 4 with a b: a b?
      b sees 4 with${transfer}: a b?`)
  const cameFromElsewhere = ['a has b in the transfer of view 4, but b did not come from view 3']

  it('may have been waiting for the state in it', () => {
    expect(afterSkipping('a b?', '')).toEqual([])
  })

  it('is caught if it voted in that view', () => {
    expect(afterSkipping('a b', '')).toEqual(cameFromElsewhere)
  })

  it('is caught if its application is told that it came from there', () => {
    expect(afterSkipping('a b?', ' a b')).toEqual(cameFromElsewhere)
  })
})

it('catches a `transfer` with a member that the previous view did not have', () => {
  expect(
    whatIsWrong(`
      a starts
      b starts
      a sees 1: a
      a sees 2 with a b: a b
      b sees 2: a b`),
  ).toEqual(['a has b in the transfer of view 2, but b did not come from view 1'])
})

describe.each([
  ['a joiner', ''],
  ['a member that has lost a merge', 'b sees 1 of y: b \n b gives way to x'],
])('%s that reads the log instead of seeing a view', (_, arrival) => {
  const afterReading = (reading: string) =>
    whatIsWrong(`
      a starts
      b starts
      ${arrival}
      a sees 3: a b?
      a delivers one from a in 3 as 1
      a delivers two from a in 3 as 2
      a sees 4 with a b: a b
      ${reading}
      b has recovered
      b sees 4 with: a b`)

  it('may have the messages of that view from a replay or a checkpoint', () => {
    expect(afterReading('b replays one from a in 3 as 1 \n b replays two from a in 3 as 2')).toEqual([])
    expect(afterReading('b restores up to 1 \n b replays two from a in 3 as 2')).toEqual([])
    expect(afterReading('b restores up to 2')).toEqual([])
  })

  it('is caught if it lacks one', () => {
    const lacks = (data: string) => [
      `a has b in the transfer of view 4, but b has not read "${data}" from a in its log`,
    ]
    expect(afterReading('')).toEqual(lacks('one'))
    expect(afterReading('b restores up to 1')).toEqual(lacks('two'))
    expect(afterReading('b replays one from a in 3 as 1')).toEqual(lacks('two'))
  })
})
