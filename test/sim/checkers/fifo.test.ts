import { expect, it } from 'vitest'
import { fifo } from '../../../src/sim/checkers/fifo.js'
import { good } from './good.js'
import { transcript } from './transcript.js'

const whatIsWrong = (text: string) => fifo.check(transcript(text)).map(violation => violation.what)

const sends = `
  a starts
  a sees 1: a b
  b starts
  b sees 1: a b
  a sends one
  a sends two
  a sends three`

it('accepts a good trace, with a member that joined late', () => {
  expect(fifo.check(good)).toEqual([])
})

it('catches two messages in the wrong order', () => {
  expect(
    whatIsWrong(`${sends}
      b delivers two from a in 1
      b delivers one from a in 1`),
  ).toEqual(['delivered "one" from a again, or after a later message'])
})

it('catches a gap', () => {
  expect(
    whatIsWrong(`${sends}
      b delivers one from a in 1
      b delivers three from a in 1`),
  ).toEqual(['delivered "three" from a without "two" before it'])
})

it('catches a missing beginning that the deliveries of the sender reveal', () => {
  expect(
    whatIsWrong(`${sends}
      a delivers one from a in 1
      b delivers two from a in 1`),
  ).toEqual(['delivered "two" from a without "one" before it'])
})

it('catches a gap at a member that crashed', () => {
  expect(
    whatIsWrong(`${sends}
      b delivers one from a in 1
      b delivers three from a in 1
      b crashes`),
  ).toHaveLength(1)
})

it('catches a message that was sent before the receiver joined', () => {
  expect(
    whatIsWrong(`
      a starts
      a sees 1: a
      a sends one
      a delivers one from a in 1
      a sees 2: a b
      a sends two
      a delivers two from a in 2
      b starts
      b sees 2: a b
      b delivers two from a in 2
      b delivers one from a in 1`),
  ).toEqual(['delivered "one" from a, which was sent before the two members shared a view'])
})

it('does not require a message that was refused', () => {
  expect(
    whatIsWrong(`
      a starts
      a sees 1: a b
      a sends one as 1
      a is refused 1
      a sends two as 2
      a packed 2 in 1
      b starts
      b sees 1: a b
      b delivers two from a in 1`),
  ).toEqual([])
})

it('accepts a missing end of the messages of a crashed sender', () => {
  expect(
    whatIsWrong(`${sends}
      a crashes
      b delivers one from a in 1
      b delivers two from a in 1`),
  ).toEqual([])
})

it('catches a gap among told messages', () => {
  expect(
    whatIsWrong(`
      a starts
      b starts
      a tells b one
      a tells b two
      b is told two from a`),
  ).toEqual(['delivered "two" from a without "one" before it'])
})

const returning = `
  a starts
  b starts
  a sees 1: a b
  b sees 1: a b
  a sends one
  a sends two
  a sends three
  a delivers one from a in 1
  a delivers two from a in 1
  b delivers one from a in 1
  a is excluded, now a*
  a sees 3: b a*
  b sees 2: b
  b sees 3: b a*`

it('accepts one gapless series from each life of an excluded sender', () => {
  expect(
    whatIsWrong(`${returning}
      b delivers three from a* in 3`),
  ).toEqual([])
})

it('catches a gap among the messages of a sender that rejoined', () => {
  expect(
    whatIsWrong(`${returning}
      a sends four
      a sends five
      a delivers three from a* in 3
      a delivers four from a* in 3
      a delivers five from a* in 3
      b delivers three from a* in 3
      b delivers five from a* in 3`),
  ).toEqual(['delivered "five" from a without "four" before it'])
})

const apart = `
  a starts
  b starts
  a sees 1: a b
  b sees 1: a b
  a sends one
  a sends two
  a delivers one from a in 1
  b delivers one from a in 1
  b gives way to y
  a delivers two from a in 1
  b sees 7 of y: b
  a sees 2: a
  a sends three
  a delivers three from a in 2
  a gives way to y
  a sees 8 of y: b a
  b sees 8 of y: b a
  a sends four
  a sends five
  a delivers four from a in 8
  a delivers five from a in 8`

it('requires no messages that were sent while receiver and sender were in two lineages', () => {
  expect(
    whatIsWrong(`${apart}
      b delivers four from a in 8
      b delivers five from a in 8`),
  ).toEqual([])
})

it('catches a missing beginning, and an earlier message, after two lineages merged', () => {
  expect(
    whatIsWrong(`${apart}
      b delivers five from a in 8`),
  ).toEqual(['delivered "five" from a without "four" before it'])
  expect(
    whatIsWrong(`${apart}
      b delivers three from a in 2`),
  ).toEqual(['delivered "three" from a, which was sent before the two members shared a view'])
})

it('accepts a message with an error whether it is delivered or not', () => {
  const lost = (delivered: string) => `${apart}
    a sends six as 6
    a packed 6 in 8
    a is refused 6
    a sends seven
    b delivers four from a in 8
    b delivers five from a in 8
    ${delivered}
    b delivers seven from a in 8`
  expect(whatIsWrong(lost(''))).toEqual([])
  expect(whatIsWrong(lost('b delivers six from a in 8'))).toEqual([])
})

it('catches a gap among told messages after the receiver rejoined', () => {
  expect(
    whatIsWrong(`
      a starts
      b starts
      a tells b one
      a tells b two
      b is told one from a
      b is excluded, now b*
      a tells b three
      a tells b four
      a tells b five
      b is told three from a
      b is told five from a`),
  ).toEqual(['delivered "five" from a without "four" before it'])
})

it('requires the first told message, unless an earlier process of that name may have got it', () => {
  const toldTo = (first: string) =>
    whatIsWrong(`
      a starts
      a sees 1: a ${first}
      a tells b one
      a sees 2: a b
      a tells b two
      b starts
      b sees 2: a b
      b is told two from a`)
  expect(toldTo('b')).toEqual(['delivered "two" from a without "one" before it'])
  expect(toldTo('b*')).toEqual([])
})

const classes = `
  a starts
  a sees 1: a b
  b starts
  b sees 1: a b
  a sends f1
  a sends c1 causally
  a sends t1 totally
  a sends f2
  a sends c2 causally
  a sends t2 totally`

it('requires no order between classes', () => {
  expect(
    whatIsWrong(`${classes}
      b delivers t1 from a in 1 as 1
      b delivers c1 from a in 1 causally
      b delivers c2 from a in 1 causally
      b delivers f1 from a in 1
      b delivers t2 from a in 1 as 2
      b delivers f2 from a in 1`),
  ).toEqual([])
})

it('catches the wrong order, and a gap, in each class by itself', () => {
  expect(
    whatIsWrong(`${classes}
      a delivers c1 from a in 1 causally
      b delivers f1 from a in 1
      b delivers t2 from a in 1 as 1
      b delivers t1 from a in 1 as 2
      b delivers c2 from a in 1 causally
      b delivers f2 from a in 1`),
  ).toEqual(['delivered "t1" from a again, or after a later message', 'delivered "c2" from a without "c1" before it'])
})

it('finds the first message of a late member in each class', () => {
  expect(
    whatIsWrong(`${classes}
      a delivers f1 from a in 1
      a delivers f2 from a in 1
      a delivers c1 from a in 1 causally
      a sees 2: a b c
      a delivers c2 from a in 2 causally
      a delivers t1 from a in 2 as 1
      c starts
      c sees 2: a b c
      c delivers t1 from a in 2 as 1
      c delivers c2 from a in 2 causally
      c delivers f2 from a in 2`),
  ).toEqual(['delivered "f2" from a, which was sent before the two members shared a view'])
})
