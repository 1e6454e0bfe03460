import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { describe, expect, test } from 'vitest'
import type { Endpoint } from '../../src/base/types.js'
import { streamTag } from '../../src/protocol/view/direct-stream.js'
import { SeededRandom } from '../../src/sim/random.js'
import { encodeControl } from '../../src/wire/control-codec.js'
import { encodeFeatures, FEATURES } from '../../src/wire/features.js'
import { tutti } from '../../src/wire/generated/control.js'
import { HEADER_BYTES, readU32, writeU16, writeU32 } from '../../src/wire/header.js'
import { RELEASE } from '../../src/wire/release.js'
import { encodeView } from '../../src/wire/view-codec.js'
import { Harness, type Member } from '../protocol/engine/harness.js'
import { byTier } from '../tier.js'
import { fromHex, GROUP, readGolden } from './golden.js'
import { bodyNames, encodeBody, groupTag, type Header, packet, refinished, runsOf, vectorOf } from './reference.js'

const DATAGRAMS = byTier(4_000, 40_000, 1_000_000)
const HARMLESS = 0.8 * DATAGRAMS
const LIES = DATAGRAMS - HARMLESS
/** Number of datagrams between two turns, in which the group also sends messages. */
const BATCH = 100
const PACKET_BYTES = 512

const { data, order, tell, control, dropped } = readGolden()
const GOLDEN = [
  ...[...data, ...tell, ...control].flatMap(({ packets }) => packets.map(({ hex }) => fromHex(hex))),
  ...order.map(({ packet }) => fromHex(packet.hex)),
  ...dropped.map(({ hex }) => fromHex(hex)),
]
/** The bytes of a well-formed message of every kind of control body. */
const BODIES = control.flatMap(({ body }) => (body === null ? [] : [encodeBody(body)]))

/** Numbers at the limits of ranges, where errors are likely. */
const EDGES = [0, 1, 2, 3, 31, 32, 255, 256, 511, 512, 513, 1024, 0x7fff, 0xffff, 0x7fffffff, 0x80000000, 0xffffffff]

/** The number before the first packet of every stream. */
const FIRST = 0xffffffef

/** Generates datagrams for a member of a live group, from a seed. */
class Fuzzer {
  readonly random: SeededRandom
  readonly #members: readonly Member[]
  readonly #view: number
  readonly #tells: readonly number[]

  /** @param view  the tag of the group's view */
  constructor(seed: number, members: readonly Member[], view: number) {
    this.random = new SeededRandom(seed)
    this.#members = members
    this.#view = view
    const incarnations = members.map(({ engine }) => engine.self.incarnation)
    const { lineage } = members[0].engine.view
    this.#tells = incarnations.flatMap(from => incarnations.map(to => streamTag(from, to, lineage)))
  }

  stranger(): Endpoint {
    return { address: '203.0.113.9', port: 40_000 + this.random.below(1_000) }
  }

  anybody(): Endpoint {
    return this.random.chance(0.5) ? this.random.pick(this.#members).engine.self.endpoint : this.stranger()
  }

  bytes(length: number): Uint8Array {
    return Uint8Array.from({ length }, () => this.random.below(256))
  }

  number(): number {
    const { random } = this
    // Near the first numbers of the streams, around the wrap.
    return random.pick([
      () => random.pick(EDGES),
      () => (0xffffffe0 + random.below(64)) >>> 0,
      () => random.below(8),
      () => random.next(),
    ])()
  }

  /** A packet of the vectors with flipped bits, a missing end or additional bytes. */
  mutant(): Uint8Array {
    const { random } = this
    let bytes: Uint8Array = random.pick(GOLDEN).slice()
    for (let flips = random.below(4); flips > 0; flips--) bytes[random.below(bytes.length)] ^= 1 << random.below(8)
    if (random.chance(0.2)) bytes = bytes.slice(0, random.below(bytes.length + 1))
    if (random.chance(0.2)) bytes = joined([bytes, this.bytes(random.below(80))])
    return random.chance(0.5) && bytes.length >= HEADER_BYTES ? refinished(bytes) : bytes
  }

  /** A valid packet of this group, except for what `change` alters. */
  near(kind: number, body: Uint8Array, fields: { tag: number; rank: number; seq: number; stable: number }): Uint8Array {
    const bytes = new Uint8Array(HEADER_BYTES + body.length)
    bytes.set(GOLDEN[0].subarray(0, HEADER_BYTES))
    bytes.set(body, HEADER_BYTES)
    bytes[3] = kind
    writeU32(bytes, 4, groupTag(GROUP))
    writeU32(bytes, 8, fields.tag)
    writeU16(bytes, 12, fields.rank)
    writeU16(bytes, 14, bytes.length)
    writeU32(bytes, 16, fields.seq)
    writeU32(bytes, 20, fields.stable)
    writeU16(bytes, 24, this.random.pick([0, 0xffff, this.number() & 0xffff]))
    bytes[26] = this.random.pick([0, 1, 2, 3, 4, 255])
    bytes[27] = this.random.pick([0, 1, 2, 0xff])
    return refinished(bytes)
  }

  body(): Uint8Array {
    const { random } = this
    const message = new Uint8Array(4 + random.below(40))
    writeU32(message, 0, random.pick([message.length - 4, this.number()]))
    return random.pick([message, this.bytes(random.below(300)), new Uint8Array(0), this.vector(message), this.runs()])
  }

  /** The body of a causal packet, with ranks that exist and ranks that do not. */
  vector(message: Uint8Array): Uint8Array {
    const { random } = this
    const rank = () => random.pick([0, 1, 2, 3, 4095, 0xffff])
    const entries = Array.from({ length: random.below(6) }, () => [rank(), random.pick([0, 1, 2, 0xffff])] as const)
    const body = joined([Uint8Array.from(vectorOf(entries)), message])
    if (random.chance(0.2)) writeU16(body, 0, random.pick([7, 0x7fff, 0xffff]))
    return body
  }

  /** The body of a packet of order runs. */
  runs(): Uint8Array {
    const { random } = this
    const rank = () => random.pick([0, 1, 2, 3, 4095, 0xffff])
    const body = Uint8Array.from(runsOf(Array.from({ length: random.below(80) }, () => [rank(), this.number()])))
    if (random.chance(0.2)) writeU16(body, 0, random.pick([0, 81, 0xffff]))
    return body
  }

  control(body: object, tag: number, rank: number): Uint8Array {
    const frame = { groupTag: groupTag(GROUP), viewTag: tag, rank, packetBytes: 65_507 }
    return encodeControl(tutti.Control.decode(tutti.Control.encode(body).finish()), frame)[0]
  }

  /** A valid control body of any kind, with flipped bits or a missing part, in a member's name. */
  worn(tag: number, rank: number): Uint8Array {
    const { random } = this
    let body: Uint8Array = random.pick(BODIES).slice()
    for (let flips = random.below(4); flips > 0; flips--) body[random.below(body.length)] ^= 1 << random.below(8)
    const cut = random.below(body.length)
    if (random.chance(0.1)) body = joined([body.subarray(0, cut), body.subarray(cut + random.below(9))])
    const fragment = { tag, rank, seq: 1, stable: 1 }
    return this.near(3, body, fragment)
  }

  /** The number of a ballot of this rank, of another rank, or of a rank that does not exist. */
  ballot(rank: number): number {
    const { random } = this
    return random.pick([
      () => (1 + random.below(5)) * 65_536 + rank,
      () => this.number() * 65_536 + rank,
      () => this.number(),
      () => this.noBallot(),
    ])()
  }

  noBallot(): number {
    return this.random.pick([0, -1, 0.5, Number.NaN, Number.POSITIVE_INFINITY, 2 ** 53, 2 ** 49 + 65_536])
  }

  /** A possible decision about the next view. */
  value(members: object[]): object {
    const { random } = this
    const n = () => this.number()
    const sizes = { messageBytesMax: 5_000, packetBytes: random.pick([PACKET_BYTES, 512 + random.below(65_000)]) }
    const next = { lineage: this.bytes(8), id: n(), tag: n(), version: 2, members, ...sizes }
    const end = { into: this.bytes(random.pick([8, 8, 7])) }
    const merged = random.chance(0.2) ? [this.bytes(random.pick([8, 4]))] : []
    const cut = random.chance(0.1)
      ? this.numbers(5)
      : random.pick([
          [n(), n(), n()],
          [FIRST, FIRST, FIRST],
        ])
    return { cut, merged, ...random.pick([{ next }, { next }, { next }, end, { next, ...end }, {}]) }
  }

  numbers(max: number): number[] {
    return Array.from({ length: this.random.below(max + 1) }, () => this.number())
  }

  /** A datagram without effect: no member accepts it, or it requests only what any process may request. */
  harmless(): Uint8Array {
    const { random } = this
    const tag = this.#view
    const rank = random.below(this.#members.length)
    const absent = random.pick([this.#members.length, 255, 4096, 0xffff])
    const old = { tag, stable: 0xffffffef }
    return random.pick([
      () => this.bytes(random.below(300)),
      () => this.mutant(),
      () => refinished(this.near(1, this.body(), { ...old, rank, seq: 1 }).with(2, random.pick([0, 2, 4, 255]))),
      () => this.near(1, this.body(), { ...old, rank: absent, seq: this.number() }),
      () => this.near(1, this.body(), { ...old, rank, seq: (0x20000000 + random.below(0x20000000)) >>> 0 }),
      () => this.near(2, this.body(), { tag: random.next(), rank: absent, seq: this.number(), stable: this.number() }),
      () => this.near(random.pick([0, 4, 9, 255]), this.body(), { ...old, rank, seq: this.number() }),
      () =>
        this.near(3, this.bytes(random.below(60)), { tag: random.next(), rank: absent, seq: 1, stable: this.number() }),
      () => this.near(3, Uint8Array.from([0xa2, 0x06, 1, 0]), { tag, rank, seq: 1, stable: 1 }),
      () => this.control({ nack: { gaps: [this.gap(), this.gap()] } }, tag, rank),
      () => this.control({ report: { received: 0x20000000, consumed: this.number() } }, tag, rank),
      () => this.control({ announce: { last: 0x20000000 + random.below(99) } }, tag, rank),
      () =>
        this.control(
          { beat: { stamp: random.pick([0, -1, Number.NaN, 1e308]), received: this.numbers(2) } },
          tag,
          rank,
        ),
      () => this.control({ beat: { received: this.numbers(9) } }, tag, absent),
      () => this.control({ join: { member: { name: 'x', incarnation: this.bytes(random.below(8)) } } }, 0, 0xffff),
      () => this.control({ refuse: { incarnation: this.bytes(8), code: 'X' } }, 0, rank),
      () => this.control({ invite: { nonce: this.number(), lineage: this.bytes(random.pick([8, 3])) } }, 0, 0xffff),
      () => this.control({ willing: { nonce: this.number() } }, 0, 0xffff),
      () => this.control({ hail: { lineage: this.bytes(8) } }, 0, 0xffff),
      () => this.control({ hail: { lineage: this.bytes(random.below(8)), canDecide: true } }, 0, 0xffff),
      () => this.control({ suspect: { accused: [3, 4096, 0xffffffff] } }, tag, rank),
      () => this.control({ suspect: { accused: [0, 1, 2] } }, tag, absent),
      () => this.control({ probe: { nonce: this.number() } }, tag, 0xffff),
      () => this.control({ alive: { nonce: 3 + random.below(99), incarnation: this.bytes(8) } }, tag, 0xffff),
      () => this.control({ wish: random.pick([{}, { ready: true }]) }, tag, rank),
      () => this.control({ wish: { leave: true } }, random.next(), rank),
      () => this.control({ prepare: { ballot: this.noBallot(), accused: this.numbers(3) } }, tag, rank),
      () => this.control({ prepare: { ballot: 65_536 + ((rank + 1) % 3) } }, tag, rank),
      () => this.control({ prepare: { ballot: this.ballot(rank) } }, this.number(), rank),
      () => this.control({ promise: { ballot: this.ballot(rank), received: this.numbers(2) } }, tag, rank),
      () => this.control({ promise: this.brokenPromise() }, tag, rank),
      () => this.control({ fill: { ballot: 65_536 + rank, cut: this.numbers(2) } }, tag, rank),
      () => this.control({ fill: { ballot: this.noBallot(), cut: [1, 2, 3] } }, tag, rank),
      () => {
        const standIns = [this.random.chance(0.5) ? { origin: 3, holder: 0 } : { origin: 0, holder: 3 }]
        return this.control({ fill: { ballot: 65_536 + rank, cut: [1, 2, 3], standIns } }, tag, rank)
      },
      () => this.control({ filled: { ballot: this.ballot(rank) } }, tag, rank),
      () => this.control({ accept: { ballot: 65_536 + rank, value: this.brokenValue() } }, tag, rank),
      () => this.control({ accept: { ballot: this.ballot(rank), value: this.brokenValue() } }, tag, rank),
      () => this.control({ accepted: { ballot: this.ballot(rank) } }, tag, rank),
      () => this.control({ outbid: { ballot: this.noBallot() } }, tag, rank),
      () => this.control({ decide: { value: this.brokenValue(), settled: random.chance(0.5) } }, tag, rank),
      () => this.control({ decide: { value: this.value([]), settled: true } }, random.next(), rank),
    ])()
  }

  /** A packet that a member could send, with numbers that no member would send. */
  lie(): Uint8Array {
    const { random } = this
    const tag = random.pick([this.#view, this.#view, ...this.#tells, 0, random.next()])
    const rank = random.pick([0, 1, 2, 3, 0xffff])
    const n = () => this.number()
    const incarnation = random.pick([...this.#members.map(({ engine }) => engine.self.incarnation), '00000000000000aa'])
    const life = Buffer.from(incarnation, 'hex')
    const profile = { release: RELEASE, ...encodeFeatures(FEATURES) }
    const member = {
      name: `m${n()}`,
      incarnation: life,
      address: '203.0.113.9',
      port: 7,
      receiveBufferBytes: n(),
      packetBytes: random.pick([PACKET_BYTES, n()]),
    }
    const everybody = this.#members.map(({ engine }) => ({
      ...member,
      ...alive(engine.self),
      voter: random.chance(0.8),
    }))
    const members = random.pick([
      [member, ...everybody],
      everybody,
      everybody.slice(1),
      [everybody[0], everybody[0]],
      [],
    ])
    const heard = Buffer.alloc(8, 1)
    const ranks = () => random.pick([[], [0, 1, 2], this.numbers(4)])
    return random.pick([
      () => this.near(random.pick([1, 2]), this.body(), { tag, rank, seq: n(), stable: n() }),
      () => this.near(1, new Uint8Array(random.pick([600, 20_000, 65_000])), { tag, rank, seq: n(), stable: n() }),
      () => this.near(3, this.bytes(random.below(40)), { tag, rank, seq: n(), stable: random.pick([1, n()]) }),
      () => this.control({ nack: { gaps: [this.gap(), this.gap(), this.gap()] } }, tag, rank),
      () => this.control({ report: { received: n(), consumed: n() } }, tag, rank),
      () => this.control({ announce: { last: n(), waiting: this.numbers(4) } }, tag, rank),
      () => {
        const echoes = [{ rank: n(), stamp: random.pick([Number.NaN, -1e308, 5]), held: -1e300 }]
        const lists = { received: [n(), n(), n()], consumed: [n(), n(), n()] }
        return this.control(
          { beat: { stamp: random.pick([Number.POSITIVE_INFINITY, n()]), ...lists, echoes } },
          tag,
          rank,
        )
      },
      () => this.control({ join: { member, profile, padding: this.bytes(random.pick([0, 64])) } }, tag, rank),
      () => this.control({ refuse: { incarnation: life, code: 'ERR_X', reason: 'x' } }, tag, rank),
      () => this.control({ wait: { incarnation: life, reason: 'no-quorum', members: ['x', 'y'] } }, 0, 0xffff),
      () => this.worn(this.#view, rank),
      () => this.worn(this.#view, rank),
      () => this.worn(this.#view, rank),
      () => this.control({ join: { member, profile, padding: this.bytes(64), lineage: this.bytes(8) } }, 0, 0xffff),
      () =>
        this.control(
          { invite: { nonce: n(), release: RELEASE, lineage: random.pick([heard, this.bytes(8)]) } },
          0,
          0xffff,
        ),
      () => this.control({ willing: { nonce: n() } }, tag, rank),
      () => this.control({ hail: { lineage: random.pick([heard, this.bytes(8)]), canDecide: true } }, tag, rank),
      () => this.control({ suspect: { accused: random.pick([[], [0], [1], [2], this.numbers(4)]) } }, tag, rank),
      () => this.control({ probe: { nonce: n() } }, tag, rank),
      () => this.control({ instruct: { nonce: n(), ticket: life, incarnation: life, action: n() % 5 } }, tag, rank),
      () => this.control({ survey: { nonce: n(), padding: this.bytes(random.pick([0, 400])) } }, tag, rank),
      () => this.control({ surveyed: { nonce: n(), name: 'x', incarnation: life, size: n(), view: n() } }, tag, rank),
      () => this.control({ alive: { nonce: random.pick([0, 1, 2, n()]), incarnation: life } }, tag, rank),
      () => this.control({ wish: { leave: random.chance(0.3), ready: random.chance(0.5) } }, tag, rank),
      () => this.control({ prepare: { ballot: this.ballot(rank), accused: ranks(), heard: ranks() } }, tag, rank),
      () => {
        const earlier = random.chance(0.5) ? { acceptedBallot: this.ballot(1), acceptedValue: this.value(members) } : {}
        return this.control(
          { promise: { ballot: this.ballot(n() % 3), received: [n(), n(), n()], ...earlier } },
          tag,
          rank,
        )
      },
      () => {
        const standIns = ranks().map(origin => ({ origin, holder: this.random.below(3) }))
        const fill = { ballot: this.ballot(rank), cut: [n(), n(), n()], heard: ranks(), standIns }
        return this.control({ fill }, tag, rank)
      },
      () => this.control({ filled: { ballot: this.ballot(rank) } }, tag, rank),
      () =>
        this.control({ accept: { ballot: this.ballot(rank), value: this.value(members), heard: ranks() } }, tag, rank),
      () => this.control({ accepted: { ballot: this.ballot(n() % 3) } }, tag, rank),
      () => this.control({ outbid: { ballot: this.ballot(n() % 3) } }, tag, rank),
      () => this.control({ decide: { value: this.value(members), settled: random.chance(0.5) } }, tag, rank),
    ])()
  }

  gap(): object {
    const round = this.random.pick([0, 1, 2, 3, 0xffffffff])
    return { rank: this.random.pick([0, 1, 2, 3, 4096]), round, ranges: this.numbers(this.random.pick([6, 600])) }
  }

  brokenPromise(): object {
    const { random } = this
    const received = [1, 2, 3]
    return random.pick([
      { ballot: this.noBallot(), received },
      { ballot: 65_536 + 3, received },
      { ballot: this.ballot(0), received, acceptedBallot: this.noBallot(), acceptedValue: this.brokenValue() },
    ])
  }

  brokenValue(): object {
    const { random } = this
    return random.pick([
      { cut: this.numbers(4), next: this.brokenView() },
      { cut: [1, 2, 3] },
      { cut: [1, 2, 3], into: this.bytes(random.below(8)) },
      { cut: this.numbers(2), into: this.bytes(8) },
      { cut: [1, 2, 3], into: this.bytes(8), merged: [this.bytes(random.below(8))] },
      {},
    ])
  }

  brokenView(): object {
    const { random } = this
    const lineage = this.bytes(random.pick([0, 8]))
    return {
      lineage,
      id: this.number(),
      tag: this.number(),
      version: random.pick([0, 1, 3]),
      packetBytes: this.number(),
    }
  }

  /** Several datagrams one after the other, as a kernel can deliver them. */
  train(next: () => Uint8Array): Uint8Array {
    return joined(Array.from({ length: 1 + this.random.below(5) }, next))
  }
}

setFlagsFromString('--expose_gc')
const collectGarbage: () => void = runInNewContext('gc')

/** Bytes that are still in use after a garbage collection. */
function heldBytes(): number {
  collectGarbage()
  const { heapUsed, arrayBuffers } = process.memoryUsage()
  return heapUsed + arrayBuffers
}

const alive = ({ name, incarnation, endpoint }: Member['engine']['self']) => ({
  name,
  incarnation: Buffer.from(incarnation, 'hex'),
  ...endpoint,
})

const joined = (parts: readonly Uint8Array[]): Uint8Array => new Uint8Array(Buffer.concat(parts))

/** A group of three on `net`, and the tag of its view. */
function liveGroup(net: Harness): { members: Member[]; view: number } {
  const members = net.group('a', 'b', 'c')
  members[0].send('')
  net.until(() => net.sent.some(({ is }) => is === 'data'))
  const view = readU32(net.sent.find(({ is }) => is === 'data')!.bytes, 8)
  net.run(50)
  for (const { log } of members) log.length = 0
  return { members, view }
}

const counted = ({ engine }: Member) => Object.values(engine.counters.dropped).reduce((sum, count) => sum + count, 0)

describe(`${HARMLESS} datagrams from outside the group`, { tags: 'slow' }, () => {
  test('are counted and dropped, and the group delivers every message', () => {
    const net = new Harness({ config: { group: GROUP } })
    const { members, view } = liveGroup(net)
    const fuzzer = new Fuzzer(1, members, view)
    const { random } = fuzzer
    const sent = members.map(() => 0)
    let heldAtFirst = 0
    for (let batch = 0; batch < HARMLESS / BATCH; batch++) {
      if (batch === HARMLESS / BATCH / 4) heldAtFirst = heldBytes()
      for (let i = 0; i < BATCH; i++) {
        const datagram = random.chance(0.2) ? fuzzer.train(() => fuzzer.harmless()) : fuzzer.harmless()
        random.pick(members).arrive(datagram, fuzzer.stranger())
      }
      for (const [i, member] of members.entries()) if (member.send(`${sent[i]}`) === 1) sent[i]++
      net.run(1)
      net.sent.length = 0
    }
    // Three windows for each of three members, unfinished control messages, and the logs of this test.
    expect(heldBytes() - heldAtFirst).toBeLessThan(40_000_000)
    const all = sent.reduce((sum, count) => sum + count, 0)
    expect(all).toBeGreaterThan(0)
    const messages = ({ log }: Member, from: string) => log.filter(line => line.startsWith(`${from}:`))
    net.until(() => members.every(({ log }) => log.filter(line => /^[abc]:/.test(line)).length === all))
    for (const member of members) {
      expect(member.view).toBe('a b c')
      for (const [i, from] of ['a', 'b', 'c'].entries()) {
        expect(messages(member, from)).toEqual(Array.from({ length: sent[i] }, (_, n) => `${from}: ${n}`))
      }
      // A member drops the rest of a train at the first invalid packet, so it counts fewer packets than were sent.
      expect(counted(member)).toBeGreaterThan(HARMLESS / 8)
      const causes = Object.keys(member.engine.counters.dropped)
      const first = ['truncated', 'foreign', 'version', 'corrupt', 'kind']
      expect(causes).toEqual(expect.arrayContaining([...first, 'source', 'view', 'rank', 'malformed']))
    }
  })
})

describe(`${LIES} forged datagrams in the name of a member`, { tags: 'slow' }, () => {
  // Without authentication, a process that forges packets can end a group. The only guarantee is that nothing throws.
  test('can end a group, but cause no exception', () => {
    const generation = 500
    for (let seed = 0; seed < LIES / generation; seed++) {
      const net = new Harness({ seed, config: { group: GROUP } })
      const { members, view } = liveGroup(net)
      const fuzzer = new Fuzzer(seed, members, view)
      const everybody = () => [...net.members.values()]
      for (let i = 0; i < generation; i++) {
        // The group has a decision to agree on. A member that joins or leaves also receives forged packets.
        if (i === 50 && seed % 4 === 1) net.start('d')
        if (i === 50 && seed % 4 === 2) members[1].leave(net.nowMs)
        if (i === 50 && seed % 4 === 3) net.crash('c')
        fuzzer.random.pick(everybody()).arrive(fuzzer.lie(), fuzzer.anybody())
        if (i % 10 !== 0) continue
        for (const member of everybody()) {
          if (member.isClosed) continue
          member.send('still here')
          member.send('and there', fuzzer.random.pick(members))
        }
        net.run(3)
        net.sent.length = 0
      }
      expect(members.every(({ engine }) => engine.counters.datagramsIn > 0)).toBe(true)
    }
  })
})

test('a packet larger than the packet size of the group is dropped and never resent', { tags: 'slow' }, () => {
  const net = new Harness({ config: { group: GROUP } })
  const { members, view } = liveGroup(net)
  const [, b, c] = members
  const header = {
    kind: 'data',
    group: GROUP,
    tag: view,
    rank: 0,
    seq: 0xfffffff1,
    stable: 0xffffffef,
    order: 0,
  } as const
  const body = new Uint8Array(65_000)
  writeU32(body, 0, body.length - 4)
  b.arrive(packet({ ...header, first: 0, flags: 1 }, body), members[0].engine.self.endpoint)
  net.run(1)
  expect(b.engine.counters.dropped.malformed).toBe(1)
  const nack = { gaps: [{ rank: 0, round: 2, ranges: [header.seq, 1] }] }
  const frame = { groupTag: groupTag(GROUP), viewTag: view, rank: 2, packetBytes: PACKET_BYTES }
  b.arrive(encodeControl({ nack }, frame)[0], c.engine.self.endpoint)
  net.run(100)
  expect(b.engine.counters.repairsForOthers).toBe(0)
})

test('a member reads the packets after a corrupt packet of a train', () => {
  const net = new Harness({ config: { group: GROUP } })
  const { members } = liveGroup(net)
  const [a, b] = members
  net.loses = () => true
  net.run(2)
  const message = new Uint8Array(3 * (PACKET_BYTES - HEADER_BYTES) - 4)
  net.sent.length = 0
  a.send(message)
  net.run(2)
  const packets = net.sent.filter(({ to, is }) => to === 'b' && is === 'data').map(({ bytes }) => bytes)
  expect(packets.slice(0, 3).map(({ length }) => length)).toEqual([PACKET_BYTES, PACKET_BYTES, PACKET_BYTES])
  const broken = packets[1].slice()
  broken[17] ^= 1
  const before = { ...b.engine.counters }
  b.arrive(joined([packets[0], broken, packets[2]]), a.engine.self.endpoint)
  net.run(1)
  expect(b.engine.counters.packetsIn - before.packetsIn).toBe(2)
  expect(b.engine.counters.dropped.corrupt).toBe(1)
  b.arrive(packets[1], a.engine.self.endpoint)
  net.run(1)
  expect(b.log).toEqual([`a: ${message.length} bytes`])
})

test('a member ignores a NACK with more ranges than a member ever requests', { tags: 'slow' }, () => {
  const net = new Harness({ config: { group: GROUP } })
  const { members, view } = liveGroup(net)
  const [a, b] = members
  const gaps = Array.from({ length: 4_000 }, () => ({ rank: 1, round: 2, ranges: [FIRST, 4_096] }))
  const frame = { groupTag: groupTag(GROUP), viewTag: view, rank: 0, packetBytes: 65_507 }
  b.arrive(encodeControl({ nack: { gaps } }, frame)[0], a.engine.self.endpoint)
  net.run(1)
  expect(b.engine.counters.dropped.malformed).toBe(1)
})

test('forged packets with numbers beyond those of a member do not close its window for good', { tags: 'slow' }, () => {
  const net = new Harness({ config: { group: GROUP, windowBytesMax: 16_384 } })
  const { members, view } = liveGroup(net)
  const [a, b] = members
  for (let i = 0; i < 50; i++) {
    const header = {
      kind: 'data',
      group: GROUP,
      tag: view,
      rank: 0,
      seq: FIRST + i,
      stable: FIRST - 1,
      order: 0,
    } as const
    b.arrive(packet({ ...header, first: 0, flags: 1 }, Uint8Array.of(0, 0, 0, 0)), a.engine.self.endpoint)
  }
  net.run(10)
  for (let i = 0; i < 1_000; i++) {
    a.send(`a#${i}:`.padEnd(400, '.'))
    net.run(5)
  }
  expect(a.log).toContain('a: 400 bytes')
  expect(a.log.filter(line => line.startsWith('a: ')).length).toBeGreaterThan(900)
})

describe('an almost valid control packet', () => {
  const ballot = 65_536
  const received = [FIRST, FIRST, FIRST]
  const value = { cut: received, into: new Uint8Array(8) }
  const life = new Uint8Array(8)
  /** Why b drops each packet; null: the packet is valid and has no effect. The sender is a, unless a rank is given. */
  const frames: [name: string, cause: string | null, body: object, rank?: number][] = [
    ['suspect: from a rank that the view does not have', 'rank', { suspect: { accused: [2] } }, 3],
    ['suspect: from the receiver itself', 'rank', { suspect: { accused: [2] } }, 1],
    ['suspect: of ranks that the view does not have', null, { suspect: { accused: [3, 0xffffffff] } }],
    ['suspect: of its own sender', null, { suspect: { accused: [0] } }],
    ['probe: of a live member', null, { probe: { nonce: 1 } }],
    ['wait: without a request to join', null, { wait: { incarnation: life, reason: 'name', members: ['x'] } }],
    ['revive: without a view', null, { revive: { step: 1, ballot: 65_536, incarnation: life } }],
    ['survey: without a padding', null, { survey: {} }],
    ['instruct: without a ticket', null, { instruct: { action: 3 } }],
    ['instructed: without an instruction', null, { instructed: { outcome: 1 } }],
    ['approve: in a crash-tolerant group', null, { approve: { nonce: 1, padding: new Uint8Array(448) } }],
    ['approved: without an approval', null, { approved: { nonce: 1, done: true } }],
    ['surveyed: without a survey', null, { surveyed: { nonce: 0, name: 'x', incarnation: life } }],
    ['surveyed: without a content', null, { surveyed: {} }],
    ['alive: without a probe', null, { alive: { nonce: 0xffffffff, incarnation: life } }],
    ['invite: without a request to join', null, { invite: { nonce: 1, lineage: life } }],
    ['invite: without a lineage', null, { invite: { nonce: 1 } }],
    ['willing: from a process that was not invited', null, { willing: { nonce: 1 } }],
    ['hail: without a lineage', null, { hail: { canDecide: true } }],
    ['hail: of half a lineage', null, { hail: { lineage: new Uint8Array(4), canDecide: true } }],
    ['refer: without an address', 'malformed', { refer: { port: 1 } }],
    ['refer: with a port out of range', 'malformed', { refer: { address: '192.0.2.9', port: 65_536 } }],
    ['tally: in a view without sections', 'malformed', { tally: { origins: [1], received: [1], consumed: [1] } }],
    ['moved: of an incarnation that no view has', 'source', { moved: { incarnation: life } }],
    ['stored: an index that is no integer', 'malformed', { stored: { index: Number.NaN } }],
    ['confirm: in a view whose sequencer does not confirm', 'malformed', { confirm: { committed: 1 } }],
    ['moved: without an incarnation', 'source', { moved: {} }],
    ['pledge: without seats', 'malformed', { pledge: {} }],
    ['accused: without followers', 'malformed', { accused: { by: 2 } }],
    ['renew: from a voter', null, { renew: { stamp: 1 } }],
    ['extension: from the future', 'malformed', { extension: { stamp: 1e12 } }],
    ['ack: in a view in which all members confirm', 'malformed', { ack: { origins: [0], received: [FIRST] } }],
    ['lag: in a view in which all members confirm', 'malformed', { lag: { ranks: [1], ms: [400] } }],
    ['lease: to a voter', 'malformed', { lease: { stamp: 1, ms: 1 } }],
    ['wish: without a content', null, { wish: {} }],
    ['prepare: without a ballot', 'malformed', { prepare: {} }],
    ['prepare: with another’s ballot', 'malformed', { prepare: { ballot: ballot + 2 } }],
    ['prepare: with half a ballot', 'malformed', { prepare: { ballot: ballot + 0.5 } }],
    ['prepare: with a ballot that is not a number', 'malformed', { prepare: { ballot: Number.NaN } }],
    ['prepare: with a negative ballot', 'malformed', { prepare: { ballot: -ballot } }],
    ['prepare: with the highest ballot', 'malformed', { prepare: { ballot: 2 ** 49 } }],
    ['prepare: against a rank that the view does not have', 'malformed', { prepare: { ballot, accused: [3] } }],
    ['promise: to another’s ballot', 'malformed', { promise: { ballot, received } }],
    ['promise: with too few members', 'malformed', { promise: { ballot: ballot + 1, received: [1, 2] } }],
    ['promise: with too many members', 'malformed', { promise: { ballot: ballot + 1, received: [1, 2, 3, 4] } }],
    [
      'promise: with a value and no ballot',
      'malformed',
      { promise: { ballot: ballot + 1, received, acceptedValue: value } },
    ],
    [
      'promise: with an invalid value',
      'malformed',
      { promise: { ballot: ballot + 1, received, acceptedBallot: 1, acceptedValue: { cut: received } } },
    ],
    ['promise: in a ballot that was never begun', null, { promise: { ballot: ballot + 1, received } }],
    ['fill: without a cut', 'malformed', { fill: { ballot } }],
    ['fill: with another’s ballot', 'malformed', { fill: { ballot: ballot + 2, cut: received } }],
    ['fill: in a ballot that was not promised', null, { fill: { ballot, cut: received } }],
    ['filled: in a ballot that was never begun', null, { filled: { ballot: ballot + 1 } }],
    ['filled: without a ballot', null, { filled: {} }],
    ['accept: without a value', 'malformed', { accept: { ballot } }],
    ['accept: with a cut for two', 'malformed', { accept: { ballot, value: { ...value, cut: [1, 2] } } }],
    ['accept: with another’s ballot', 'malformed', { accept: { ballot: ballot + 2, value } }],
    ['accepted: in a ballot that was never begun', null, { accepted: { ballot: ballot + 1 } }],
    ['outbid: without a ballot', 'malformed', { outbid: {} }],
    ['prepare: in a round far above all others', 'malformed', { prepare: { ballot: 2 ** 32 * ballot } }],
    ['outbid: with a ballot that is not finite', 'malformed', { outbid: { ballot: Number.POSITIVE_INFINITY } }],
    ['outbid: of a ballot that was never begun', null, { outbid: { ballot: ballot + 2 } }],
    ['decide: without a value', 'malformed', { decide: {} }],
    [
      'decide: a value with neither a next view nor another lineage',
      'malformed',
      { decide: { value: { cut: received } } },
    ],
    ['decide: with a cut for four', 'malformed', { decide: { value: { ...value, cut: [1, 2, 3, 4] } } }],
    ['decide: for half a lineage', 'malformed', { decide: { value: { cut: received, into: new Uint8Array(4) } } }],
    ['decide: a view without members', 'malformed', { decide: { value: { cut: received, next: { id: 1, tag: 1 } } } }],
  ]

  test.each(frames)('%s', { tags: 'slow' }, (_, cause, body, rank = 0) => {
    const net = new Harness({ config: { group: GROUP } })
    const { members, view } = liveGroup(net)
    const [a, b] = members
    const frame = { groupTag: groupTag(GROUP), viewTag: view, rank, packetBytes: PACKET_BYTES }
    const [bytes] = encodeControl(tutti.Control.decode(tutti.Control.encode(body).finish()), frame)
    const before = { ...b.engine.counters.dropped }
    b.arrive(bytes, a.engine.self.endpoint)
    net.run(1)
    const expected = cause === null ? before : { ...before, [cause]: (before[cause] ?? 0) + 1 }
    // Bodies that belong to no view count as stray packets.
    const { view: strays = 0, ...causes } = b.engine.counters.dropped
    expect({ ...causes, view: before.view ?? 0 }).toEqual({ ...expected, view: before.view ?? 0 })
    expect(strays - (before.view ?? 0)).toBeLessThanOrEqual(1)
    b.send('on it goes')
    net.run(400)
    for (const { log } of members) expect(log).toEqual(['b: on it goes'])
  })

  test.each(['accept', 'promise', 'decide'] as const)('%s: a next view whose id does not rise', kind => {
    const net = new Harness({ config: { group: GROUP } })
    const { members, view } = liveGroup(net)
    const [a, b] = members
    const value = { cut: received, next: encodeView({ ...b.engine.view, tag: 1 }) }
    const ballot = 65_536
    const bodies = {
      accept: { ballot, value },
      promise: { ballot: ballot + 1, received, acceptedBallot: ballot, acceptedValue: value },
      decide: { value },
    }
    const frame = { groupTag: groupTag(GROUP), viewTag: view, rank: 0, packetBytes: PACKET_BYTES }
    for (const bytes of encodeControl({ [kind]: bodies[kind] }, frame)) b.arrive(bytes, a.engine.self.endpoint)
    net.run(400)
    expect([b.engine.counters.dropped.malformed, b.engine.view.tag]).toEqual([1, view])
  })

  test('of every kind that the agreement on views uses', () => {
    const multicast = ['nack', 'report', 'announce', 'beat', 'join', 'refuse']
    const kinds = new Set(frames.map(([, , body]) => Object.keys(body)[0]))
    expect([...kinds].sort()).toEqual(
      bodyNames()
        .filter(name => !multicast.includes(name))
        .sort(),
    )
  })
})

describe('an almost valid data packet with an order', { tags: 'slow' }, () => {
  const NEXT = FIRST + 1
  const message = [0, 0, 0, 1, 120]
  const vector = (...entries: [number, number][]) => [...vectorOf(entries), ...message]
  const orderRuns = { order: 255, first: 0xffff }
  /** Number of malformed packets that b counts. The sender has rank 2, unless the header has another one. */
  const packets: [name: string, malformed: number, header: Partial<Header>, body: number[]][] = [
    ['the lowest unknown order', 1, { order: 3 }, message],
    ['the highest unknown order', 1, { order: 254 }, message],
    ['order runs of a member that is not the sequencer', 1, orderRuns, runsOf([[2, NEXT]])],
    ['order runs without a body', 1, { ...orderRuns, rank: 0 }, []],
    ['half of the number of runs', 1, { ...orderRuns, rank: 0 }, [0]],
    ['a number of runs that exceeds the packet', 1, { ...orderRuns, rank: 0 }, [0, 2, ...runsOf([[1, NEXT]]).slice(2)]],
    ['no runs', 0, { ...orderRuns, rank: 0 }, runsOf([])],
    [
      'runs of ranks that the view does not have, and a valid one',
      2,
      { ...orderRuns, rank: 0 },
      runsOf([
        [3, NEXT],
        [0xffff, 0],
        [1, NEXT],
      ]),
    ],
    [
      'runs without a new packet, and of packets that cannot have been sent',
      3,
      { ...orderRuns, rank: 0 },
      runsOf([
        [1, FIRST],
        [2, 0x7fffffff],
        [2, 0x8000000],
      ]),
    ],
    ['no vector', 1, { order: 1, first: 0xffff }, []],
    ['half a vector', 1, { order: 1 }, [0, 1, 0, 0]],
    ['a vector larger than the packet', 1, { order: 1 }, [255, 255, ...vector([0, 1])]],
    ['a vector with ranks that the view does not have', 1, { order: 1 }, vector([3, 1], [0xffff, 0xffff])],
    [
      'a vector with more packets than a member will ever send',
      0,
      { order: 1 },
      vector([0, 0xffff], [0, 0xffff], [1, 0xffff]),
    ],
    ['a message that begins behind its causal packet', 1, { order: 1, first: 400 }, vector()],
    ['a message in total order that is longer than the maximum', 1, { order: 2 }, [0x7f, 255, 255, 255, 1]],
  ]

  test.each(packets)('%s: is counted, and the group continues', (_, malformed, fields, body) => {
    const net = new Harness({ config: { group: GROUP } })
    const { members, view } = liveGroup(net)
    const [a, b, c] = members
    // Rank 0 has already sent its first packet.
    const seq = fields.rank === 0 ? NEXT + 1 : NEXT
    const header = { kind: 'data', group: GROUP, tag: view, rank: 2, seq, stable: FIRST, first: 0, flags: 0 } as const
    const bytes = packet({ ...header, ...fields }, Uint8Array.from(body))
    for (const member of [a, b, c]) {
      const own = member === members[fields.rank ?? 2]
      if (!own) member.arrive(bytes, members[fields.rank ?? 2].engine.self.endpoint)
    }
    net.run(1)
    // In total order, the packet is delivered only after its order run.
    if (fields.order === 2) net.run(20)
    expect(b.engine.counters.dropped.malformed ?? 0).toBe(malformed)
    b.send('on it goes')
    // A causal packet waits for the causal packets that it depends on, and its sender does not know this one.
    if (fields.order !== 1) b.send('causal', null, 1)
    net.run(400)
    const expected = ['b: on it goes', ...(fields.order === 1 ? [] : ['b: causal'])]
    for (const { log } of members) expect(log.filter(line => line.startsWith('b'))).toEqual(expected)
  })

  test('order runs for packets that never arrive take no memory', () => {
    const net = new Harness({ config: { group: GROUP } })
    const { members, view } = liveGroup(net)
    const [a, b] = members
    const header = { kind: 'data', group: GROUP, tag: view, rank: 0, ...orderRuns, flags: 0 } as const
    const packets = 20_000
    // The first packets also take memory for compiled code and buffers, which is needed only once.
    const warmUp = 6_000
    let begin = 0
    for (let i = 1; i <= warmUp + packets; i++) {
      if (i === warmUp + 1) begin = heldBytes()
      const runs = Array.from({ length: 78 }, (_, n): [number, number] => [1 + (n % 2), (NEXT + 1 + i + n) >>> 0])
      const seq = (NEXT + i) >>> 0
      b.arrive(packet({ ...header, seq, stable: seq - 1 }, Uint8Array.from(runsOf(runs))), a.engine.self.endpoint)
      if (i % 100 === 0) {
        net.run(1)
        net.sent.length = 0
      }
    }
    expect(b.engine.counters.dropped.malformed).toBeGreaterThan(50 * packets)
    // Each run would take at least 32 bytes.
    expect(heldBytes() - begin).toBeLessThan(packets * 400)
  })
})
