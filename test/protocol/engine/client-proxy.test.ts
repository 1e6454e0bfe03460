import { expect, test } from 'vitest'
import type { Endpoint } from '../../../src/base/types.js'
import { fromHex } from '../../../src/wire/bytes.js'
import { encodeControl } from '../../../src/wire/control-codec.js'
import { tutti } from '../../../src/wire/generated/control.js'
import { groupTagFor, nameCheckFor, withNameCheck } from '../../../src/wire/group-name.js'
import { HEADER_BYTES, NO_RANK } from '../../../src/wire/header.js'
import { encodeInstruction } from '../../../src/wire/instruction.js'
import { Harness, type Member } from './harness.js'

const STRANGER = { address: '203.0.113.9', port: 1 }

const packetOf = (body: object): Uint8Array =>
  encodeControl(withNameCheck(body, nameCheckFor('test')), {
    groupTag: groupTagFor('test'),
    viewTag: 0,
    rank: NO_RANK,
    packetBytes: 1_232,
  })[0]

const surveyOf = ({ engine }: Member, nonce = 7, room = 1_100): Uint8Array =>
  packetOf({ survey: { nonce, padding: new Uint8Array(room), client: fromHex(engine.self.incarnation) } })

/** The servers a and b, and the clients x and y. */
function site() {
  const net = new Harness()
  const [a, b] = net.group('a', 'b')
  const [x, y] = net.startWith({ profile: { role: 'non-voter' } }, 'x', 'y')
  net.until(() => [a, b, x, y].every(({ view }) => view.split(' ').length === 4))
  const sent: { way: string; bytes: number }[] = []
  for (const member of [a, b, x, y]) {
    const takeSent = member.takeSent.bind(member)
    member.takeSent = () => {
      const datagrams = takeSent()
      for (const { to, bytes } of datagrams) {
        const isOutside = to?.address === STRANGER.address
        if (isOutside || isRequestOrAnswer(bytes))
          sent.push({ way: `${member.engine.self.name} ${isOutside ? '!' : to?.address.at(-1)}`, bytes: bytes.length })
      }
      return datagrams
    }
  }
  /** Returns the ways of the packets that this one causes, of which none is longer. `!` is the stranger. */
  const ask = (member: Member, packet: Uint8Array, from: Endpoint = STRANGER): string[] => {
    member.arrive(packet.slice(), from)
    net.run(10)
    const caused = sent.splice(0)
    for (const { bytes } of caused) expect(bytes).toBeLessThanOrEqual(packet.length)
    return caused.map(({ way }) => way)
  }
  return { net, a, b, x, y, ask }
}

function isRequestOrAnswer(packet: Uint8Array): boolean {
  try {
    return /^(survey|instruct)/.test(tutti.Control.decode(packet.subarray(HEADER_BYTES)).body ?? '')
  } catch {
    return false
  }
}

test('a server passes a request on to its client, and one answer back that is no longer', () => {
  const { net, a, x, ask } = site()
  expect(ask(a, surveyOf(x))).toEqual(['a x', 'x a', 'a !'])
  const answer = (name: string, nonce: number) => packetOf({ surveyed: { nonce, name } })
  expect(ask(a, answer('x', 7), x.engine.self.endpoint)).toEqual([])
  net.run(1_000)
  // This request is too short for the client's own answer.
  expect(ask(a, surveyOf(x, 8, 10))).toEqual(['a x'])
  expect(ask(a, answer('x'.repeat(100), 8), x.engine.self.endpoint)).toEqual([])
  const instruction = encodeInstruction({ action: 'leave' }, { incarnation: x.engine.self.incarnation, place: null }, 9)
  expect(ask(a, packetOf(instruction))).toEqual(['a x', 'x a', 'a !'])
})

test('only a server passes requests on, and only from a stranger to a client of its view', () => {
  const { net, a, b, x, y, ask } = site()
  expect(ask(a, surveyOf(b))).toEqual([])
  expect(ask(y, surveyOf(x))).toEqual([])
  expect(ask(x, surveyOf(x))).toEqual([])
  expect(ask(a, surveyOf(x), b.engine.self.endpoint)).toEqual([])
  net.crash('x')
  net.until(() => a.view.split(' ').length === 3)
  expect(ask(a, surveyOf(x))).toEqual([])
})

test('a server asks each client once a second for an observer, and for eight observers', () => {
  const { net, a, x, y, ask } = site()
  expect(ask(a, surveyOf(x, 1))).toHaveLength(3)
  expect(ask(a, surveyOf(y, 1))).toHaveLength(3)
  expect(ask(a, surveyOf(x, 2))).toEqual([])
  const others = Array.from({ length: 10 }, (_, i) => ask(a, surveyOf(x, 10 + i), { ...STRANGER, port: 10 + i }).length)
  expect(others).toEqual([3, 3, 3, 3, 3, 3, 3, 0, 0, 0])
  net.run(1_000)
  expect(ask(a, surveyOf(x, 3))).toHaveLength(3)
})
