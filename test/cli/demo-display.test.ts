import type { WriteStream } from 'node:tty'
import { stripVTControlCharacters } from 'node:util'
import { expect, it } from 'vitest'
import { DemoDisplay } from '../../src/cli/demo/display.js'
import type { DemoMember } from '../../src/cli/demo/member.js'
import type { Account, DemoProof } from '../../src/cli/demo/proof.js'

const MEMBERS = 16
const SENT = 57_600_000

/** A member after an hour at a high rate. Each name is longer than a line. */
function busyMember(_: unknown, i: number): DemoMember {
  const name = `${i}-${'long'.repeat(20)}`
  const views = [1, 123_456].map(id => ({ id, members: [{ name, voter: id === 1 }], transfer: id === 1 ? [] : [name] }))
  const stats = { nacksSent: 12_345_678, repairsSent: 12_345_678 }
  return { name, views, view: views[1], sent: SENT, deliveredCount: MEMBERS * SENT, stats } as unknown as DemoMember
}

const account = (digest: string): Account => ({ count: MEMBERS * SENT, digest, senders: {} })

/** Everything that the demo prints about `members`, as lines without colours. */
function shown(members: DemoMember[], proof: DemoProof, isTTY: boolean): string[] {
  let text = ''
  const stream = { isTTY, write: (more: string) => (text += more) } as unknown as WriteStream
  const display = new DemoDisplay({ members: MEMBERS, seconds: 3600, loss: 0.123 }, members, stream)
  display.start()
  display.event(`${members[0].name} is killed (kill -9)`)
  display.end(proof)
  return stripVTControlCharacters(text).split('\n')
}

it.each([
  ['on a terminal', true],
  ['when piped', false],
])('every line fits 80 columns %s, with long names and high rates', (_, isTTY) => {
  const members = Array.from({ length: MEMBERS }, busyMember)
  const views = new Map([[123_456, new Map(members.map(member => [member, account('0123456789abcdef')]))]])
  const faults = [`${members[0].name} and ${members[1].name} differ in view 123456`]
  for (const found of [[], faults]) {
    const proof = { views, sequences: new Map(), sent: MEMBERS * SENT, lost: SENT, faults: found }
    const lines = shown(members, proof, isTTY)
    expect(lines.length).toBeGreaterThan(MEMBERS)
    expect(lines.filter(line => line.length > 80)).toEqual([])
  }
})

it('a view has a row for each digest, with the members that have it', () => {
  const members = ['violin', 'viola', 'cello'].map(name => ({ name, views: [], stats: null }) as unknown as DemoMember)
  const [violin, viola, cello] = members
  const views = new Map([
    [1, new Map([violin, viola].map(member => [member, account('aaaa')]))],
    [2, new Map([violin, viola, cello].map(member => [member, account(member === viola ? 'bbbb' : 'aaaa')]))],
  ])
  const lines = shown(members, { views, sequences: new Map(), sent: 0, lost: 0, faults: ['viola differs'] }, false)
  const rows = lines.filter(line => /(aaaa|bbbb) /.test(line)).map(line => line.trim().split(/ +/))
  expect(rows.map(([view, , digest, ...names]) => [view, digest, ...names])).toEqual([
    ['1', 'aaaa', 'violin', 'viola'],
    ['2', 'aaaa', 'violin', 'cello'],
    ['2', 'bbbb', 'viola'],
  ])
  expect(lines).toContain('FAILED')
})

it('each view has its cause, from a member that was in the view before it', () => {
  const view = (id: number, names: string, transfer: string, departures: object[] = []) => {
    const members = names.split(' ').map(name => ({ name: name.replace('?', ''), voter: !name.endsWith('?') }))
    return { id, members, transfer: transfer.split(' ').filter(Boolean), departures }
  }
  const left = [
    { name: 'viola', reason: 'excluded' },
    { name: 'oboe', reason: 'graceful' },
  ]
  const violin = [
    view(1, 'violin', ''),
    view(2, 'violin viola? oboe?', 'violin'),
    view(3, 'violin viola oboe', 'violin viola oboe'),
    view(4, 'violin', 'violin', left),
  ]
  const members = [[view(2, 'violin viola? oboe?', '')], violin].map(
    views => ({ name: 'any', views, stats: null }) as unknown as DemoMember,
  )
  const lines = shown(members, { views: new Map(), sequences: new Map(), sent: 0, lost: 0, faults: [] }, false)
  expect(lines.flatMap(line => /^ +because (.*)/.exec(line)?.[1] ?? [])).toEqual([
    'violin created the group',
    'viola and oboe joined',
    'viola and oboe became voters',
    'viola was excluded; oboe left gracefully',
  ])
})
