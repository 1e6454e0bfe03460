import { beforeEach, expect, test } from 'vitest'
import { ALL_IDS } from '../../src/services/machines/id-ranges.js'
import { mapMachine } from '../../src/services/machines/map.js'

let nowMs = 0
beforeEach(() => {
  nowMs = 0
})
const machine = mapMachine({ now: () => nowMs })
/** By this clock, the entry with the id n has n ms left. */
const fromLog = machine.inReplay!(() => 0)

/** Applies one write for each letter: `l` from the log, and `r` as it is delivered. */
function copyAfter(sources: string, entries = machine.initial()) {
  for (const source of sources) {
    const id = entries.lastTimerId + 1
    const { apply } = source === 'l' ? fromLog : machine
    apply(entries, { set: `k${id}`, value: 1, ttl: [1_000, id] }, { version: id, from: { name: 'a' } } as never)
  }
  return entries
}

type Entries = ReturnType<typeof copyAfter>
const duesOf = (entries: Entries) => [...entries.values()].map(({ timer }) => timer!.dueMs)
const rangesOf = ({ timers }: Entries) => timers.loggedIds.map(range => range.join('-')).join()
const idsOf = (timers: readonly { id: number }[]) => timers.map(({ id }) => id).sort()

test('a copy has a range of logged timers for each absence, until the last such timer is gone', () => {
  const entries = copyAfter('rllrl')
  expect([rangesOf(entries), duesOf(entries)]).toEqual(['2-3,5-5', [1_000, 2, 3, 1_000, 5]])
  for (const key of ['k2', 'k5']) entries.remove(key, 'write')
  expect(rangesOf(entries)).toBe('2-3,5-5')
  entries.remove('k3', 'write')
  expect(rangesOf(entries)).toBe('')
  expect(rangesOf(copyAfter('l', entries))).toBe('6-6')
})

test('the ranges of many absences are joined', () => {
  const { loggedIds } = copyAfter('lr'.repeat(20)).timers
  expect([loggedIds.length, loggedIds[0], loggedIds.at(-1)]).toEqual([16, [1, 9], [39, 39]])
})

test('a replaced copy hands on its running timers, and only those', () => {
  const former = copyAfter('lr')
  nowMs = 400
  const entries = copyAfter('lll')
  Array.from(entries.timers.inherit(former.timers, entries.timers.loggedIds))
  expect([rangesOf(entries), duesOf(entries)]).toEqual(['1-1,3-3', [401, 1_000, 403]])
  expect(idsOf(entries.timers.endedRunning(1_000, 9, ALL_IDS))).toEqual([2])
})

test('a timer of another history is not handed on', () => {
  const former = copyAfter('rr')
  Object.assign(former.timers.get(2)!, { untilMs: 77 })
  const entries = copyAfter('ll')
  Array.from(entries.timers.inherit(former.timers, entries.timers.loggedIds))
  expect([rangesOf(entries), duesOf(entries)]).toEqual(['2-2', [1_000, 2]])
})

test('beside release 0.11, a missed entry gets its whole time', () => {
  const former = copyAfter('r')
  const entries = copyAfter('ll')
  Array.from(entries.timers.inherit(former.timers, entries.timers.loggedIds, 400))
  expect([rangesOf(entries), duesOf(entries)]).toEqual(['', [1_000, 1_400]])
})

test('the timers in a snapshot are no better than those of its provider', () => {
  const entries = copyAfter('rrr')
  Array.from(entries.timers.inherit(undefined, [[2, 2]]))
  expect([rangesOf(entries), idsOf(entries.timers.endedLogged(1_000, 9, ALL_IDS))]).toEqual(['2-2', [2]])
})

test('logged timers that another member claims do not hide the later ones', () => {
  expect(idsOf(copyAfter('llllll').timers.endedLogged(9, 2, [[5, 9]]))).toEqual([5, 6])
})
