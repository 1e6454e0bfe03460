import { expect, test } from 'vitest'
import type { MemberReport } from '../../../src/base/types.js'
import { tutti } from '../../../src/wire/generated/control.js'
import { HEADER_BYTES } from '../../../src/wire/header.js'
import { CONTROL_BYTES_MAX, NAME_BYTES_MAX } from '../../../src/wire/limits.js'
import { control } from '../hostile/forge.js'
import { Harness, type Member } from './harness.js'

const GROUP = 'test'
const padding = new Uint8Array(1_100)

/** A group, and an outsider that sends from a port of its own. */
function observed(names: readonly string[] = ['a', 'b', 'c'], packetBytes = 1_400) {
  const net = new Harness({ config: { group: GROUP, packetBytes } })
  const members = net.group(...names)
  let port = 40_000
  const newAddress = () => ({ address: '203.0.113.9', port: ++port })
  /** Sends one packet of an outsider to some members. Returns the answers. */
  const ask = (bytes: Uint8Array, from = newAddress(), to: readonly Member[] = members) => {
    const answers: Uint8Array[] = []
    for (const member of to) {
      const takeSent = member.takeSent.bind(member)
      member.takeSent = () => {
        const sent = takeSent()
        answers.push(...sent.filter(datagram => datagram.to?.port === from.port).map(datagram => datagram.bytes))
        return sent
      }
      member.arrive(bytes.slice(), from)
    }
    net.run(5)
    return answers
  }
  return { net, members, ask, newAddress }
}

const read = (answer: Uint8Array) => tutti.Control.decode(answer.subarray(HEADER_BYTES)).surveyed!
const survey = (nonce = 7, room = padding) => control(GROUP, { survey: { nonce, padding: room } })[0]

test('every member answers an outsider with its state and its counters', () => {
  const { net, members, ask } = observed()
  members[1].post(3)
  net.run(100)
  const answers = ask(survey()).map(read)
  expect(answers.map(({ name, rank, members, leader }) => [name, rank, members, leader])).toEqual([
    ['a', 0, ['b', 'c'], 0],
    ['b', 1, ['c', 'a'], 0],
    ['c', 2, ['a', 'b'], 0],
  ])
  expect(answers.map(({ nonce, messagesIn, messagesOut }) => [nonce, messagesIn, messagesOut])).toEqual([
    [7, 3, 0],
    [7, 3, 3],
    [7, 3, 0],
  ])
})

test('a member without a quorum names the members for which it waits', { tags: 'slow' }, () => {
  const { net, members, ask } = observed()
  net.loses = ({ from, to }) => from === 'a' || to === 'a'
  net.run(3_000)
  const [answer] = ask(survey(), undefined, [members[0]]).map(read)
  expect(answer).toMatchObject({ reason: 'no-quorum', waiting: ['b', 'c'] })
  expect(Object.hasOwn(answer, 'leader')).toBe(false)
})

test('a member answers an address at most once a second, and few addresses in that time', { tags: 'slow' }, () => {
  const { net, members, ask, newAddress } = observed()
  const from = newAddress()
  expect(ask(survey(), from)).toHaveLength(3)
  expect(ask(survey(), from)).toEqual([])
  const others = Array.from({ length: 20 }, () => ask(survey(), undefined, [members[0]]).length)
  expect(others.filter(length => length > 0)).toHaveLength(7)
  net.run(1_000)
  expect(ask(survey(), from)).toHaveLength(3)
})

test.each([512, 1_400])(
  'no answer is longer than its request, whatever the names are; packets of %i bytes',
  { tags: 'slow' },
  size => {
    const names = Array.from({ length: 12 }, (_, i) => `${i}`.padEnd(i === 0 ? NAME_BYTES_MAX : 90, '.'))
    const { ask, members } = observed(names, size)
    for (const room of [0, 100, 300, 600, 1_100]) {
      const request = survey(1, new Uint8Array(room))
      for (const answer of ask(request)) expect(answer.length).toBeLessThanOrEqual(request.length)
    }
    const [longest] = ask(survey(1, new Uint8Array(CONTROL_BYTES_MAX - HEADER_BYTES - 15)), undefined, [members[0]])
    expect(read(longest).members).toEqual(names.slice(1, 1 + read(longest).members!.length))
    expect(read(longest).members!.length).toBe(size === 512 ? 1 : 9)
  },
)

test('malformed requests have no effect', { tags: 'slow' }, () => {
  const { net, members, ask } = observed()
  const bytes = [
    control(GROUP, { survey: {} })[0],
    control(GROUP, Uint8Array.from([0xc2, 0x02, 0xff, 0x01]))[0],
    control(GROUP, { survey: { nonce: 1, padding } }, { tag: 5, rank: 9 })[0].subarray(0, 40),
    control('another', { survey: { nonce: 1, padding } })[0],
  ]
  for (const each of bytes) expect(ask(each)).toEqual([])
  net.run(1_000)
  for (const { log } of members) expect(log).toEqual([])
})

test('a joiner answers that it has no view, and founds its group as soon as without a request', () => {
  const foundingMs = (isObserved: boolean) => {
    const net = new Harness({ config: { group: GROUP } })
    const [joiner] = net.start('lone')
    net.run(100)
    if (isObserved) joiner.arrive(survey(), { address: '203.0.113.9', port: 1 })
    expect(joiner.engine.surveys.report(net.nowMs)).toMatchObject({ place: null, waiting: { reason: 'search' } })
    return net.until(() => joiner.view === 'lone')
  }
  expect(foundingMs(true)).toBe(foundingMs(false))
})

test('a member receives the reports of the others, and none that it has not requested', () => {
  const { net, members } = observed()
  const [a, b, c] = members
  const reports = (): MemberReport[] => a.record.flatMap(({ event }) => (event.type === 'report' ? [event.report] : []))
  const forged = control(GROUP, { surveyed: { nonce: 0, name: 'x', incarnation: 'AAAAAAAAAAA=' } })[0]
  a.arrive(forged, { address: '203.0.113.9', port: 1 })
  net.run(10)
  expect(reports()).toEqual([])
  a.survey()
  net.run(10)
  expect(reports().map(({ name, endpoint, place }) => [name, endpoint, place?.rank])).toEqual([
    ['b', b.engine.self.endpoint, 1],
    ['c', c.engine.self.endpoint, 2],
  ])
})
