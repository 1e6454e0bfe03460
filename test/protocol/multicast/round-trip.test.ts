import { describe, expect, test } from 'vitest'
import { RoundTrip } from '../../../src/protocol/multicast/round-trip.js'

const half = () => 2 ** 31

describe("the group's round trip", () => {
  test('is the first measurement, then rises at once and falls slowly', () => {
    const roundTrip = new RoundTrip(11, half)
    expect(roundTrip.groupMs).toBe(10)
    roundTrip.addSample(1, 20)
    expect(roundTrip.groupMs).toBe(20)
    roundTrip.addSample(1, 40)
    expect(roundTrip.groupMs).toBe(35)
    roundTrip.addSample(1, 15)
    expect(roundTrip.groupMs).toBe(30)
  })

  test('is that of the farthest member, which changes neither the typical one nor those of the others', () => {
    const roundTrip = new RoundTrip(11, half, 5)
    for (const [rank, ms] of [2, 30, 3].entries()) roundTrip.addSample(rank, ms)
    expect([roundTrip.groupMs, roundTrip.typicalMs]).toEqual([30, 3])
    expect([0, 1, 4, 10].map(rank => roundTrip.toMs(rank))).toEqual([2, 30, 3, 3])
  })

  test('hardly follows one stall, and follows a slow network up to 250 ms', () => {
    const roundTrip = new RoundTrip(11, half)
    for (const ms of [1, 2_000]) for (let rank = 1; rank < 11; rank++) roundTrip.addSample(rank, ms)
    expect(roundTrip.groupMs).toBeLessThan(4)
    for (let beat = 0; beat < 12; beat++) roundTrip.addSample(1, 400)
    expect(roundTrip.groupMs).toBeCloseTo(250, 0)
  })

  test('carries over to the next view, without the members that have left', () => {
    const [former, next] = [new RoundTrip(3, half), new RoundTrip(3, half)]
    former.addSample(1, 30)
    former.addSample(2, 4)
    next.inherit(former, rank => [0, 2, -1][rank])
    expect([next.longestMs, next.toMs(1)]).toEqual([4, 4])
  })

  test('is never below the resolution of a timer', () => {
    const roundTrip = new RoundTrip(2, half)
    roundTrip.addSample(1, 0.05)
    expect(roundTrip.groupMs).toBe(1)
  })
})

describe('the timeout of a repair', () => {
  test('is three round trips of the group before the first repair is measured', () => {
    const roundTrip = new RoundTrip(4, half)
    roundTrip.addSample(1, 20)
    expect(roundTrip.timeoutMs(0)).toBe(60)
  })

  // RFC 6298, section 2: (2.2) SRTT = R, RTTVAR = R/2, RTO = SRTT + max(G, 4 RTTVAR); (2.3) RTTVAR first, then SRTT.
  test('follows RFC 6298 from the first measurement on', () => {
    const roundTrip = new RoundTrip(4, half)
    roundTrip.onRepaired(8)
    expect(roundTrip.timeoutMs(0)).toBe(8 + 4 * 4)
    roundTrip.onRepaired(16)
    expect(roundTrip.timeoutMs(0)).toBe(9 + 4 * 5)
  })

  test('is at least a tick above the measured time if repairs never vary, and has a minimum if they are fast', () => {
    const roundTrip = new RoundTrip(4, half)
    for (let i = 0; i < 100; i++) roundTrip.onRepaired(8)
    expect(roundTrip.timeoutMs(0)).toBeCloseTo(9, 6)
    const fast = new RoundTrip(4, half)
    for (let i = 0; i < 100; i++) fast.onRepaired(0.2)
    expect(fast.timeoutMs(0)).toBe(2)
  })

  test('is the same for three rounds, then doubles with each round up to a maximum, which a long path may exceed', () => {
    const roundTrip = new RoundTrip(4, half)
    roundTrip.onRepaired(8)
    expect([0, 1, 2, 3, 4, 5, 6, 400].map(round => roundTrip.timeoutMs(round))).toEqual([
      24, 24, 24, 48, 96, 192, 250, 250,
    ])
    const far = new RoundTrip(4, half)
    far.onRepaired(400)
    expect([0, 3, 9].map(round => far.timeoutMs(round))).toEqual([1200, 1200, 1200])
  })

  test('ignores a repair that was read after the process had slept', () => {
    const roundTrip = new RoundTrip(4, half)
    roundTrip.onRepaired(8)
    roundTrip.onRepaired(10_000)
    expect(roundTrip.timeoutMs(0)).toBe(24)
  })

  // RFC 6298, section 5: (5.5) back off the timer; (5.7) until there is a measurement of data that was sent once.
  test('doubles for new gaps too after every eight timeouts without a measurement', () => {
    const roundTrip = new RoundTrip(4, half)
    roundTrip.onRepaired(8)
    for (let i = 0; i < 7; i++) roundTrip.onTimeout()
    expect(roundTrip.timeoutMs(0)).toBe(24)
    roundTrip.onTimeout()
    expect([0, 3, 4].map(round => roundTrip.timeoutMs(round))).toEqual([48, 48, 96])
    for (let i = 0; i < 8; i++) roundTrip.onTimeout()
    expect(roundTrip.timeoutMs(0)).toBe(96)
    roundTrip.onRepaired(8)
    expect(roundTrip.timeoutMs(0)).toBe(8 + 4 * 3)
    for (let i = 0; i < 7; i++) roundTrip.onTimeout()
    expect(roundTrip.timeoutMs(0)).toBe(20)
  })

  test('is always bounded, and recovers at once', () => {
    const roundTrip = new RoundTrip(4, half)
    roundTrip.onRepaired(8)
    for (let i = 0; i < 50_000; i++) roundTrip.onTimeout()
    expect(roundTrip.timeoutMs(0)).toBe(250)
    roundTrip.onRepaired(8)
    expect(roundTrip.timeoutMs(0)).toBe(20)
  })
})

describe('the random wait', () => {
  test('applies to groups of more than eight members', () => {
    expect(new RoundTrip(8, half).suppresses).toBe(false)
    expect(new RoundTrip(9, half).suppresses).toBe(true)
  })

  /** RFC 5401, section 3.2.2, literally: maxTime is K * GRTT, and the sender does not belong to the group. */
  function rfc5401(uniform: number, maxTime: number, groupSize: number): number {
    const lambda = Math.log(groupSize) + 1
    const x = (uniform * lambda) / maxTime + lambda / (maxTime * (Math.exp(lambda) - 1))
    return (maxTime / lambda) * Math.log(x * (Math.exp(lambda) - 1) * (maxTime / lambda))
  }

  test('before a repair is that of RFC 5401 with K = 4', () => {
    for (const members of [2, 11, 101, 1001]) {
      for (const word of [0, 1, 2 ** 30, 2 ** 31, 2 ** 32 - 1]) {
        const roundTrip = new RoundTrip(members, () => word)
        roundTrip.addSample(1, 20)
        expect(roundTrip.repairBackoffMs()).toBeCloseTo(rfc5401(word / 2 ** 32, 80, members - 1), 6)
      }
    }
  })

  test.each([
    [9, [0, 20]],
    [13, [0, 20]],
    [14, [0, 20, 40]],
    [301, [0, 20, 40]],
    [302, [0, 20, 40, 60]],
    [4096, [0, 20, 40, 60]],
  ])('before a NACK among %i members is a whole number of round trips', (members, waitsMs) => {
    const draws = [0, 2 ** 24, 2 ** 26, 2 ** 28, 2 ** 30, 2 ** 32 - 1].map(word => {
      const roundTrip = new RoundTrip(members, () => word)
      roundTrip.addSample(1, 20)
      return roundTrip.backoffTrips() * roundTrip.toMs(1)
    })
    expect([...new Set(draws)]).toEqual(waitsMs)
  })

  test('before a repair is between 0 and four round trips, and usually long', () => {
    const draws = Array.from({ length: 1000 }, (_, i) => {
      const roundTrip = new RoundTrip(101, () => Math.floor(((i + 0.5) / 1000) * 2 ** 32))
      roundTrip.addSample(1, 20)
      return roundTrip.repairBackoffMs()
    })
    expect(draws[0]).toBeGreaterThanOrEqual(0)
    expect(draws[0]).toBeLessThan(5)
    expect(draws[500]).toBeGreaterThan(60)
    expect(draws[999]).toBeLessThan(80)
  })
})
