import { describe, expect, test } from 'vitest'
import { RoundTrip } from '../../../src/protocol/multicast/round-trip.js'
import { SafeReports } from '../../../src/protocol/view/safe-reports.js'
import { plus } from '../../../src/wire/seqno.js'

const BEFORE = -17

function roundTripOf(ms: number): RoundTrip {
  const roundTrip = new RoundTrip(3, () => 0)
  roundTrip.adopt(1, ms)
  return roundTrip
}

describe('a member says what it holds', () => {
  test('when a packet that is to be safe has come, and when it is asked, once each', () => {
    const watch = new SafeReports(BEFORE, roundTripOf(0.2))
    expect(watch.pollReport(false, false, 0)).toBe(false)
    expect(watch.pollReport(true, false, 0)).toBe(true)
    expect(watch.pollReport(false, false, 0)).toBe(false)
    watch.isRequested = true
    expect(watch.pollReport(false, false, 4)).toBe(true)
    expect(watch.pollReport(false, false, 4)).toBe(false)
    expect(watch.deadlineMs).toBe(Number.POSITIVE_INFINITY)
  })

  test('but only once for requests that arrive together', () => {
    const watch = new SafeReports(BEFORE, roundTripOf(20))
    watch.pollReport(true, false, 0)
    const answered = [5, 60, 61, 80, 180].filter(ms => {
      watch.isRequested = true
      return watch.pollReport(false, false, ms)
    })
    expect(answered).toEqual([60, 180])
  })

  test('and again while something here waits, at growing intervals, each time asking for the others’ word', {
    tags: 'slow',
  }, () => {
    const watch = new SafeReports(BEFORE, roundTripOf(0.2))
    expect(watch.pollReport(true, true, 100)).toBe(true)
    expect(watch.asks).toBe(false)
    const asked: number[] = []
    for (let ms = 101; ms < 2_000; ms++) {
      expect(watch.deadlineMs).toBeGreaterThanOrEqual(ms)
      if (watch.pollReport(false, true, ms)) asked.push(ms)
      expect(watch.asks).toBe(asked.at(-1) === ms)
    }
    const gaps = asked.map((ms, i) => ms - (asked[i - 1] ?? 100))
    expect(gaps.slice(0, 4)).toEqual([4, 8, 16, 32])
    expect(Math.max(...gaps)).toBeLessThanOrEqual(250)
  })

  test.each([
    [20, 60],
    [200, 250],
  ])('with a round trip of %i ms, not before %i ms', (roundTripMs, waitMs) => {
    const watch = new SafeReports(BEFORE, roundTripOf(roundTripMs))
    watch.pollReport(true, true, 0)
    expect(watch.deadlineMs).toBe(waitMs)
  })

  test('until nothing waits any more', () => {
    const watch = new SafeReports(BEFORE, roundTripOf(0.2))
    watch.pollReport(true, true, 0)
    expect(watch.deadlineMs).toBe(4)
    watch.pollReport(false, false, 1)
    expect(watch.deadlineMs).toBe(Number.POSITIVE_INFINITY)
    // The next one is asked for as soon as the first was.
    watch.pollReport(true, true, 10)
    expect(watch.deadlineMs).toBe(14)
  })
})

describe('a sender tells all that they hold its stream', () => {
  test('once for each packet that is to be safe', () => {
    const watch = new SafeReports(BEFORE, roundTripOf(0.2))
    expect(watch.advanceStable(plus(BEFORE, 5), BEFORE)).toBe(false)
    expect(watch.advanceStable(plus(BEFORE, 5), plus(BEFORE, 3))).toBe(true)
    expect(watch.advanceStable(plus(BEFORE, 9), plus(BEFORE, 3))).toBe(false)
    expect(watch.advanceStable(plus(BEFORE, 9), plus(BEFORE, 12))).toBe(true)
    expect(watch.advanceStable(plus(BEFORE, 20), plus(BEFORE, 12))).toBe(true)
    expect(watch.advanceStable(plus(BEFORE, 20), plus(BEFORE, 12))).toBe(false)
  })

  test('and whenever somebody asks, also of packets that need not be safe themselves', () => {
    const watch = new SafeReports(BEFORE, roundTripOf(0.2))
    watch.onStableRequest()
    expect([watch.takeStableRequest(), watch.takeStableRequest()]).toEqual([true, false])
  })
})
