import { beforeEach, describe, expect, test } from 'vitest'
import { Flight } from '../../../src/protocol/congestion/flight.js'
import { FIRST_SEQ, plus } from '../../../src/wire/seqno.js'

const BELATED = { waitedMs: Number.POSITIVE_INFINITY }

const seq = (count: number) => plus(FIRST_SEQ, count - 1)
let count: number
let flight: Flight

/** Sends ten packets of 100 bytes, of which the last one requests a report. */
function sendTen(nowMs: number): void {
  count += 9
  flight.request()
  count++
  flight.onSent(nowMs)
}

/** @param waitedMs  how long the request and the report have waited in the hosts; infinite: it answers no request */
function report(receiver: number, seen: number, nowMs: number, missed = 0, { held = 0, waitedMs = 0 } = {}): number {
  flight.onReport(receiver, seq(seen), { missed, held }, nowMs - waitedMs)
  return flight.evaluate(nowMs)
}

function start(receivers: number): void {
  count = 0
  const packets = {
    get last() {
      return seq(count)
    },
    get packedBytes() {
      return 100 * count
    },
    bytesUpTo: (upTo: number) => 100 * (plus(upTo, -FIRST_SEQ) + 1),
  }
  flight = new Flight(packets, receivers)
  for (const nowMs of [0, 1, 2]) sendTen(nowMs)
}

beforeEach(() => start(2))

describe('the packets in flight', () => {
  test('are those that the slowest receiver has not seen, whatever it has missed', () => {
    report(0, 30, 3)
    expect([flight.seenBytes, flight.late]).toEqual([0, [1]])
    report(1, 20, 3, 5)
    expect(flight.seenBytes).toBe(2_000)
  })

  test('include repairs until a later request is answered', () => {
    flight.onRepairSent(300)
    sendTen(3)
    sendTen(4)
    for (const receiver of [0, 1]) report(receiver, 30, 5)
    expect(flight.repairBytes).toBe(300)
    for (const receiver of [0, 1]) report(receiver, 40, 6)
    expect(flight.repairBytes).toBe(0)
  })

  test('are not changed by an outdated report, and a report of more than was sent counts for what was', () => {
    for (const receiver of [0, 1]) report(receiver, 20, 3)
    report(1, 10, 4)
    expect(flight.seenBytes).toBe(2_000)
    for (const receiver of [0, 1]) report(receiver, 1_000, 5)
    expect(flight.seenBytes).toBe(3_000)
  })
})

describe('a round', () => {
  test('ends when all have answered, with the delay and the loss of the worst receiver', () => {
    expect(report(0, 10, 2, 3)).toBeNaN()
    expect(flight.takeRound()).toBeNull()
    expect(report(1, 10, 7, 1)).toBe(7)
    expect(flight.takeRound()).toEqual({
      delayMs: 7,
      leastDelayMs: 7,
      stallMs: 0,
      jitterMs: 0,
      isCpuBound: false,
      sent: 10,
      lost: 3,
      sentBytes: 1_000,
      awaitedMs: 7,
    })
  })

  test('lasts until a request is answered that was sent in it, and counts the least delay of each receiver', () => {
    for (const receiver of [0, 1]) report(receiver, 10, 3)
    flight.takeRound()
    sendTen(3)
    for (const [seen, nowMs] of [
      [20, 9],
      [30, 9.5],
    ])
      for (const receiver of [0, 1]) report(receiver, seen, nowMs)
    expect(flight.takeRound()).toBeNull()
    for (const receiver of [0, 1]) report(receiver, 40, 12)
    expect(flight.takeRound()).toMatchObject({ delayMs: 7.5, sent: 30 })
  })

  test('does not blame the network for a receiver that answers all requests at once', () => {
    report(0, 10, 0.5)
    report(1, 30, 40)
    expect(flight.takeRound()).toMatchObject({ delayMs: 0.5, stallMs: 40 })
  })

  test('says whether the receiver with the longest delay was behind', () => {
    report(0, 10, 1)
    flight.onReport(1, seq(10), { behind: true }, 9)
    flight.evaluate(9)
    expect(flight.takeRound()).toMatchObject({ delayMs: 9, isCpuBound: true })
  })

  test('does blame it if the earlier requests were lost', () => {
    report(0, 10, 0.5)
    report(1, 30, 40, 12)
    expect(flight.takeRound()).toMatchObject({ delayMs: 38, stallMs: 0 })
  })
})

describe('a report that has waited in the hosts', () => {
  test('shows a stall, and only the rest is a delay', () => {
    report(0, 10, 2)
    report(1, 10, 20, 0, { waitedMs: 17 })
    expect(flight.takeRound()).toMatchObject({ delayMs: 3, stallMs: 17 })
  })

  test('measures the base of the path, once every receiver has answered', () => {
    report(0, 10, 20, 0, { waitedMs: 19 })
    expect(flight.baseMs).toBe(Number.POSITIVE_INFINITY)
    report(1, 10, 20, 0, { waitedMs: 17 })
    report(1, 20, 30, 0, { waitedMs: 17 })
    expect(flight.baseMs).toBe(3)
  })

  test('does not measure the base with a wait that exceeds the round trip', () => {
    for (const receiver of [0, 1]) report(receiver, 10, 5)
    for (const receiver of [0, 1]) report(receiver, 20, 6, 0, { waitedMs: 1_000 })
    expect(flight.baseMs).toBe(5)
  })

  test('shows no stall if the queue has lasted longer', () => {
    report(0, 10, 2)
    report(1, 10, 20, 0, { waitedMs: 8 })
    expect(flight.takeRound()).toMatchObject({ delayMs: 12, stallMs: 0 })
  })

  test('shows a queue too if it has waited for very long', () => {
    report(0, 10, 2)
    report(1, 10, 200, 0, { waitedMs: 197 })
    expect(flight.takeRound()).toMatchObject({ delayMs: 150 })
  })
})

describe('jitter', () => {
  function jitterOf(delayOf: (i: number) => number): number {
    start(1)
    report(0, 30, 3)
    for (let i = 1; i < 200; i++) {
      sendTen(1_000 * i)
      report(0, count, 1_000 * i + delayOf(i))
    }
    return flight.takeRound()!.jitterMs
  }

  test('is how far round trips zigzag', () => {
    expect(jitterOf(i => 5 + 2 * (i % 2))).toBeCloseTo(2, 1)
  })

  test('is neither a queue that grows nor a single stall', () => {
    expect(jitterOf(i => 5 + i)).toBe(0)
    expect(jitterOf(i => (i === 190 ? 40 : 5))).toBeLessThan(0.1)
  })
})

describe('a receiver whose answer is overdue', () => {
  const PATIENCE = { overdueMs: 10, bytesPerMs: 100, windowBytes: 1_000, bufferBytes: Infinity }
  const drainedBytes = (nowMs: number, changes = {}) => flight.drainedBytes({ ...PATIENCE, ...changes }, nowMs)

  beforeEach(() => {
    for (let ms = 3; ms < 10; ms++) sendTen(ms)
    report(0, 100, 10)
  })

  test('lets packets leave the network at the rate from before', () => {
    expect([10, 15, 30, 1_000].map(ms => drainedBytes(ms))).toEqual([0, 500, 2_000, 10_000])
  })

  test('does not excuse the others', () => {
    sendTen(995)
    expect(drainedBytes(1_000)).toBe(10_000)
  })

  test('gets no more than its buffer holds during a brief silence', () => {
    expect([100, 111].map(ms => drainedBytes(ms, { bufferBytes: 3_000 }))).toEqual([2_000, 3_100])
  })

  test('works off its backlog at half of its rate once it answers, and is not excused meanwhile', () => {
    expect(drainedBytes(60)).toBe(5_000)
    report(1, 10, 60)
    expect(drainedBytes(500)).toBe(5_000)
    report(1, 30, 500)
    expect(drainedBytes(500)).toBe(6_000)
    report(1, 100, 501)
    expect([drainedBytes(501), flight.hasSilent]).toEqual([10_000, false])
  })

  test('stays silent if it only reports packets that requested nothing', () => {
    drainedBytes(20)
    report(1, 5, 20, 0, BELATED)
    expect(drainedBytes(60)).toBe(5_000)
  })

  test.each([
    ['has dozed', 0.1, 0.9],
    ['is behind a queue', 20, 180],
  ])('and that %s has the delay of its catching up', (_, stepMs, delayMs) => {
    drainedBytes(300)
    for (let i = 0; i < 10; i++) {
      expect(flight.takeRound()).toBeNull()
      report(1, 10 * (i + 1), 300 + i * stepMs)
    }
    // The other receiver has no delay beyond its stall.
    expect(flight.takeRound()!.delayMs).toBeCloseTo(delayMs)
  })
})

describe('a report that was held back', () => {
  test.each([
    [17, 3],
    [Number.NaN, 20],
    [-5, 20],
  ])('for %f ms makes a delay of %i ms', (held, delayMs) => {
    report(0, 10, 2)
    report(1, 10, 20, 0, { held })
    expect(flight.takeRound()).toMatchObject({ delayMs, stallMs: 0 })
  })
})

describe('a report that replaces a lost one', () => {
  test('shows neither a delay nor a stall', () => {
    report(0, 10, 2)
    report(1, 30, 40, 0, BELATED)
    expect(flight.takeRound()).toMatchObject({ delayMs: 2, stallMs: 0 })
  })

  test.each([
    [0, 20],
    [2, 2],
  ])('with five losses, where the others have %i, makes a delay of %i ms', (missed, delayMs) => {
    start(3)
    for (const receiver of [0, 1]) report(receiver, 10, 2, missed)
    report(2, 10, 20, 5, BELATED)
    expect(flight.takeRound()).toMatchObject({ delayMs, lost: 5 })
  })
})
