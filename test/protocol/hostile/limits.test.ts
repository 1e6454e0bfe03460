import { describe, expect, test } from 'vitest'
import { ControlReader } from '../../../src/wire/control-codec.js'
import { MEMBERS_MAX } from '../../../src/wire/limits.js'
import { Story } from '../scenarios/story.js'
import { invented } from './attack.js'
import { control } from './forge.js'

const OUTSIDER = { address: '203.0.113.9', port: 40_000 }

/** The coordinator receives `count` requests of the outsider right after each packet of that kind. */
function floodAfter(story: Story, kind: string, name: string, count: number): void {
  const member = { name, incarnation: invented(0), ...OUTSIDER, packetBytes: 512 }
  const [request] = control('test', { join: { member, padding: new Uint8Array(64) } })
  story.losing(({ is, to }) => {
    if (is !== kind || to !== 'a') return false
    story.in(1, () => {
      for (let i = 0; i < count; i++) story.member('a').arrive(request, OUTSIDER, story.nowMs)
    })
    return false
  })
}

describe('one endpoint cannot displace', () => {
  test('the invitation of a joiner', { tags: 'slow' }, () => {
    const story = new Story()
    const [a] = story.group('a', 'b')
    floodAfter(story, 'join', 'invented', MEMBERS_MAX)
    story.start('c')
    story.until(() => a.view === 'a b c', 300)
  })

  test('the probe that shows that the name of a joiner is in use', () => {
    const story = new Story()
    story.group('a', 'b')
    floodAfter(story, 'join', 'b', 100)
    const [twin] = story.start('b')
    story.until(() => twin.log.includes('closed ERR_TUTTI_NAME'), 300)
  })

  test('the unfinished control message of another one', () => {
    const reader = new ControlReader()
    const member = { address: '10.0.0.1', port: 7_475 }
    const fragments = (nonce: number) => control('test', { survey: { nonce, padding: new Uint8Array(2_000) } })
    const [first, last] = fragments(1)
    reader.read(first, 0, member)
    for (let nonce = 2; nonce < 200; nonce++) reader.read(fragments(nonce)[0], 0, OUTSIDER)
    expect(reader.read(last, 0, member)?.survey?.nonce).toBe(1)
  })
})

test('a member keeps no fragment of a control message that is too long for its view', () => {
  const story = new Story()
  const [a] = story.group('a', 'b', 'c')
  const fragments = control('test', { survey: { padding: new Uint8Array(300_000) } })
  for (const fragment of fragments) a.arrive(fragment, OUTSIDER)
  story.run(1)
  expect(a.engine.counters.droppedFrom['203.0.113.9 40000']).toBe(fragments.length)
})

test('a member does not decode a control packet that is longer than its own packets can be', () => {
  const story = new Story()
  const [a] = story.group('a')
  a.arrive(control('test', { survey: { padding: new Uint8Array(50_000) } }, { partBytes: 60_000 })[0], OUTSIDER)
  story.run(1)
  expect(a.engine.counters.dropped).toEqual({ malformed: 1 })
})
