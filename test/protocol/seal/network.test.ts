import * as fc from 'fast-check'
import { expect, test, vi } from 'vitest'
import type { NetworkHandler, NetworkPort } from '../../../src/base/ports.js'
import { loadCipher } from '../../../src/node/crypto/native-cipher.js'
import { portableCipher } from '../../../src/protocol/seal/cipher.js'
import { checkKeyring } from '../../../src/protocol/seal/keyring.js'
import { Mismatches } from '../../../src/protocol/seal/mismatches.js'
import { SealedNetwork } from '../../../src/protocol/seal/sealed-network.js'
import { EPOCH_ID_AT, SESSION_BYTES } from '../../../src/wire/sealed.js'
import { byTier } from '../../tier.js'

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

  constructor(address: string, secrets = [OLD], cipher = native, isPerEndpoint = false) {
    const send = (bytes: Uint8Array, at: number, length: number) => void this.out.push(bytes.slice(at, at + length))
    const below: Partial<NetworkPort> = {
      endpoint: { address, port: 1 },
      packetBytes: 1_400,
      start: handler => {
        this.handler = handler
      },
      close: async () => {},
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
      isPerEndpoint,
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

function pair(secrets = [OLD], cipher = native, isPerEndpoint = false): [Host, Host] {
  const [a, b] = [new Host('a'), new Host('b', secrets, cipher, isPerEndpoint)]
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

test('an unanswered challenge is repeated less and less often', () => {
  const [a, b] = [new Host('a'), new Host('b')]
  const sentAtMs: number[] = []
  for (; b.nowMs < 500; b.nowMs++) {
    b.take(a, a.seal('data'))
    if (b.out.splice(0).length > 0) sentAtMs.push(b.nowMs)
  }
  expect(sentAtMs).toEqual([0, 5, 15, 35, 75, 155, 315, 475])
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

test.each([
  ['its only epoch', OLD, NEW],
  ['its latest epoch', NEW, OLD],
])('a secret that is removed and added again replays nothing of %s', (_, used, other) => {
  const [a, b] = pair([OLD, NEW])
  a.port.rekey(keyringOf(used, other))
  const recorded = [...a.seal('1'), ...a.seal('2')]
  expect(b.take(a, recorded)).toEqual(['1', '2'])
  b.port.rekey(keyringOf(other))
  b.port.rekey(keyringOf(other, used))
  expect(b.take(a, [...recorded, ...a.seal('3')])).toEqual([])
  a.take(b)
  expect([b.take(a), b.take(a, recorded)]).toEqual([['3'], []])
})

test('a copy does not pass again from an endpoint that relays the challenge', () => {
  const [a, b] = pair()
  const [relay, copied, fresh] = [new Host('x'), a.seal('1'), a.seal('2')]
  b.take(a, copied)
  b.take(relay, fresh)
  a.take(b)
  expect([b.take(relay, a.out), b.take(relay, copied), b.take(a, fresh)]).toEqual([['2'], [], []])
})

test.each<[string, (d: Host, b: Host) => void]>([
  ['probes', (d, b) => d.port.probe(b.port.endpoint, Buffer.from('x'))],
  ['packets', d => d.out.push(...d.seal('x'))],
  [
    'later epochs',
    d => {
      for (const secret of [NEW, OLD, NEW]) {
        d.port.rekey(keyringOf(secret))
        d.out.push(...d.seal('x'))
      }
    },
  ],
])('per endpoint, a member that seals %s in the session of another displaces nothing', (_, send) => {
  const [a, b] = pair([OLD, NEW], native, true)
  const [genuine] = a.seal('genuine')
  const session = genuine.slice(EPOCH_ID_AT, EPOCH_ID_AT + SESSION_BYTES)
  const d = new Host('d', [OLD], {
    ...native,
    randomBytes: length => (length === SESSION_BYTES ? session : new Uint8Array(length)),
  })
  for (let round = 0; round < 5; round++) {
    send(d, b)
    b.take(d)
    d.take(b)
  }
  expect([b.take(a, [genuine, genuine]), b.out]).toEqual([['genuine'], []])
})

test('a port that closes releases its cipher', async () => {
  const release = vi.fn()
  await new Host('a', [OLD], { ...native, release }).port.close()
  expect(release).toHaveBeenCalledOnce()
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
  async (_, cipher) => {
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
    await fc.assert(spliced, { seed: 1, numRuns: byTier(300, 10_000, 500_000) })
    expect([b.handler.isAuthentic!(packet), b.take(a, [packet])]).toEqual([true, ['genuine']])
  },
)
