import { expect, test } from 'vitest'
import { mapMachine } from '../../src/services/machines/map.js'

let nowMs = 0
/** By this clock, every entry in the log is overdue. */
const machine = mapMachine({ now: () => nowMs, timeOfDay: () => 1e6 })

/** Applies one write for each letter: `l` from the log, and `r` as it is delivered. */
function copyAfter(sources: string, entries = machine.initial()) {
  for (const source of sources) {
    const id = entries.lastTimerId + 1
    entries.timers.hasRun ||= source === 'r'
    const { apply } = source === 'l' ? machine.inReplay! : machine
    apply(entries, { set: `k${id}`, value: 1, ttl: [1_000, id] }, { version: id } as never)
  }
  return entries
}

const duesOf = (entries: ReturnType<typeof copyAfter>) => [...entries.values()].map(({ timer }) => timer!.dueMs)

test('a copy counts as timed by the log until the last such timer is gone', () => {
  const entries = copyAfter('llr')
  expect(entries.timers.loggedId).toBe(2)
  entries.remove('k2', 'write')
  expect(entries.timers.loggedId).toBe(2)
  entries.remove('k1', 'write')
  expect(entries.timers.loggedId).toBe(0)
})

test('a copy with running timers gives a missed entry its whole time', () => {
  nowMs = 0
  const entries = copyAfter('rl')
  expect([entries.timers.loggedId, duesOf(entries)]).toEqual([0, [1_000, 1_000]])
})

test('so does a copy whose own timers have all ended', () => {
  nowMs = 0
  const entries = copyAfter('r')
  nowMs = 5_000
  entries.remove('k1', 'expired')
  copyAfter('l', entries)
  expect([entries.timers.loggedId, duesOf(entries)]).toEqual([0, [6_000]])
})

test('a replaced copy hands on its running timers', () => {
  nowMs = 0
  const former = copyAfter('r')
  nowMs = 400
  const entries = copyAfter('ll')
  Array.from(entries.timers.inherit(former.timers, 0, nowMs))
  expect([entries.timers.loggedId, duesOf(entries), entries.timers.firstDueMs]).toEqual([0, [1_000, 1_400], 1_000])
})

test('the timers in the snapshot of a copy that is timed by the log are no better', () => {
  const { timers } = copyAfter('rrr')
  Array.from(timers.inherit(undefined, 2, nowMs))
  expect(timers.loggedId).toBe(2)
})
