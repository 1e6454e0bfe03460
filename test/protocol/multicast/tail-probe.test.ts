import { expect, test } from 'vitest'
import { TailProbe } from '../../../src/protocol/multicast/tail-probe.js'
import { STATUS_MS } from '../../../src/wire/timing.js'

/** The times of the first `count` tail probes from `fromMs` on, if `pollSend` is called at each deadline. */
function announcements(announcer: TailProbe, count: number, roundTripMs = 1): number[] {
  const times: number[] = []
  while (times.length < count) {
    const atMs = announcer.deadlineMs
    expect(announcer.pollSend(atMs, roundTripMs)).toBe(true)
    times.push(atMs)
  }
  return times
}

test('while its window is closed, the sender sends tail probes at growing intervals, finally one in each status interval', () => {
  const announcer = new TailProbe()
  announcer.onSent(1000, true)
  const times = announcements(announcer, 12)
  const intervals = times.map((atMs, i) => atMs - (times[i - 1] ?? 1000))
  expect(intervals).toEqual([1, 2, 4, 8, 16, 32, 64, 128, STATUS_MS, STATUS_MS, STATUS_MS, STATUS_MS])
})

test('a tail probe is not sent before its time', () => {
  const announcer = new TailProbe()
  announcer.onSent(1000, true)
  expect(announcer.pollSend(1000.9, 1)).toBe(false)
  expect(announcer.pollSend(1001, 1)).toBe(true)
  expect(announcer.pollSend(1001, 1)).toBe(false)
})

test('every new packet restarts the intervals, so there is no tail probe during a burst', () => {
  const announcer = new TailProbe()
  announcer.onSent(1000, true)
  announcements(announcer, 5)
  announcer.onSent(1040, true)
  announcer.onSent(1040.5, true)
  expect(announcer.pollSend(1041, 1)).toBe(false)
  expect(announcements(announcer, 2)).toEqual([1041.5, 1043.5])
})

test('there is no tail probe before the first packet, nor after all members have every packet', () => {
  const announcer = new TailProbe()
  expect(announcer.pollSend(1e9, 1)).toBe(false)
  announcer.onSent(1000, true)
  announcer.stop()
  expect(announcer.pollSend(1e9, 1)).toBe(false)
})

test.each([
  ['a lone packet', [0], [10, 30]],
  ['a fast feed', [-4, -2, 0], [10, 30]],
  ['a steady feed', [-40, -20, 0], [30, 90]],
  ['a slow feed', [-200, -100, 0], [10, 30]],
])('while the window is open, probes begin later: %s', (_, sentAtMs, probedAtMs) => {
  const probe = new TailProbe()
  for (const atMs of sentAtMs) probe.onSent(atMs)
  expect(announcements(probe, 2)).toEqual(probedAtMs)
})

test('a probe is not repeated before its answer can arrive', () => {
  const probe = new TailProbe()
  probe.onSent(0, true)
  expect(announcements(probe, 3, 40)).toEqual([1, 41, 121])
})

test.each([
  [1, [10, 110]],
  [3, [1, 110]],
])('a NACK brings the probes of only the next train forward: %i packets', (packets, probedAtMs) => {
  const probe = new TailProbe()
  probe.onNack()
  for (const [i, atMs] of [0, 100].entries()) {
    probe.onSent(atMs, false, 0, packets)
    expect(probe.deadlineMs).toBe(probedAtMs[i])
  }
})
