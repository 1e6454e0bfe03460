import { describe, expect, test } from 'vitest'
import type { Endpoint } from '../../../src/base/types.js'
import { hash32 } from '../../../src/wire/checksum.js'
import { type ControlBody, encodeControl } from '../../../src/wire/control-codec.js'
import { NO_RANK } from '../../../src/wire/header.js'
import { RELEASE } from '../../../src/wire/release.js'
import type { Member } from '../engine/harness.js'
import { Story } from './story.js'

const OUTSIDER: Endpoint = { address: '10.9.9.9', port: 9 }
const GROUP_TAG = hash32(new TextEncoder().encode('test'))

/** All members receive a control message that an outsider has written. @param from  a forged source address */
function forge(members: readonly Member[], body: ControlBody, rank: number, from = OUTSIDER): void {
  const viewTag = rank === NO_RANK ? 0 : members[0].engine.view.tag
  for (const packet of encodeControl(body, { groupTag: GROUP_TAG, viewTag, rank, packetBytes: 512 })) {
    for (const member of members) member.arrive(packet.slice(), from)
  }
}

describe('an outsider that cannot forge its source address', { tags: 'slow' }, () => {
  const cut = [0, 0, 0]
  const forgeries: [name: string, body: ControlBody][] = [
    ['ends the lineage', { decide: { value: { cut, into: new Uint8Array(8) }, settled: true } }],
    ['accuses a member', { suspect: { accused: [1, 2] } }],
    ['declares a member slow', { suspect: { slow: [1] } }],
    ['lets a member leave', { wish: { leave: true } }],
    ['uses up the rounds', { outbid: { ballot: 2 ** 20 * 65_536 } }],
    ['begins a ballot', { prepare: { ballot: 5 * 65_536, heard: [] } }],
  ]
  test.each(forgeries)('%s without effect', (_, body) => {
    const story = new Story()
    const members = story.group('a', 'b', 'c')
    for (let i = 0; i < 50; i++) story.in(i * 10, () => forge(members, body, 0))
    members[1].post(20)
    story.run(1_000)
    for (const member of members) {
      expect(member.view).toBe('a b c')
      expect(member.log.filter(line => line.startsWith('b:'))).toHaveLength(20)
      expect(member.engine.counters.droppedPackets).toBeGreaterThan(0)
      expect(member.engine.counters.droppedFrom['10.9.9.9 9']).toBeGreaterThan(0)
    }
    story.crash('c')
    expect(story.until(() => members[0].view === 'a b')).toBeLessThan(1_000)
  })
})

test('a group that an invented lineage has lured away founds itself again', { tags: 'slow' }, () => {
  const story = new Story()
  const members = story.group('a', 'b', 'c')
  const lineage = new Uint8Array(8)
  const lure = () => {
    forge(members, { hail: { lineage, canDecide: true, view: 1 } }, NO_RANK)
    forge(members, { invite: { nonce: 1, lineage, padding: new Uint8Array(400), release: RELEASE } }, NO_RANK)
  }
  for (let i = 0; i < 10; i++) story.in(i * 20, lure)
  story.until(() => members.every(({ log }) => log.includes('merged lost')))
  expect(story.untilOne('a', 'b', 'c')).toBeLessThan(15_000)
  expect(story.faults).toEqual([])
})

test('a member rejoins if it misses packets that no member can resend, because a forged report released them', () => {
  const story = new Story()
  const members = story.group('a', 'b', 'c')
  const [a, b, c] = members
  const end = story.losing(({ is, from }) => is === 'data' && from === 'a')
  a.post(5)
  story.run(1)
  // The reports seem to come from b and c.
  for (const [rank, { engine }] of [b, c].entries()) {
    forge([a], { report: { received: 0xffffff, consumed: 0xffffff } }, rank + 1, engine.self.endpoint)
  }
  story.run(5)
  end()
  a.post(1)
  story.until(() => b.exclusions.length + c.exclusions.length > 0)
  story.untilOne('a', 'b', 'c')
  a.post(1)
  story.until(() => [b, c].every(({ log }) => log.includes('a: 6.......')))
})
