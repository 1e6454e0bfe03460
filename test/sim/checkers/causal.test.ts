import { expect, it } from 'vitest'
import { causal } from '../../../src/sim/checkers/causal.js'
import { judgeOf } from './judge.js'

const whatIsWrong = judgeOf(causal)

const trio = `
  a starts
  b starts
  c starts
  a sees 1: a b c
  b sees 1: a b c
  c sees 1: a b c
  a sends ask causally
  b delivers ask from a in 1 causally
  b sends answer causally
  b delivers answer from b in 1 causally`

it('accepts an answer after the message that it depends on', () => {
  expect(
    whatIsWrong(`${trio}
      c delivers ask from a in 1 causally
      c delivers answer from b in 1 causally`),
  ).toEqual([])
})

it('catches an answer that is delivered before, or without, the message that it depends on', () => {
  const violation =
    'c delivered "answer" from b without "ask" before it; b had delivered that from a before it sent this one'
  expect(
    whatIsWrong(`${trio}
      c delivers answer from b in 1 causally
      c delivers ask from a in 1 causally`),
  ).toEqual([violation])
  expect(
    whatIsWrong(`${trio}
      c delivers answer from b in 1 causally
      c crashes`),
  ).toEqual([violation])
})

it('catches the wrong order at the sender of the first message, even if that sender has crashed', () => {
  expect(
    whatIsWrong(`${trio}
      a delivers answer from b in 1 causally
      a crashes`),
  ).toEqual([
    'a delivered "answer" from b without "ask" before it; b had delivered that from a before it sent this one',
  ])
})

it('catches a message that is delivered before an earlier one of the same sender', () => {
  expect(
    whatIsWrong(`${trio}
      b sends more causally
      b delivers more from b in 1 causally
      c delivers ask from a in 1 causally
      c delivers more from b in 1 causally
      c delivers answer from b in 1 causally`),
  ).toEqual(['c delivered "more" from b without "answer" before it; b sent that first'])
})

it('follows a chain of answers through members that crashed', () => {
  expect(
    whatIsWrong(`${trio}
      c delivers ask from a in 1 causally
      c delivers answer from b in 1 causally
      c sends thanks causally
      c crashes
      b crashes
      a delivers ask from a in 1 causally
      a delivers thanks from c in 1 causally`),
  ).toEqual([
    'a delivered "thanks" from c without "answer" before it; c had delivered that from b before it sent this one',
  ])
})

it('requires no order with a message that the sender delivered later', () => {
  expect(
    whatIsWrong(`
      a starts
      b starts
      a sees 1: a b
      b sees 1: a b
      a sends ask causally
      b sends news causally
      b delivers ask from a in 1 causally
      b delivers news from b in 1 causally
      a delivers news from b in 1 causally
      a delivers ask from a in 1 causally`),
  ).toEqual([])
})

it('requires no order with messages of other classes', () => {
  expect(
    whatIsWrong(`
      a starts
      b starts
      c starts
      a sees 1: a b c
      b sees 1: a b c
      c sees 1: a b c
      a sends ask
      a sends first totally
      b delivers ask from a in 1
      b delivers first from a in 1 as 1
      b sends answer causally
      b sends late
      c delivers late from b in 1
      c delivers answer from b in 1 causally
      c delivers first from a in 1 as 1
      c delivers ask from a in 1`),
  ).toEqual([])
})

it('requires no messages of earlier views from a joiner', () => {
  expect(
    whatIsWrong(`${trio}
      a sees 2: a b c d
      b sees 2: a b c d
      d starts
      d sees 2: a b c d
      b sends later causally
      a delivers later from b in 2 causally
      d delivers later from b in 2 causally`),
  ).toEqual([])
})

it('distinguishes the lives of a member that was excluded and rejoined', () => {
  const back = (last: string) => `${trio}
    b is excluded, now b*
    a sees 3: a c b*
    b sees 3: a c b*
    c sees 3: a c b*
    a sends again causally
    b delivers again from a in 3 causally
    b sends reply causally
    b delivers reply from b* in 3 causally
    ${last}`
  expect(
    whatIsWrong(
      back(`c delivers again from a in 3 causally
        c delivers reply from b* in 3 causally`),
    ),
  ).toEqual([])
  expect(whatIsWrong(back('c delivers reply from b* in 3 causally'))).toHaveLength(1)
})

it('requires no lost messages, and no order for data that was sent twice', () => {
  expect(
    whatIsWrong(`
      a starts
      b starts
      a sees 1: a b
      b sees 1: a b
      b sends lost causally as 1
      b is refused 1
      b sends twice causally
      b sends twice causally
      b sends news causally
      b delivers news from b in 1 causally
      a delivers news from b in 1 causally`),
  ).toEqual([])
})
