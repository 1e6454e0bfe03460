import { expect, it } from 'vitest'
import { sendingViewDelivery } from '../../../src/sim/checkers/sending-view-delivery.js'
import { judgeOf } from './judge.js'

const whatIsWrong = judgeOf(sendingViewDelivery)

const pair = `
  a starts
  b starts
  a sees 1: a b
  b sees 1: a b
  a sends one as 1`

it('catches a message of an old view in a new one, at a member that crashed', () => {
  expect(
    whatIsWrong(`${pair}
      b sees 2: a b
      b delivers one from a in 1
      b crashes`),
  ).toEqual(['b delivered "one" from a as a message of view 1, but in view 2'])
})

it('catches a message in another view than that of its sender', () => {
  expect(
    whatIsWrong(`${pair}
      a packed 1 in 1
      b sees 2: a b
      b delivers one from a in 2`),
  ).toEqual(['b delivered "one" from a in view 2 of x, but it belongs to view 1 of x'])
})

it('catches a message in a view of the same id in another lineage', () => {
  expect(
    whatIsWrong(`${pair}
      a delivers one from a in 1
      b gives way to y
      b sees 1 of y: a b
      b delivers one from a in 1`),
  ).toEqual(['b delivered "one" from a in view 1 of y, but it belongs to view 1 of x'])
})

it('catches receivers that disagree if the trace of the sender has no answer', () => {
  expect(
    whatIsWrong(`${pair}
      a crashes
      b delivers one from a in 1
      c starts
      c sees 2: a b c
      c delivers one from a in 2`),
  ).toEqual(['c delivered "one" from a in view 2 of x, but it belongs to view 1 of x'])
})

it('catches a sender that is not in the view', () => {
  expect(
    whatIsWrong(`${pair}
      b sees 2: b
      b delivers one from a in 2`),
  ).toEqual(['b delivered "one" from a in view 2, which does not include its sender'])
})

it('catches the old incarnation of a sender that came back', () => {
  expect(
    whatIsWrong(`${pair}
      b sees 3: b a*
      b delivers one from a in 3`),
  ).toEqual(['b delivered "one" from a in view 3, which does not include its sender'])
})

it('catches a message before the first view', () => {
  expect(
    whatIsWrong(`${pair}
      c starts
      c delivers one from a in 1
      c sees 1: a b c`),
  ).toEqual(['c delivered "one" from a in view 1 before it installed a view'])
})

it('catches a `sent` that names another view than the one in which the sender delivers', () => {
  expect(
    whatIsWrong(`${pair}
      a packed 1 in 1
      a sees 2: a b
      a delivers one from a in 2`),
  ).toEqual(['a got view 1 as the view of "one", but it was delivered in view 2 of x'])
})

it('lets the same data be sent again in another view', () => {
  expect(
    whatIsWrong(`${pair}
      a delivers one from a in 1
      b delivers one from a in 1
      a sees 2: a b
      b sees 2: a b
      a sends one as 2
      a delivers one from a in 2
      b delivers one from a in 2`),
  ).toEqual([])
})

it('accepts a `sent` before a slow reader gets the view that it names', () => {
  expect(
    whatIsWrong(`${pair}
      a packed 1 in 2
      a sees 2: a b
      a delivers one from a in 2
      b sees 2: a b
      b delivers one from a in 2`),
  ).toEqual([])
})

it('ignores a trace without views', () => {
  expect(
    whatIsWrong(`
      a starts
      a sends one
      a delivers one from a in 1`),
  ).toEqual([])
})

it('distinguishes views of two lineages with one id', () => {
  const packedIn = (view: string) =>
    whatIsWrong(`
      a starts
      a sees 2: a b
      b starts
      b sees 2: a b
      a sends one as 1
      a gives way to y
      b goes on as y
      b sees 2 of y: b a?
      a packed 1 in ${view}
      b delivers one from a in 2
      a leaves`)
  expect(packedIn('2 of y')).toEqual([])
  expect(packedIn('2 of x')).toHaveLength(1)
})

it('takes only the end of a replay for the messages of the next view, whose number an earlier lineage has used', () => {
  const afterReplay = (lastSender: string) =>
    whatIsWrong(`
      b starts
      b replays old from c in 3 as 1
      b replays later from c in 4 as 2
      b replays new from ${lastSender} in 3 as 3
      b has recovered
      b sees 3 of y: a b`)
  expect(afterReplay('a')).toEqual([])
  expect(afterReplay('c')).toEqual(['b delivered "new" from c in view 3, which does not include its sender'])
})

it('does not take a replayed message for one of the next view if a member delivered it in another lineage', () => {
  const afterReplayOf = (index: number) =>
    whatIsWrong(`
      c starts
      c sees 3: c
      c sends old totally
      c delivers old from c in 3 as 1
      b starts
      b replays old from c in 3 as ${index}
      b has recovered
      b sees 3 of y: a b`)
  expect(afterReplayOf(1)).toEqual([])
  expect(afterReplayOf(2)).toContain('b delivered "old" from c in view 3, which does not include its sender')
})
