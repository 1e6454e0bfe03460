import { expect, it } from 'vitest'
import { termination } from '../../../src/sim/checkers/termination.js'
import type { TraceLine } from '../../../src/sim/trace.js'
import { good } from './good.js'
import { transcript } from './transcript.js'

const whatIsWrong = (text: string) => termination.check(transcript(text)).map(violation => violation.what)

const sends = `
  a starts
  a sees 1: a b
  b starts
  b sees 1: a b
  a sends one
  a delivers one from a in 1
  a sends two
  a delivers two from a in 1`

it('accepts a good trace', () => {
  expect(termination.check(good)).toEqual([])
})

it('catches a missing message', () => {
  expect(
    whatIsWrong(`${sends}
      b delivers one from a in 1`),
  ).toEqual(['lacks 1 message of a, first "two"'])
})

it('catches a message of a member that left', () => {
  expect(
    whatIsWrong(`${sends}
      a leaves
      b delivers one from a in 1`),
  ).toHaveLength(1)
})

it('requires nothing from a member that left or crashed, and no messages of a crashed one', () => {
  expect(
    whatIsWrong(`${sends}
      b leaves`),
  ).toEqual([])
  expect(
    whatIsWrong(`${sends}
      b crashes`),
  ).toEqual([])
  expect(
    whatIsWrong(`${sends}
      a crashes`),
  ).toEqual([])
})

it('requires only messages of shared views from a late member', () => {
  expect(
    whatIsWrong(`${sends}
      b delivers one from a in 1
      b delivers two from a in 1
      a sees 2: a b c
      c starts
      c sees 2: a b c`),
  ).toEqual([])
})

it('catches a missing told message', () => {
  expect(
    whatIsWrong(`
      a starts
      b starts
      a tells b secret`),
  ).toEqual(['lacks 1 message of a, first "secret"'])
})

const trio = `
  a starts
  b starts
  c starts
  a sees 1: a b c
  b sees 1: a b c
  c sees 1: a b c
  a sends one as 1
  a packed 1 in 1`

it('catches a missing message at every member that continued with its sender, even if it crashed later', () => {
  expect(
    whatIsWrong(`${trio}
      a sees 2: a b
      b sees 2: a b
      b crashes
      c is excluded, now c*`),
  ).toEqual(['lacks 1 message of a, first "one"', 'lacks 1 message of a, first "one"'])
})

it('does not require the last messages of a sender that crashed, failed or is in no view', () => {
  for (const end of ['crashes', 'fails', 'gives way to y']) {
    expect(
      whatIsWrong(`${trio}
        a delivers one from a in 1
        a ${end}
        b sees 2: b c
        c sees 2: b c`),
    ).toEqual([])
  }
})

it('requires the confirmed messages of an excluded sender that were not reported as lost', () => {
  for (const end of ['is excluded, now a*', 'gives way to y\na sees 4 of y: a']) {
    const parting = (word: string) => `${trio}
      ${word}
      a ${end}
      b delivers one from a in 1
      b sees 2: b c
      c sees 2: b c`
    expect(whatIsWrong(parting(''))).toEqual(['lacks 1 message of a, first "one"'])
    expect(whatIsWrong(parting('a is refused 1'))).toEqual([])
    // A member that is killed in the same turn has no time to report lost messages.
    const killed = (meanwhile: string) => parting('').replace(end, `${end}\n${meanwhile}\na crashes`)
    expect(whatIsWrong(killed(''))).toEqual([])
    expect(whatIsWrong(killed('a is refused 9'))).toEqual([])
    expect(whatIsWrong(killed('a sends two as 2'))).toHaveLength(1)
    const isCrash = (line: TraceLine) => 'event' in line && line.event === 'crashed'
    const late = transcript(killed('a is refused 9')).map(line => ({ ...line, t: isCrash(line) ? 2 : 1 }))
    expect(termination.check(late)).toHaveLength(1)
  }
})

it('requires the messages of a leaver at the members that continued without it', () => {
  expect(
    whatIsWrong(`${trio}
      a delivers one from a in 1
      a leaves
      b delivers one from a in 1
      b sees 2: b c
      c sees 2: b c`),
  ).toEqual(['lacks 1 message of a, first "one"'])
})

it('requires the messages of a member that rejoined', () => {
  expect(
    whatIsWrong(`${trio}
      a is refused 1
      a is excluded, now a*
      a sees 3: b c a*
      b sees 2: b c
      b sees 3: b c a*
      c sees 2: b c
      c sees 3: b c a*
      a sends two as 2
      a packed 2 in 3
      a delivers two from a* in 3
      b delivers two from a* in 3`),
  ).toEqual(['lacks 1 message of a, first "two"'])
})

it('distinguishes views with the same id in two lineages', () => {
  expect(
    whatIsWrong(`
      a starts
      b starts
      a sees 1: a
      b sees 1 of y: b a
      a sends one as 1
      a packed 1 in 1
      a delivers one from a in 1`),
  ).toEqual([])
})

it('requires a told message of a member that rejoined, unless it was reported as lost', () => {
  const story = (answer: string) => `
      a starts
      b starts
      a sees 1: a b
      b sees 1: a b
      a tells b secret as 1
      ${answer}
      a is excluded, now a*`
  expect(whatIsWrong(story(''))).toEqual(['lacks 1 message of a, first "secret"'])
  expect(whatIsWrong(story('a is refused 1'))).toEqual([])
  expect(whatIsWrong(story('b is told secret from a'))).toEqual([])
})

it('requires the messages of a member that refused a command while it left in order', () => {
  const story = (end: string) => `
      a starts
      b starts
      a sees 1: a b
      b sees 1: a b
      a sends one as 1
      a packed 1 in 1
      a delivers one from a in 1
      a wants to leave
      a fails with LEFT
      ${end}
      b sees 2: b`
  expect(whatIsWrong(story('a leaves'))).toEqual(['lacks 1 message of a, first "one"'])
  // The member did not leave in order, and its last messages may be lost.
  expect(whatIsWrong(story(''))).toEqual([])
})

it('does not require a message that was told to a name with two lives', () => {
  expect(
    whatIsWrong(`
      a starts
      b starts
      a tells b secret
      b is excluded, now b*`),
  ).toEqual([])
})

it('requires a causal message of an excluded member, unless it may depend on a lost one', () => {
  const parting = (others: string, sends: string) => `
    a starts
    b starts
    c starts
    a sees 1: a b c
    b sees 1: a b c
    c sees 1: a b c
    ${others}
    a sends ${sends} as 1
    a packed 1 in 1
    a is excluded, now a*
    c crashes
    b sees 2: b`
  const violation = ['lacks 1 message of a, first "one"']
  expect(whatIsWrong(parting('', 'one causally'))).toEqual(violation)
  expect(whatIsWrong(parting('c sends zero causally\nb delivers zero from c in 1 causally', 'one causally'))).toEqual(
    violation,
  )
  expect(whatIsWrong(parting('c sends zero causally', 'one causally'))).toEqual([])
  expect(whatIsWrong(parting('c sends zero', 'one causally'))).toEqual(violation)
  expect(whatIsWrong(parting('c sends zero causally', 'one totally'))).toEqual(violation)
})

it('requires what a joiner was told, unless it was excluded before it had joined', () => {
  const toldTo = (first: string, second = '', later = '') =>
    whatIsWrong(`
    a starts
    a sees 1: a ${first}
    a tells b hello
    a sees 2: a ${second}
    a sees 3: a b
    ${later}
    b starts
    b sees 3: a b`)
  expect(toldTo('b', 'b')).toEqual(['lacks 1 message of a, first "hello"'])
  expect(toldTo('b', '', 'a tells b again')).toEqual(['lacks 1 message of a, first "again"'])
  expect(toldTo('b')).toEqual([])
  expect(toldTo('b*')).toEqual([])
})
