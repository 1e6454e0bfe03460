import { expect, test } from 'vitest'
import { victimsOf } from './fault.js'
import { HOSTS, membersOn, PROGRAMS, type Program, usesMulticast } from './layout.js'
import { scheduleOf } from './schedule.js'

const schedulesOf = (program: Program) => Array.from({ length: 100 }, (_, seed) => scheduleOf(seed, program, 30))
const faultsOf = (program: Program) => schedulesOf(program).flatMap(({ episodes }) => episodes.flat())
const distinct = <T>(values: T[]): T[] => [...new Set(values)].sort()

test.each(PROGRAMS)('%s: the seed fixes the schedule', program => {
  expect(scheduleOf(7, program, 30)).toEqual(scheduleOf(7, program, 30))
  expect(scheduleOf(7, program, 30).episodes).not.toEqual(scheduleOf(8, program, 30).episodes)
  expect(scheduleOf(7, program, 1).episodes).toHaveLength(1)
})

test.each(PROGRAMS)('%s: every fault occurs, also two at once and for longer than a majority may wait', program => {
  const timed = faultsOf(program)
  const kinds =
    'address-changed address-renewed carrier firewall interface-deleted kill no-arp pause reboot rolling-restart'
  const expected = [
    ...kinds.split(' '),
    ...(usesMulticast(program) ? ['forgetful-switch'] : []),
    ...(program === 'lan' ? [] : ['damage']),
    ...(program === 'served' ? ['new-disks'] : []),
  ]
  expect(distinct(timed.map(({ fault }) => fault.kind))).toEqual(expected.sort())
  const firewalls = timed.flatMap(({ fault }) => (fault.kind === 'firewall' ? fault.incoming + fault.outgoing : []))
  expect(distinct(firewalls)).toHaveLength(8)
  expect(timed.some(({ forMs }) => forMs > 13_000)).toBe(true)
  expect(timed.filter(({ fault, forMs }) => fault.kind === 'carrier' && (forMs < 200 || forMs > 10_000))).toEqual([])
  const schedules = schedulesOf(program)
  expect(
    schedules.some(({ episodes: [[first, second]] }) => second?.afterMs < first.forMs && !second.hitsRecovery),
  ).toBe(true)
  expect(timed.some(({ hitsRecovery }) => hitsRecovery)).toBe(true)
  expect(schedules.some(({ lateLinks }) => lateLinks !== undefined)).toBe(true)
})

test.each(PROGRAMS)('%s: a host has one or two members, some without koffi', program => {
  const layouts = schedulesOf(program).map(({ layout }) => layout)
  expect(distinct(layouts.flatMap(layout => HOSTS.map(host => membersOn(layout, [host]).length)))).toEqual([1, 2])
  expect(distinct(layouts.flatMap(({ members }) => members.map(({ hasKoffi }) => hasKoffi)))).toEqual([false, true])
})

test.each(PROGRAMS)('%s: only clients are masqueraded, and one of them always is', program => {
  const masqueraded = schedulesOf(program).map(({ layout }) => layout.members.filter(each => each.isMasqueraded))
  expect(distinct(masqueraded.map(({ length }) => length))).toEqual(program === 'served' ? [1, 2, 3] : [0])
  expect(distinct(masqueraded.flat().map(({ name }) => name))).toEqual(program === 'served' ? ['d', 'e', 'f'] : [])
})

test('without logs, an episode kills only a minority', () => {
  for (const { layout, episodes } of schedulesOf('lan')) {
    for (const episode of episodes) {
      const kills = episode.filter(({ fault }) => fault.kind === 'kill' || fault.kind === 'reboot')
      expect(2 * kills.flatMap(({ fault }) => victimsOf(fault, layout)).length).toBeLessThan(layout.members.length)
    }
  }
})

test('two servers keep the addresses that `peers` lists', () => {
  for (const { episodes } of schedulesOf('production')) {
    const moved = episodes.flat().flatMap(({ fault }) => (fault.kind === 'address-changed' ? fault.host : []))
    expect(distinct(moved).length).toBeLessThanOrEqual(1)
  }
})
