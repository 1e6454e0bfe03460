import { expect, test } from 'vitest'
import { UNTIMED } from '../../../src/protocol/congestion/host-delay.js'
import { SectionHead } from '../../../src/protocol/view/sections/section-head.js'
import { SeededRandom } from '../../../src/sim/random.js'
import { FIRST_SEQ, plus } from '../../../src/wire/seqno.js'

const MEMBERS = 32
const ORIGIN = 100

/** Every member reports after each ten packets. Returns the losses that the head has passed on at each report. */
function reportedLosses(packets: number, loses: (member: number, packet: number) => boolean): number[] {
  const reported: number[] = []
  const head = new SectionHead(0, MEMBERS - 1, (_, { missed }) => reported.push(missed))
  const missed = new Array(MEMBERS).fill(0)
  for (let packet = 1; packet <= packets; packet++) {
    for (const member of missed.keys()) if (loses(member, packet)) missed[member]++
    if (packet % 10 > 0) continue
    const received = plus(FIRST_SEQ, packet)
    for (const [member, count] of missed.entries())
      head.add(
        member,
        ORIGIN,
        {
          received,
          consumed: received,
          parked: 0,
          ahead: 0,
          missed: count,
          behind: false,
          answeredAtMs: 0,
          promptAtMs: 0,
        },
        true,
      )
    head.endTurn(0)
  }
  return reported
}

test('the random losses of the members do not add up', { tags: 'slow' }, () => {
  const random = new SeededRandom(1)
  const rate = reportedLosses(10_000, () => random.below(100) === 0).at(-1)! / 10_000
  expect(rate).toBeGreaterThanOrEqual(0.01)
  expect(rate).toBeLessThan(0.03)
})

test('all losses of one member are reported', () => {
  expect(reportedLosses(30, (member, packet) => member === 3 && packet % 5 === 0)).toEqual([2, 4, 6])
})

test('the earlier losses of one member hide at most four of another', () => {
  const loses = (member: number, packet: number) => member === (packet <= 100 ? 3 : 4)
  expect(reportedLosses(120, loses).slice(-3)).toEqual([100, 106, 116])
})

test('a report says how long the answer of the member that has seen least has waited', () => {
  const waits: (number | undefined)[][] = []
  const head = new SectionHead(0, 1, (_, { waited, held }) => waits.push([waited, held]))
  const tally = (member: number, packets: number, nowMs: number, promptAtMs = nowMs) => {
    const received = plus(FIRST_SEQ, packets)
    const times = { promptAtMs, answeredAtMs: promptAtMs === UNTIMED ? UNTIMED : nowMs }
    const position = { received, consumed: received, parked: 0, ahead: 0, missed: 0, behind: false, ...times }
    head.add(member, ORIGIN, position, true)
    head.endTurn(nowMs)
    return waits.at(-1)
  }
  tally(0, 10, 1)
  // Member 1 has waited for a processor.
  expect(tally(1, 10, 4, 2)).toEqual([2, 0])
  // Its next answer is lost, and the one after it makes up for that.
  tally(0, 20, 5)
  expect(tally(1, 30, 8)).toEqual([0, 3])
  // The answer of member 0 is lost too, and it repeats its numbers after a tail probe.
  expect(tally(0, 30, 15, UNTIMED)).toEqual([0, 7])
  tally(0, 40, 20, UNTIMED)
  expect(tally(1, 40, 20, UNTIMED)).toEqual([undefined, undefined])
})
