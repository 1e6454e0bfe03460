import { stripVTControlCharacters } from 'node:util'
import type { MemberReport } from 'tutti'
import type { MemberOverview, Overview } from 'tutti/observe'
import { expect, test } from 'vitest'
import { linesOf } from '../../src/cli/top/lines.js'

const rates = {
  messagesOut: 250_000,
  messagesIn: 1_000_000,
  nacksSent: 1_200,
  nacksSuppressed: 300,
  repairsSent: 0,
  windowClosings: 900,
  droppedPackets: 0,
}

/** @param sending  undefined: the member does not answer */
function member(name: string, rank: number, sending?: MemberReport['sending']): MemberOverview {
  const identity = { name, incarnation: name, endpoint: { address: '10.0.0.1', port: 7475 }, version: '0.3.0' }
  const state = { voter: true, atMs: 0, place: null, waiting: null, counters: rates }
  const report = sending === undefined ? undefined : { ...identity, ...state, sending }
  return { name, rank, isLeader: rank === 0, waitedForBy: [], report, rates: report && rates }
}

const members = [
  member('a-name-that-is-too-long-for-its-column', 0, {
    bytesPerSecond: 11_840_000,
    roundTripMs: 4.256,
    limitedBy: 'network',
  }),
  member('idle', 1, { bytesPerSecond: 0, roundTripMs: null, limitedBy: null }),
  member('silent', 2),
]
const overview: Overview = {
  group: 'orders',
  views: [{ lineage: '', id: 4, members }],
  outside: [],
  waits: [],
  alerts: [],
}

test.each([80, 100, 116, 120])('top shows how each member sends, within %i columns', width => {
  const lines = linesOf(overview, width).map(line => stripVTControlCharacters(line))
  expect(Math.max(...lines.map(({ length }) => length))).toBeLessThanOrEqual(width)
  const at = lines.findIndex(line => line.includes('limited by'))
  expect(lines.slice(at, at + 4).map(line => line.split(/ {2,}/).slice(-3))).toEqual([
    ['send rate', 'round trip', 'limited by'],
    ['11.8 MB', '4.26 ms', 'network'],
    ['0 B', '-', '-'],
    ['-', '-', '-'],
  ])
  expect(lines[at].includes('delivered')).toBe(width >= 116)
})

test('top shows no old figures of a silent member, and an alert stays text', () => {
  const alert = { reason: 'no-answer', members: ['idle'], text: 'No answer from \x1b[2Jidle.', remedy: '' } as const
  const text = linesOf({ ...overview, alerts: [alert] }).join('\n')
  expect(text).toContain('No answer from [2Jidle.')
  expect(text).toMatch(/idle \(no answer\) +- +- /)
})

test('top shows who is relayed, and by which server', () => {
  const sending = { bytesPerSecond: 0, roundTripMs: null, limitedBy: null }
  const withReport = (name: string, rank: number, fields: object) => {
    const row = member(name, rank, sending)
    return { ...row, report: { ...row.report, ...fields } }
  }
  const members = [
    withReport('a', 0, { relayed: ['x'] }),
    withReport('b', 1, {}),
    withReport('x', 2, { voter: false, relayed: ['y', 'z'], relayedOmitted: 27 }),
  ]
  const lines = linesOf({ ...overview, views: [{ lineage: '', id: 4, members }] })
  expect(lines.slice(-3).map(line => stripVTControlCharacters(line))).toEqual([
    '  member  relaying',
    '  a       relays for 1 client: x',
    '  x       is relayed to 29 clients: y, z, ...',
  ])
  expect(linesOf(overview).join()).not.toContain('relay')
})
