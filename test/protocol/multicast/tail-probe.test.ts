import { expect, test } from 'vitest'
import { LOSSY_MS, TailProbe, UNTRIED_MS } from '../../../src/protocol/multicast/tail-probe.js'
import { STATUS_MS } from '../../../src/wire/timing.js'

/** The times of the first `count` tail probes from `fromMs` on, if `due` is called at each deadline. */
function announcements(announcer: TailProbe, count: number): number[] {
  const times: number[] = []
  while (times.length < count) {
    const atMs = announcer.deadlineMs
    expect(announcer.due(atMs)).toBe(true)
    times.push(atMs)
  }
  return times
}

test('after a burst the sender sends tail probes at growing intervals, finally one in each status interval', () => {
  const announcer = new TailProbe()
  announcer.onSent(1000)
  const times = announcements(announcer, 12)
  const intervals = times.map((atMs, i) => atMs - (times[i - 1] ?? 1000))
  expect(intervals).toEqual([1, 2, 4, 8, 16, 32, 64, 128, STATUS_MS, STATUS_MS, STATUS_MS, STATUS_MS])
})

test('a tail probe is not sent before its time', () => {
  const announcer = new TailProbe()
  announcer.onSent(1000)
  expect(announcer.due(1000.9)).toBe(false)
  expect(announcer.due(1001)).toBe(true)
  expect(announcer.due(1001)).toBe(false)
})

test('every new packet restarts the intervals, so there is no tail probe during a burst', () => {
  const announcer = new TailProbe()
  announcer.onSent(1000)
  announcements(announcer, 5)
  announcer.onSent(1040)
  announcer.onSent(1040.5)
  expect(announcer.due(1041)).toBe(false)
  expect(announcements(announcer, 2)).toEqual([1041.5, 1043.5])
})

test('there is no tail probe before the first packet, nor after all members have every packet', () => {
  const announcer = new TailProbe()
  expect(announcer.due(1e9)).toBe(false)
  announcer.onSent(1000)
  announcer.stop()
  expect(announcer.due(1e9)).toBe(false)
})

test('probes begin later while nothing is lost and the window is open', () => {
  const probe = new TailProbe()
  const delaysAt = (nowMs: number, isHeld = false) => {
    probe.onSent(nowMs, isHeld)
    return announcements(probe, 2).map(atMs => atMs - nowMs)
  }
  expect(delaysAt(0)).toEqual([1, 3])
  expect(delaysAt(UNTRIED_MS)).toEqual([10, 30])
  expect(delaysAt(2_000, true)).toEqual([1, 3])
  probe.onNack(3_000)
  expect(delaysAt(2_900 + LOSSY_MS)).toEqual([1, 3])
  expect(delaysAt(3_000 + LOSSY_MS)).toEqual([10, 30])
})
