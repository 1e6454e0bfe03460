import fc from 'fast-check'
import { expect, test } from 'vitest'
import { Mismatches } from '../../src/mismatches.js'
import { loadCipher } from '../../src/node/native-cipher.js'
import type { NetworkHandler, NetworkPort } from '../../src/ports.js'
import { portableCipher } from '../../src/seal/cipher.js'
import { checkKeyring } from '../../src/seal/keyring.js'
import { SealedNetwork } from '../../src/seal/sealed-network.js'
import { byTier } from '../tier.js'

const [OLD, NEW] = ['the old secret of a test', 'the new secret of a test']
const native = await loadCipher()
const keyringOf = (...secrets: string[]) => checkKeyring('test', secrets, undefined)

/** A sealed port whose datagrams the test carries by hand. */
class Host {
  nowMs = 0
  readonly out: Uint8Array[] = []
  readonly received: string[] = []
  readonly port: SealedNetwork
  handler!: NetworkHandler

  constructor(address: string, secrets = [OLD], cipher = native) {
    const send = (bytes: Uint8Array, at: number, length: number) => void this.out.push(bytes.slice(at, at + length))
    const below: Partial<NetworkPort> = {
      endpoint: { address, port: 1 },
      packetBytes: 1_400,
      start: handler => {
        this.handler = handler
      },
      multicast: send,
      unicast: (_, bytes, at, length) => send(bytes, at, length),
      probe: (_, bytes) => send(bytes, 0, bytes.length),
    }
    const clock = { now: () => this.nowMs }
    const mismatches = new Mismatches(clock, () => {})
    this.port = new SealedNetwork(below as NetworkPort, {
      group: 'test',
      keyring: keyringOf(...secrets),
      cipher,
      clock,
      mismatches,
    })
    this.port.start({
      datagram: bytes => this.received.push(Buffer.from(bytes).toString()),
      failed() {},
      refused() {},
      overflowed() {},
    })
  }

  seal(text: string): Uint8Array[] {
    this.port.multicast(Buffer.from(text), 0, text.length)
    return this.out.splice(0)
  }

  /** Returns what passes. */
  take(from: Host, datagrams = from.out.splice(0)): string[] {
    for (const bytes of datagrams) this.handler.datagram(bytes, from.port.endpoint, true)
    return this.received.splice(0)
  }
}

function pair(secrets = [OLD], cipher = native): [Host, Host] {
  const [a, b] = [new Host('a'), new Host('b', secrets, cipher)]
  expect(b.take(a, a.seal('first'))).toEqual([])
  a.take(b)
  expect(b.take(a)).toEqual(['first'])
  a.take(b)
  return [a, b]
}

test('a packet passes once, in any order, and never back to its sender', () => {
  const [a, b] = pair()
  const [one, two] = [...a.seal('1'), ...a.seal('2')]
  expect(b.take(a, [two, one, two, one])).toEqual(['2', '1'])
  expect([a.take(b, [one]), a.out]).toEqual([[], []])
})

test('a copy from another endpoint neither passes nor displaces the original', () => {
  const [a, b] = pair()
  const packet = a.seal('1')
  expect([b.take(new Host('x'), packet), b.take(a, packet)]).toEqual([[], ['1']])
})

test('a probe passes from any socket', () => {
  const [a, b] = pair()
  a.port.probe(b.port.endpoint, Buffer.from('probe'))
  expect(b.take(new Host('x'), a.out)).toEqual(['probe'])
})

test('a later member ignores the recording of a whole session', () => {
  const [a, b, late] = ['a', 'b', 'late'].map(name => new Host(name))
  const first = a.seal('1')
  b.take(a, first)
  a.take(b)
  expect(late.take(a, [...first, ...a.out, ...a.seal('2')])).toEqual([])
})

test('a later member ignores old packets of a live sender', () => {
  const [a, late] = [new Host('a'), new Host('late')]
  const old = a.seal('old')
  a.nowMs += 1_000
  late.take(a, [...old, ...a.seal('new')])
  a.take(late)
  expect([late.take(a), late.take(a, old)]).toEqual([['new'], []])
})

test('a withheld response expires', () => {
  const [a, b] = [new Host('a'), new Host('b')]
  b.take(a, a.seal('1'))
  a.take(b)
  b.nowMs += 5_000
  expect(b.take(a)).toEqual([])
})

test('a new secret needs no challenge, and a removed one opens nothing', () => {
  const [a, b] = pair([OLD, NEW])
  const [late, later] = [a.seal('late'), a.seal('later')]
  a.port.rekey(keyringOf(NEW, OLD))
  expect(b.take(a, [...a.seal('new'), ...late])).toEqual(['new', 'late'])
  b.port.rekey(keyringOf(NEW))
  expect(b.take(a, [...later, ...a.seal('newer')])).toEqual(['newer'])
})

test('a forgotten epoch cannot be replayed', () => {
  const [a, b] = pair([OLD, NEW])
  const recorded = [NEW, OLD, NEW, OLD, NEW].flatMap(secret => {
    a.port.rekey(keyringOf(secret))
    return a.seal('x')
  })
  expect([b.take(a, recorded).length, b.take(a, recorded).length]).toEqual([5, 0])
})

test('trains stay trains, within the size of a datagram', () => {
  const [a, b] = pair()
  const text = 'abcdefg'.repeat(9_250)
  const trains = a.seal(text)
  expect(trains.map(({ length }) => length)).toEqual([46 * 1_400, 2_654])
  expect(b.take(a, trains)).toEqual([text.slice(0, 46 * 1_352), text.slice(46 * 1_352)])
})

test('a process with another secret gets one short notice, which it does not answer', () => {
  const [a, x] = [new Host('a'), new Host('x', [NEW])]
  a.take(x, [...x.seal('1'), ...x.seal('2')])
  expect(a.out.map(({ length }) => length)).toEqual([32])
  expect([x.take(a), x.out]).toEqual([[], []])
})

test.each(Object.entries({ portable: portableCipher, native }))(
  'no damaged packet passes the %s cipher',
  (_, cipher) => {
    const [a, b] = pair([OLD], cipher)
    const [packet] = a.seal('genuine')
    const isRefused = (bytes: Uint8Array) => b.take(a, [bytes]).length === 0 && !b.handler.isAuthentic!(bytes)
    for (let bit = 0; bit < 8 * packet.length; bit++)
      expect(isRefused(packet.with(bit >> 3, packet[bit >> 3] ^ (1 << (bit & 7))))).toBe(true)
    const spliced = fc.property(
      fc.nat(packet.length - 8),
      fc.uint8Array({ maxLength: 150, size: 'max' }),
      (kept, rest) => isRefused(Uint8Array.of(...packet.subarray(0, kept), ...rest)),
    )
    fc.assert(spliced, { seed: 1, numRuns: byTier(300, 10_000, 500_000) })
    expect([b.handler.isAuthentic!(packet), b.take(a, [packet])]).toEqual([true, ['genuine']])
  },
)
