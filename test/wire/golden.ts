import { readFileSync, writeFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import {
  checkOf,
  decodeBody,
  encodeBody,
  groupTag,
  type Header,
  NONE,
  nameOf,
  pack,
  packet,
  packOnChannels,
  refinished,
  runsOf,
  tellTag,
  vectorOf,
} from './reference.js'

/**
 * The packets in proto/vectors, as the reference writes them. To write the files again after a change of the format:
 * VECTORS=write npx vitest run test/wire/vectors.test.ts && npx biome check --write proto/vectors
 */

/** Bytes in JSON, in lines of 32, so that the first line of a packet is its header. */
export type Hex = string[]

export interface GoldenPacket {
  readonly header: Header
  readonly hex: Hex
}

/** Packets of one stream, and the messages that they contain. */
export interface GoldenStream {
  readonly name: string
  readonly packetBytes: number
  readonly packets: readonly GoldenPacket[]
  readonly messages: readonly Hex[]
  /** The vector before the messages of each causal packet: ranks, and by how much each count rose. */
  readonly vector?: readonly (readonly [rank: number, rise: number])[]
}

/** Packets of one stream with switches, and their messages, each with the tag of its channel; 0: none. */
export interface GoldenChannels {
  readonly name: string
  readonly packetBytes: number
  readonly packets: readonly GoldenPacket[]
  readonly messages: readonly { readonly channel: number; readonly check?: number; readonly data: Hex }[]
}

/** A packet of order runs. Each run places all packets of a rank up to a number. */
export interface GoldenOrder {
  readonly name: string
  readonly packet: GoldenPacket
  readonly runs: readonly (readonly [rank: number, last: number])[]
}

export interface GoldenControl {
  readonly name: string
  readonly packetBytes: number
  readonly packets: readonly GoldenPacket[]
  /** Protobuf's JSON form; null: a body that this release does not know. */
  readonly body: object | null
}

export interface GoldenDrop {
  readonly name: string
  readonly cause: string
  readonly hex: Hex
}

export interface Golden {
  readonly data: readonly GoldenStream[]
  readonly tell: readonly GoldenStream[]
  readonly channels: readonly GoldenChannels[]
  readonly order: readonly GoldenOrder[]
  readonly control: readonly GoldenControl[]
  readonly dropped: readonly GoldenDrop[]
}

export const GROUP = 'demo'
const VIEW_TAG = 0x1badcafe
const ALICE = '0123456789abcdef'
const BOB = 'fedcba9876543210'
const PACKET_BYTES = 512

export function toHex(bytes: Uint8Array): Hex {
  return (
    Buffer.from(bytes)
      .toString('hex')
      .match(/.{1,64}/g) ?? []
  )
}

export const fromHex = (hex: Hex): Uint8Array => new Uint8Array(Buffer.from(hex.join(''), 'hex'))

const text = (message: string): Uint8Array => new TextEncoder().encode(message)
const pattern = (length: number): Uint8Array => Uint8Array.from({ length }, (_, i) => i % 251)
const base64 = (hex: string): string => Buffer.from(hex, 'hex').toString('base64')

const DATA_HEADER: Header = {
  kind: 'data',
  group: GROUP,
  tag: VIEW_TAG,
  rank: 2,
  seq: 0xfffffff0,
  stable: 0xffffffef,
  first: NONE,
  order: 0,
  flags: 0,
}

function stream(
  name: string,
  from: Partial<Header>,
  messages: readonly Uint8Array[],
  vector?: GoldenStream['vector'],
): GoldenStream {
  const start = { ...DATA_HEADER, ...from }
  const before = vector === undefined ? [] : vectorOf(vector)
  const packets = pack(messages, PACKET_BYTES - 32 - before.length, before).map(({ first, bytes }, i) => {
    const header = { ...start, seq: (start.seq + i) >>> 0, first }
    return { header, hex: toHex(packet(header, bytes)) }
  })
  return { name, packetBytes: PACKET_BYTES, packets, messages: messages.map(toHex), ...(vector && { vector }) }
}

/** @param named  messages after the names of their channels; '': none. The third name is that of the check */
function onChannels(
  name: string,
  from: Partial<Header>,
  named: readonly (readonly [string, Uint8Array, string?])[],
): GoldenChannels {
  const start = { ...DATA_HEADER, ...from }
  // A channel's tag is the same hash of its name as a group's.
  const messages = named.map(([channel, data, checked]) => ({
    channel: channel === '' ? 0 : groupTag(channel),
    ...(checked && { check: checkOf(checked) }),
    data,
  }))
  const before = start.order === 1 ? vectorOf([]) : []
  const packets = packOnChannels(messages, PACKET_BYTES - 32, before).map(({ channel, first, bytes }, i) => {
    const header = { ...start, seq: (start.seq + i) >>> 0, first, flags: start.flags | (channel === 0 ? 0 : 8) }
    return { header, hex: toHex(packet(header, bytes)) }
  })
  return {
    name,
    packetBytes: PACKET_BYTES,
    packets,
    messages: messages.map(({ data, ...id }) => ({ ...id, data: toHex(data) })),
  }
}

function channels(): GoldenChannels[] {
  const small = [
    ['chat', text('hi')],
    ['news', text('extra')],
    ['news', text('')],
    ['', text('all')],
  ] as const
  return [
    onChannels('a channel, a switch to another, and one to none', {}, small),
    onChannels('the same in causal order, after an empty vector', { order: 1 }, small),
    onChannels('the same from alice to bob', { kind: 'tell', tag: tellTag(ALICE, BOB), rank: NONE, flags: 1 }, small),
    onChannels('a message that continues after a switch, and a switch at which `first` points', { order: 2 }, [
      ['', text('before')],
      ['chat', pattern(600)],
      ['news', text('behind')],
    ]),
    onChannels('no room for a switch and a length', {}, [
      ['', pattern(468)],
      ['chat', text('')],
    ]),
    onChannels('a switch and a length that end their packet', {}, [
      ['', pattern(467)],
      ['chat', pattern(500)],
    ]),
    onChannels('a check for two messages, one after a switch, and none for the group', {}, [
      ['chat', text('hi'), 'chat'],
      ['chat', text('ho'), 'chat'],
      ['news', text('extra'), 'news'],
      ['', text('all')],
    ]),
    onChannels('a message that keeps its check, and a check at which `first` points', {}, [
      ['chat', pattern(600), 'chat'],
      ['chat', text('behind'), 'chat'],
    ]),
    onChannels('a check of 0 on a reserved channel', {}, [
      ['tutti:streams', text('open'), 'chat'],
      ['tutti:streams', text('data')],
    ]),
    onChannels('no room for a switch, a check and a length', {}, [
      ['', pattern(461)],
      ['chat', text(''), 'chat'],
    ]),
  ]
}

function order(name: string, runs: GoldenOrder['runs'], from: Partial<Header> = {}): GoldenOrder {
  const header = { ...DATA_HEADER, rank: 0, order: 255, ...from }
  return { name, runs, packet: { header, hex: toHex(packet(header, Uint8Array.from(runsOf(runs)))) } }
}

function control(name: string, body: object | null, from: Partial<Header> = {}, raw?: Uint8Array): GoldenControl {
  const bytes = raw ?? encodeBody(body!)
  const room = PACKET_BYTES - 32
  const count = Math.max(1, Math.ceil(bytes.length / room))
  const packets = Array.from({ length: count }, (_, index) => {
    const header: Header = {
      kind: 'control',
      group: GROUP,
      tag: VIEW_TAG,
      rank: 1,
      seq: nameOf(bytes),
      stable: index * 65_536 + count,
      first: 0,
      order: 0,
      flags: 1,
      ...from,
    }
    return { header, hex: toHex(packet(header, bytes.subarray(index * room, (index + 1) * room))) }
  })
  // Decoded from the bytes, which leave out fields that are zero.
  return { name, packetBytes: PACKET_BYTES, packets, body: body && decodeBody(bytes) }
}

const identity = (name: string, incarnation: string, port: number) => ({
  name,
  incarnation: base64(incarnation),
  address: '192.0.2.7',
  port,
  receiveBufferBytes: 212_992,
  voter: true,
  packetBytes: 1_400,
})

const view = (members: object[]) => ({
  lineage: base64('00ff00ff00ff00ff'),
  id: 3,
  tag: 0xdecade01,
  members,
  version: 3,
  failureTimeoutMs: 600,
  messageBytesMax: 16_777_216,
  packetBytes: PACKET_BYTES,
})

function controls(): GoldenControl[] {
  const outsider = { tag: 0, rank: NONE }
  const alice = identity('alice', ALICE, 40_001)
  // A joiner, which becomes a voter later.
  const carol = { ...identity('carol', '1122334455667788', 40_003), voter: false }
  const bob = identity('bob', BOB, 40_002)
  const crowd = Array.from({ length: 20 }, (_, i) =>
    identity(`member-${i}`, i.toString(16).padStart(16, '0'), 40_000 + i),
  )
  const toBob = { tag: tellTag(ALICE, BOB), rank: NONE }
  // Round 3 of rank 1.
  const ballot = 3 * 65_536 + 1
  const value = {
    next: view([alice, bob, carol]),
    cut: [12, 4_294_967_295, 0],
    merged: [base64('0011223344556677')],
  }
  return [
    control('two gaps of one origin, one across the wrap; one gap of another', {
      nack: {
        gaps: [
          { rank: 0, round: 0, ranges: [0xfffffff2, 1, 0xffffffff, 3] },
          { rank: 3, round: 2, ranges: [5, 9] },
        ],
      },
    }),
    control('a report', { report: { received: 4_294_967_290, consumed: 4_294_967_280 } }),
    control('a report that requests the number up to which all members hold the stream', {
      report: { received: 4_294_967_290, consumed: 4_294_967_280, asks: true },
    }),
    control('a report of number 0, which protobuf leaves out', { report: {} }),
    control('a tail probe that requests reports of two members', { announce: { last: 12, waiting: [0, 3] } }),
    control('a tail probe with the number up to which all members hold the stream', {
      announce: { last: 12, stable: 9 },
    }),
    control('a tail probe whose stable number is 0, which differs from an absent one', {
      announce: { last: 3, stable: 0 },
    }),
    control('an acknowledgement of two streams that requests one in return', {
      ack: { origins: [0, 2], received: [12, 4_294_967_295], asks: true },
    }),
    control('the position of a member, to the sequencer', { lag: { index: 5_000_000_000 } }),
    control('the lag of two members, from the sequencer', { lag: { ranks: [2, 7], ms: [400, 12] } }),
    control('the status of a member in a view of three', {
      beat: {
        stamp: 1234.5,
        received: [17, 4_294_967_295, 3],
        consumed: [16, 4_294_967_295, 3],
        echoes: [{ rank: 2, stamp: 99.25, held: 0.75 }],
      },
    }),
    control('a status that is sent at once and requests that of the others', {
      beat: { received: [17, 4_294_967_295, 3], consumed: [16, 4_294_967_295, 3], asks: true },
    }),
    control('a request to join', { join: { member: alice, checkBodies: true, padding: base64('0000') } }, outsider),
    control(
      'a request to join of an excluded member',
      { join: { member: alice, lineage: base64('00ff00ff00ff00ff') } },
      outsider,
    ),
    control(
      'a refusal',
      {
        refuse: {
          incarnation: base64(ALICE),
          code: 'ERR_TUTTI_NAME',
          reason: 'the group has a live member named alice',
        },
      },
      outsider,
    ),
    control(
      'an invitation into a lineage',
      { invite: { nonce: 4_294_967_295, lineage: base64('00ff00ff00ff00ff') } },
      outsider,
    ),
    control('the answer to an invitation', { willing: { nonce: 4_294_967_295 } }, outsider),
    control('the beacon of a lineage', { hail: { lineage: base64('ffeeddccbbaa9988'), canDecide: true } }, outsider),
    control('a process outside the view has reached a member', { refer: { address: '192.0.2.9', port: 7475 } }),
    control('two members are suspected', { suspect: { accused: [0, 3] } }),
    control('no member is suspected any more', { suspect: {} }),
    control(
      'an answer to a request that the group cannot fulfil yet',
      { wait: { incarnation: base64(ALICE), reason: 'no-quorum', members: ['bob', 'carol'] } },
      outsider,
    ),
    control(
      'the knowledge of a restarted member, as a step of a ballot',
      { revive: { step: 1, ballot, incarnation: base64(ALICE), lives: [base64(BOB)], index: 9, promised: 7 } },
      outsider,
    ),
    control('a probe of an endpoint', { probe: { nonce: 2 } }, { rank: NONE }),
    control('the answer to a probe', { alive: { nonce: 2, incarnation: base64(BOB) } }, { rank: NONE }),
    control('a request for the state of all members', { survey: { nonce: 7, padding: base64('0000') } }, outsider),
    control(
      'the state of a member that waits for another one',
      {
        surveyed: {
          nonce: 7,
          now: 1234.5,
          name: 'alice',
          incarnation: base64(ALICE),
          lineage: base64('00ff00ff00ff00ff'),
          view: 3,
          size: 3,
          rank: 1,
          members: ['carol', 'bob'],
          leader: 0,
          reason: 'window',
          waiting: ['carol'],
          messagesIn: 40,
          messagesOut: 20,
          windowClosings: 1,
        },
      },
      outsider,
    ),
    control(
      'the standing of a restarted member',
      {
        surveyed: {
          nonce: 7,
          name: 'bob',
          incarnation: base64(BOB),
          standing: { lineage: base64('00ff00ff00ff00ff'), view: 3, index: 9, logged: true },
        },
      },
      outsider,
    ),
    control(
      'an instruction to exclude a member',
      {
        instruct: {
          nonce: 7,
          ticket: base64('0102030405060708'),
          incarnation: base64(ALICE),
          lineage: base64('00ff00ff00ff00ff'),
          view: 3,
          action: 2,
          name: 'bob',
        },
      },
      outsider,
    ),
    control(
      'the ticket for an instruction',
      { instructed: { nonce: 7, ticket: base64('0102030405060708') } },
      outsider,
    ),
    control('the outcome of an instruction', { instructed: { nonce: 7, outcome: 1 } }, outsider),
    control(
      'a request for the subject of an approval',
      { approve: { nonce: 7, members: [{ name: 'bob', key: base64('0102030405060708') }] } },
      outsider,
    ),
    control('the answer to an approval', { approved: { nonce: 7, missing: 2 } }, outsider),
    control('a report to the head of a section', {
      tally: { origins: [0, 900], received: [12, 4_294_967_295], consumed: [11, 4_294_967_290], urgent: true },
    }),
    control('the report of a section', { report: { received: 12, consumed: 11, section: true } }),
    control('a tail probe that asks two sections', { announce: { last: 12, stable: 3, sections: [0, 31] } }),
    control('a status in a view with followers', {
      beat: { stamp: 1234.5, received: [12], origins: [900], stable: [3], roundTrip: 1.5 },
    }),
    control('a follower asks for a lease', { renew: { stamp: 1234.5 } }),
    control('an extension during a ballot', { extension: { stamp: 1234.5, ms: 612.25 } }),
    control('the lease', { lease: { stamp: 1234.5, ms: 612.25 } }),
    control('a voter has messages on disk', { stored: { index: 812 } }),
    control('the sequencer confirms', { confirm: { committed: 40, durable: 812 } }),
    control('a member has moved', { moved: { incarnation: Uint8Array.of(1, 2, 3, 4, 5, 6, 7, 8) } }),
    control('a pledge', { pledge: {} }),
    control('another follower suspects the receiver', { accused: { by: 900 } }),
    control('promise, in a view with followers', { promise: { ballot, received: [12], origins: [900] } }),
    control('a report on an arrival behind a gap', {
      report: { received: 12, consumed: 11, ahead: 30, missed: 2, streams: 3, behind: true },
    }),
    control('a status with arrivals', {
      beat: { received: [12, 7], consumed: [11, 7], ahead: [30, 0], missed: [2, 0], behind: true },
    }),
    control('a short status', {
      beat: { stamp: 900, counts: [0, 300], unread: [0, 2], echoed: [0, -1], held: [0, 6_401] },
    }),
    control('a tally with arrivals', {
      tally: { origins: [900], received: [12], consumed: [11], ahead: [30], missed: [2], behind: true },
    }),
    control('a wish to leave', { wish: { leave: true } }),
    control('a wish to vote', { wish: { ready: true } }),
    control('prepare', { prepare: { ballot, accused: [0], heard: [1, 2] } }),
    control('promise', { promise: { ballot, received: [12, 4_294_967_295, 3] } }),
    control('promise, of a member that has voted before', {
      promise: { ballot, received: [12, 4_294_967_295, 0], acceptedBallot: 2 * 65_536 + 1, acceptedValue: value },
    }),
    control('fill', { fill: { ballot, cut: [12, 4_294_967_295, 3], heard: [1, 2] } }),
    control('filled', { filled: { ballot } }),
    control('accept', { accept: { ballot, value, heard: [1, 2] } }),
    control('accepted', { accepted: { ballot } }),
    control('outbid, with the largest ballot', {
      outbid: { ballot: 2 ** 32 * 65_536 + 4_095 },
    }),
    control('decide', { decide: { value, settled: true } }),
    control('a decision with the index of the last message of total order', {
      decide: { value, settled: true, index: 12_345 },
    }),
    control('a decision after which the first message of total order is number 1', { decide: { value, index: 0 } }),
    control('a decision that ends its lineage', {
      decide: { value: { cut: [12, 4_294_967_295], into: base64('0011223344556677') } },
    }),
    control("a NACK of a tell's stream, which its tag names", { nack: { gaps: [{ rank: 0, ranges: [1, 1] }] } }, toBob),
    control('a decision in fragments', { decide: { value: { next: view(crowd), cut: [1] } } }),
    control(
      'a field that this release does not know is ignored',
      { filled: { ballot: 65_536 } },
      {},
      // Field 34 of Control, which contains the ballot, a double, and then field 100, a varint.
      Uint8Array.from([0x92, 0x02, 12, 0x09, 0, 0, 0, 0, 0, 0, 0xf0, 0x40, 0xa0, 0x06, 1]),
    ),
    control('a body that this release does not know', null, {}, Uint8Array.from([0xa2, 0x06, 1, 0])),
  ]
}

/** `packet` with other bytes from `at` on, and with a valid checksum. */
function altered(packet: Uint8Array, at: number, ...bytes: number[]): Uint8Array {
  const copy = packet.slice()
  copy.set(bytes, at)
  return refinished(copy)
}

function flipped(packet: Uint8Array, at: number): Uint8Array {
  const copy = packet.slice()
  copy[at] ^= 4
  return copy
}

function drops(): GoldenDrop[] {
  const plain = fromHex(stream('', {}, [text('hello')]).packets[0].hex)
  const checked = fromHex(stream('', { flags: 1 }, [text('hello')]).packets[0].hex)
  const beat = fromHex(control('', { beat: { stamp: 1 } }).packets[0].hex)
  const drop = (name: string, cause: string, bytes: Uint8Array) => ({ name, cause, hex: toHex(bytes) })
  return [
    drop('shorter than a header', 'truncated', plain.slice(0, 31)),
    drop('a length that exceeds the datagram', 'truncated', plain.slice(0, -1)),
    drop('another magic', 'foreign', altered(plain, 0, 0x75)),
    drop('the tag of another group', 'foreign', altered(plain, 4, plain[4] ^ 1)),
    drop('the version before this one', 'version', altered(plain, 2, 2)),
    drop('a later version', 'version', altered(plain, 2, 4)),
    drop('a length that is less than a header', 'corrupt', altered(plain, 14, 0, 31)),
    drop('a flipped bit in the sequence number', 'corrupt', flipped(plain, 19)),
    drop('a flipped bit in a body under checksum', 'corrupt', flipped(checked, 36)),
    drop('a kind that this version does not have', 'kind', altered(plain, 3, 9)),
    drop('kind 0', 'kind', altered(plain, 3, 0)),
    drop('a control body that is not protobuf', 'malformed', altered(beat, 32, 0xff, 0xff, 0xff, 0xff)),
    drop('a fragment of no fragments', 'malformed', altered(beat, 20, 0, 0, 0, 0)),
    drop('a fragment beyond their count', 'malformed', altered(beat, 20, 0, 2, 0, 2)),
    drop('more fragments than any message may have', 'malformed', altered(beat, 20, 0, 0, 5, 1)),
  ]
}

export function golden(): Golden {
  const long = pattern(1200)
  return {
    data: [
      stream('an empty message', {}, [new Uint8Array(0)]),
      stream('three messages in one packet', { rank: 0, seq: 40, stable: 38 }, [
        text('one'),
        text(''),
        text('drei: ü'),
      ]),
      stream('a message over three packets, and its neighbours', {}, [text('before'), long, text('behind')]),
      stream('a message that ends three bytes before the packet does: padded', {}, [pattern(473), text('next')]),
      stream('a length that ends its packet: the message is in the next ones', {}, [pattern(472), pattern(500)]),
      stream('a third of a packet is left: padded, and the next message begins the next one', {}, [
        pattern(316),
        pattern(200),
      ]),
      stream('more than a third is left: the next message begins in this packet', {}, [pattern(315), pattern(200)]),
      stream('a message that fills its packet to the last byte', {}, [pattern(476)]),
      stream('a checksum over the body too', { flags: 1, seq: 3, stable: 1 }, [text('covered')]),
      stream('a causal message without dependencies', { order: 1 }, [text('question')], []),
      stream(
        'a causal message with a vector',
        { order: 1, seq: 9, stable: 8 },
        [text('answer')],
        [
          [0, 3],
          [4095, 65_535],
        ],
      ),
      stream(
        'causal messages, one over two packets: `first` counts from the end of the vector',
        { order: 1 },
        [text('before'), pattern(700), text('behind')],
        [[1, 1]],
      ),
      stream(
        'a count that rose by more than one entry can hold',
        { order: 1 },
        [text('late')],
        [
          [1, 65_535],
          [1, 4_465],
        ],
      ),
      stream('a message in total order', { order: 2, seq: 0, stable: 0xfffffffd }, [text('ordered')]),
      stream('a safe message', { flags: 2 }, [text('safe')]),
      stream('a safe message in total order, under checksum', { order: 2, flags: 3, seq: 7 }, [text('both')]),
      stream('across the wrap', { seq: 0xfffffffe, stable: 0xfffffffd }, [long, text('wrapped')]),
    ],
    order: [
      order('runs that place packets of three members, up to a number each', [
        [2, 0xfffffffe],
        [0, 3],
        [1, 0],
      ]),
      order('a run that places a safe packet', [[1, 0xfffffff0]], {
        flags: 2,
        seq: 1,
      }),
    ],
    tell: [
      stream('from alice to bob', { kind: 'tell', tag: tellTag(ALICE, BOB), rank: NONE, flags: 1 }, [
        text('for you'),
        text('alone'),
      ]),
    ],
    channels: channels(),
    control: controls(),
    dropped: drops(),
  }
}

const fileOf = (family: string): string => fileURLToPath(new URL(`../../proto/vectors/${family}.json`, import.meta.url))

export function readGolden(): Golden {
  const read = (family: string) => JSON.parse(readFileSync(fileOf(family), 'utf8'))
  return {
    data: read('data'),
    order: read('order'),
    tell: read('tell'),
    channels: read('channels'),
    control: read('control'),
    dropped: read('dropped'),
  }
}

export function writeGolden(): void {
  for (const [family, frames] of Object.entries(golden())) {
    writeFileSync(fileOf(family), `${JSON.stringify(frames, null, 2)}\n`)
  }
}
