import { beforeEach, expect, test } from 'vitest'
import { ParityHold } from '../../../src/protocol/multicast/parity-hold.js'
import { Repair } from '../../../src/protocol/multicast/repair.js'
import { PARITY_SPAN } from '../../../src/wire/parity.js'
import { distance } from '../../../src/wire/seqno.js'

const SELF = 0
const OTHER = 1
const B = 2
const C = 3

/** A source with the numbers from `first` to `last`, except those in `lost`. */
function source(first: number, last: number, lost: number[] = []) {
  const released = (first - 1) | 0
  const has = (seq: number) => distance(seq, released) > 0 && distance(last, seq) >= 0 && !lost.includes(seq)
  return { released, last, has }
}

const timing = { suppresses: false, groupMs: 10, repairBackoffMs: () => 7 }
const window = source(1, 100)
let repair: Repair

beforeEach(() => {
  repair = new Repair(SELF, timing)
})

/** The packets that are resent now, as `rank:seq>to`. */
function tick(nowMs: number, from = repair): string[] {
  const sent: string[] = []
  from.tick(nowMs, (rank, seq, to) => sent.push(`${rank}:${seq}>${to ?? 'all'}`))
  return sent
}

test('the sender resends packets at the end of the turn, by unicast if one member requested them', () => {
  expect(repair.deadlineMs).toBe(Number.POSITIVE_INFINITY)
  repair.onNack(SELF, window, B, 0, [5, 2, 9, 1], 100)
  expect(repair.deadlineMs).toBeLessThanOrEqual(100)
  expect(tick(100)).toEqual(['0:5>2', '0:6>2', '0:9>2'])
  expect(repair.deadlineMs).toBe(Number.POSITIVE_INFINITY)
  expect(tick(101)).toEqual([])
})

test('a packet that several members miss is multicast once; a packet that one member misses is unicast', () => {
  repair.onNack(SELF, window, B, 0, [5, 2], 100)
  repair.onNack(SELF, window, C, 0, [6, 2], 100)
  expect(tick(100)).toEqual(['0:5>2', '0:6>all', '0:7>3'])
})

test('a stand-in resends without a wait, also what was requested before it knew its part', () => {
  repair.onNack(B, window, C, 2, [5, 1], 100)
  repair.onNack(C, window, B, 2, [9, 1], 100)
  expect(tick(100)).toEqual([])
  repair.standIn([B])
  expect(tick(101)).toEqual([`${B}:5>all`])
  repair.onNack(B, window, C, 2, [6, 1], 102)
  expect(tick(102)).toEqual([`${B}:6>all`])
})

test('two equal requests in one turn count as one', () => {
  repair.onNack(SELF, window, B, 0, [5, 1], 100)
  repair.onNack(SELF, window, B, 0, [5, 1], 100)
  expect(tick(100)).toEqual(['0:5>2'])
})

test('if members suppress their NACKs, one request stands for many, so the repair is multicast', () => {
  const large = new Repair(SELF, { ...timing, suppresses: true })
  large.onNack(SELF, window, B, 0, [5, 1], 100)
  expect(tick(100, large)).toEqual(['0:5>all'])
})

test('from the third round on all members receive a NACK and may suppress theirs, so the repair is multicast', () => {
  repair.onNack(SELF, window, B, 1, [5, 1], 100)
  expect(tick(100)).toEqual(['0:5>2'])
  repair.onNack(SELF, window, B, 2, [5, 1], 130)
  expect(tick(130)).toEqual(['0:5>all'])
})

test('a repeated request is ignored for a round trip after the repair', () => {
  repair.onNack(SELF, window, B, 0, [5, 1], 100)
  expect(tick(100)).toEqual(['0:5>2'])
  repair.onNack(SELF, window, B, 0, [5, 1], 109.9)
  expect(tick(109.9)).toEqual([])
  repair.onNack(SELF, window, B, 0, [5, 1], 110)
  expect(tick(110)).toEqual(['0:5>2'])
})

test('a request of a higher round means that the repair was lost, and is answered at once', () => {
  repair.onNack(SELF, window, B, 0, [5, 1], 100)
  expect(tick(100)).toEqual(['0:5>2'])
  repair.onNack(SELF, window, B, 1, [5, 1], 104)
  expect(tick(104)).toEqual(['0:5>2'])
  repair.onNack(SELF, window, B, 1, [5, 1], 105)
  expect(tick(105)).toEqual([])
})

test('a second member that requests a packet shortly after the first gets it by multicast, which also serves a third', () => {
  repair.onNack(SELF, window, B, 0, [5, 1], 100)
  expect(tick(100)).toEqual(['0:5>2'])
  repair.onNack(SELF, window, C, 0, [5, 1], 101)
  expect(tick(101)).toEqual(['0:5>all'])
  repair.onNack(SELF, window, OTHER, 0, [5, 1], 102)
  expect(tick(102)).toEqual([])
})

test('a repair has the highest round of its requests', () => {
  repair.onNack(SELF, window, B, 0, [5, 1], 100)
  repair.onNack(SELF, window, C, 1, [5, 1], 100)
  expect(tick(100)).toEqual(['0:5>all'])
  repair.onNack(SELF, window, C, 1, [5, 1], 101)
  expect(tick(101)).toEqual([])
  repair.onNack(SELF, window, C, 2, [5, 1], 102)
  expect(tick(102)).toEqual(['0:5>all'])
})

test('for two rounds only its sender resends a packet; then any member that holds it does, after a random wait', () => {
  repair.onNack(OTHER, window, B, 0, [5, 1], 100)
  repair.onNack(OTHER, window, B, 1, [5, 1], 103)
  expect(repair.deadlineMs).toBe(Number.POSITIVE_INFINITY)
  repair.onNack(OTHER, window, B, 2, [5, 2], 110)
  expect(repair.deadlineMs).toBe(117)
  expect(tick(110)).toEqual([])
  expect(tick(116.9)).toEqual([])
  expect(tick(117)).toEqual(['1:5>all', '1:6>all'])
})

test('a member does not resend a packet that another member has just resent', () => {
  repair.onNack(OTHER, window, B, 2, [5, 2], 110)
  repair.onDuplicate(OTHER, 5, 114)
  expect(tick(117)).toEqual(['1:6>all'])
  repair.onNack(OTHER, window, C, 2, [5, 1], 118)
  expect(tick(140)).toEqual([])
  repair.onNack(OTHER, window, C, 3, [5, 1], 141)
  expect(tick(148)).toEqual(['1:5>all'])
})

test('packets of two senders with the same number are kept apart', () => {
  repair.onNack(OTHER, window, B, 2, [5, 1], 110)
  repair.onDuplicate(B, 5, 111)
  repair.onDuplicate(OTHER, 6, 111)
  repair.onNack(SELF, window, B, 0, [5, 1], 111)
  expect(tick(111)).toEqual(['0:5>2'])
  expect(repair.deadlineMs).toBe(117)
  expect(tick(117)).toEqual(['1:5>all'])
})

test('a later repair does not delay an earlier one', () => {
  repair.onNack(SELF, window, B, 0, [5, 1], 100)
  repair.onNack(OTHER, window, B, 2, [5, 1], 100)
  expect(repair.deadlineMs).toBeLessThanOrEqual(100)
  expect(tick(100)).toEqual(['0:5>2'])
  expect(repair.deadlineMs).toBe(107)
})

test('a member resends only packets that it holds', () => {
  repair.onNack(SELF, source(10, 20, [12]), B, 0, [8, 6, 19, 9], 100)
  expect(tick(100)).toEqual(['0:10>2', '0:11>2', '0:13>2', '0:19>2', '0:20>2'])
})

test('packets across the wrap of the numbers are resent', () => {
  repair.onNack(SELF, source(-2, 1), B, 0, [0xfffffffd, 6], 100)
  expect(tick(100)).toEqual(['0:-2>2', '0:-1>2', '0:0>2', '0:1>2'])
})

test('a request with any numbers makes the member look at no more packets than the window has', () => {
  let looks = 0
  const counted = { ...window, has: (seq: number) => window.has(seq) && ++looks > 0 }
  const everything = [0, 0xffffffff, 0, 0xffffffff, 0x80000000, 0xffffffff, 1, 100, 50]
  repair.onNack(SELF, counted, B, 0, everything, 100)
  expect(looks).toBe(100)
  expect(tick(100)).toHaveLength(100)
  repair.onNack(SELF, source(1, 0), B, 0, everything, 200)
  expect(tick(200)).toEqual([])
})

test('a turn resends a bounded number of packets', { tags: 'slow' }, () => {
  const large = source(1, 100_000)
  repair.onNack(SELF, large, B, 0, [1, 100_000], 100)
  expect(tick(100)).toHaveLength(2048)
  repair.onNack(SELF, large, B, 0, [2049, 3], 101)
  expect(tick(101)).toEqual(['0:2049>2', '0:2050>2', '0:2051>2'])
})

test.each([
  ['are not repeated', [100]],
  ['are repeated during the wait', [100, 120]],
  ['are repeated while the repair is on its way', [100, 180]],
])('a repair waits for one span of parity partners if requests %s', (_, ages) => {
  const hold = new ParityHold()
  hold.packetMs = 0.1
  repair = new Repair(SELF, timing, hold)
  // Ten members take turns to lose every tenth packet.
  for (let last = 1; last <= 2_000; last++) {
    const nowMs = last * hold.packetMs
    for (const seq of ages.map(age => last - age))
      if (seq > 0 && seq % 10 === 0) repair.onNack(SELF, source(1, last), 1 + ((seq / 10) % 10), 0, [seq, 1], nowMs)
    tick(nowMs)
  }
  expect(hold.msFor(ages[0])).toBeCloseTo(PARITY_SPAN * hold.packetMs, 0)
})
