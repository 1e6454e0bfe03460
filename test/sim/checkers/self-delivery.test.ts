import { expect, it } from 'vitest'
import { selfDelivery } from '../../../src/sim/checkers/self-delivery.js'
import { good } from './good.js'
import { transcript } from './transcript.js'

const whatIsWrong = (text: string) => selfDelivery.check(transcript(text)).map(violation => violation.what)

it('accepts a good trace', () => {
  expect(selfDelivery.check(good)).toEqual([])
})

it('catches a member that does not deliver its own message', () => {
  expect(
    whatIsWrong(`
      a starts
      b starts
      a sends one
      a sends two
      a delivers one from a in 1
      b delivers two from a in 1`),
  ).toEqual(['sent "two", but never delivered it'])
})

it('catches a message that was sent twice and delivered once', () => {
  expect(
    whatIsWrong(`
      a starts
      a sends one
      a sends one
      a delivers one from a in 1`),
  ).toHaveLength(1)
})

it('requires nothing from a crashed member, and no refused message', () => {
  expect(
    whatIsWrong(`
      a starts
      a sends one
      a crashes
      b starts
      b sends two as 1
      b is refused 1`),
  ).toEqual([])
})

it('excuses only the last offer when the member has reported a loss', () => {
  expect(
    whatIsWrong(`
      a starts
      a sends one
      a sends two
      a loses an offer`),
  ).toEqual(['sent "one", but never delivered it'])
})

it('requires the messages of a member that left in order', () => {
  expect(
    whatIsWrong(`
      a starts
      a sends one
      a leaves`),
  ).toHaveLength(1)
})

const leftOut = `
  a starts
  a sees 1: a b
  a sends one as 1
  a packed 1 in 1
  a sends two`

it('does not require the last messages of an excluded life', () => {
  expect(
    whatIsWrong(`${leftOut}
      a is excluded, now a*
      a sees 3: b a*`),
  ).toEqual([])
})

it('catches a missing message of a member that rejoined, and one without an answer', () => {
  expect(
    whatIsWrong(`${leftOut}
      a is excluded, now a*
      a sees 3: b a*
      a sends three`),
  ).toEqual(['sent "three", but never delivered it'])
  expect(
    whatIsWrong(`${leftOut}
      a gives way to y
      a sees 3 of y: b a
      a sends three as 3`),
  ).toEqual(['sent "three", but never delivered it'])
})

it('requires nothing from a member that rejoined and left before it had the state', () => {
  expect(
    whatIsWrong(`${leftOut}
      a is excluded, now a*
      a sends three
      a leaves`),
  ).toEqual([])
})

it('does not require the last messages of a lineage that was given up', () => {
  expect(
    whatIsWrong(`${leftOut}
      a gives way to y
      a sees 3 of y: b a`),
  ).toEqual([])
})

it('catches a missing message of a view from which the sender continued', () => {
  expect(
    whatIsWrong(`${leftOut}
      a sees 2: a b
      a is excluded, now a*
      a sees 4: b a*`),
  ).toEqual([])
  expect(
    whatIsWrong(`${leftOut}
      a sees 2: a b`),
  ).toHaveLength(2)
})

it('requires nothing from a member that could not leave in order', () => {
  expect(
    whatIsWrong(`${leftOut}
      a fails
      a leaves`),
  ).toEqual([])
})

it('treats the refused one of two equal messages as lost', () => {
  expect(
    whatIsWrong(`
      a starts
      a sends one as 1
      a is refused 1
      a sends one as 2
      a delivers one from a in 1`),
  ).toEqual([])
})

it('requires a message that waited and was packed after its sender rejoined', () => {
  const waiting = (packedIn: number) => `
    a starts
    a sees 1: a b
    a sends one as 1
    a is excluded, now a*
    a sees 3: b a*
    a packed 1 in ${packedIn}`
  expect(whatIsWrong(waiting(3))).toEqual(['sent "one", but never delivered it'])
  expect(whatIsWrong(waiting(1))).toEqual([])
})

it('requires no message that was packed before the first view after an exclusion, because the state contains it', () => {
  const received = (view: number) => `
    a starts
    a sees 1: a b
    a is excluded, now a*
    a sends one as 1
    a packed 1 in 3
    a sees ${view}: b a*`
  expect(whatIsWrong(received(4))).toEqual([])
  expect(whatIsWrong(received(3))).toEqual(['sent "one", but never delivered it'])
})

it('requires no message that was sent after the end of a lineage, if the member left before it had the state of the other one', () => {
  expect(
    whatIsWrong(`
      a starts
      a sees 2: a b
      a gives way to y
      a sends one as 1
      a packed 1 in 2
      a leaves`),
  ).toEqual([])
})

it('counts the replay at a member that reads late, but only the messages in it', () => {
  expect(
    whatIsWrong(`
      a starts
      a sends one
      a sends two
      a replays one from a in 1 as 1
      a has recovered
      a sees 2: a`),
  ).toEqual(['sent "two", but never delivered it'])
})

it.each([
  ['another member', 'b'],
  ['an earlier process of the same name', 'a'],
])('does not count an equal message of %s in the replay', (_, sender) => {
  expect(
    whatIsWrong(`
      a' starts
      a' sends one
      a' replays one from ${sender} in 1 as 1
      a' has recovered
      a' sees 2: a'`),
  ).toEqual(['sent "one", but never delivered it'])
})

it.each([1, 2])('counts a replayed message of view %i only once', view => {
  expect(
    whatIsWrong(`
      a starts
      a sends one
      a sends one
      a replays one from a in ${view} as 1
      a has recovered
      a sees 2: a`),
  ).toEqual(['sent "one", but never delivered it'])
})

it('excuses a leaver only while it is still replaying', () => {
  const leavingAfter = (lines: string) => whatIsWrong(`a starts\n a sends one\n ${lines}\n a leaves`)
  const replay = 'a replays old from b in 1 as 1'
  expect(leavingAfter(replay)).toEqual([])
  for (const lines of ['', `${replay}\n a has recovered\n a sees 2: a`])
    expect(leavingAfter(lines)).toEqual(['sent "one", but never delivered it'])
})
