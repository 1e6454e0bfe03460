import { describe, expect, test } from 'vitest'
import type { Member } from '../engine/harness.js'
import { Story } from '../scenarios/story.js'
import { invented } from './attack.js'
import { control } from './forge.js'

/** How many bytes an address receives for each byte that it has sent, as long as it has echoed no invitation. */
const RETURN_MAX = 10
const NAMES = [...'abcdefgh'].map(letter => letter.repeat(255))
const lineage = new Uint8Array(8)

/** The bytes that `victims` return for each byte of sixty requests. */
function returnOf(story: Story, victims: Member[], bodyOf: (member: object) => object, ms = 20): number {
  const [outsider] = story.start('outsider')
  story.vanishes('outsider')
  const { endpoint } = outsider.engine.self
  const [packet] = control('test', bodyOf({ name: 'x', incarnation: invented(0), ...endpoint, packetBytes: 512 }))
  for (let i = 0; i < 60; i++) for (const victim of victims) victim.arrive(packet, endpoint)
  story.run(ms)
  const answers = story.sent.filter(({ to, isMulticast }) => to === 'outsider' && !isMulticast)
  expect(answers.length).toBeGreaterThan(0)
  return answers.reduce((sum, { bytes }) => sum + bytes.length, 0) / (60 * packet.length)
}

describe.each([1_400, 8_972])('with long names and packets of %i bytes, an outsider gains little', packetBytes => {
  const join = (member: object) => ({ join: { member, padding: new Uint8Array(64) } })

  test.each([1, 3, 8])('from %i joiners together, by beacons', { tags: 'slow' }, count => {
    const story = new Story({ config: { packetBytes } })
    const joiners = story.start(...NAMES.slice(0, count))
    story.run(50)
    expect(returnOf(story, joiners, () => ({ hail: {} }))).toBeLessThanOrEqual(RETURN_MAX)
  })

  test('from a coordinator, by beacons', () => {
    const story = new Story({ config: { packetBytes } })
    const [founder] = story.group(NAMES[0])
    expect(returnOf(story, [founder], () => ({ hail: { lineage, canDecide: true } }))).toBeLessThanOrEqual(RETURN_MAX)
  })

  test.each(['beat', 'hail'])('from a coordinator with peers, by an empty %s', kind => {
    const story = new Story({ config: { packetBytes, hasPeers: true } })
    const [founder] = story.group(NAMES[0])
    expect(returnOf(story, [founder], () => ({ [kind]: {} }), 1_000)).toBeLessThanOrEqual(RETURN_MAX)
  })

  test.each([true, false])('from the other members, by requests to join; peers: %s', hasPeers => {
    const story = new Story({ config: { packetBytes, hasPeers } })
    const [, second] = story.group('a', 'b', 'c')
    expect(returnOf(story, [second], member => ({ join: { member } }))).toBeLessThanOrEqual(1)
  })

  test('from a member without a quorum, by requests to join', { tags: 'slow' }, () => {
    const story = new Story({ config: { packetBytes } })
    const [survivor] = story.group(...NAMES)
    for (const name of NAMES.slice(1)) story.vanishes(name)
    story.run(3_000)
    expect(returnOf(story, [survivor], join)).toBeLessThanOrEqual(RETURN_MAX)
  })
})
