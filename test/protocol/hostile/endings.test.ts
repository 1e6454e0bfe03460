import { describe, expect, test } from 'vitest'
import { fromHex } from '../../../src/wire/bytes.js'
import { RELEASE } from '../../../src/wire/release.js'
import { refinished } from '../../wire/reference.js'
import type { Member } from '../engine/harness.js'
import { Story } from '../scenarios/story.js'
import { control } from './forge.js'

/** Packets that end a `join` must not end a member whose application runs already. */

const OUTSIDER = { address: '203.0.113.9', port: 40_000 }

const refusal = ({ engine }: Member) =>
  control('test', { refuse: { incarnation: fromHex(engine.self.incarnation), code: 'ERR_TUTTI_NAME' } })[0]

function otherVersion(): Uint8Array {
  const [packet] = control('test', { hail: {} })
  packet[2]++
  return refinished(packet)
}

describe('members that an invented lineage has lured away found their group again', { tags: 'slow' }, () => {
  test.each([
    ['a refusal', refusal],
    ['a packet of another version', otherVersion],
  ])('after %s', (_, packetFor) => {
    const story = new Story()
    const members = story.group('a', 'b', 'c')
    const lineage = new Uint8Array(8)
    for (const body of [
      { hail: { lineage, canDecide: true, view: 1 } },
      { invite: { nonce: 1, lineage, release: RELEASE } },
    ]) {
      members[0].arrive(control('test', body)[0], OUTSIDER)
    }
    story.until(() => members.every(({ log }) => log.includes('merged lost')))
    for (const member of members) member.arrive(packetFor(member), OUTSIDER)
    expect(story.untilOne('a', 'b', 'c')).toBeLessThan(15_000)
  })
})

test('an excluded member reports the refusal of an outsider, and rejoins', () => {
  const story = new Story()
  const [, , c] = story.group('a', 'b', 'c')
  story.sleeps('c', 2_000)
  const heal = story.losing(({ is }) => is === 'join')
  story.until(() => c.exclusions.length > 0)
  c.arrive(refusal(c), OUTSIDER)
  story.run(100)
  expect(c.engine.status.blocker(story.nowMs)).toEqual({ reason: 'refused', members: [] })
  heal()
  story.untilOne('a', 'b', 'c')
})
