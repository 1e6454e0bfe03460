/**
 * A second implementation of the wire format, written from proto/wire.md alone and without code of src/. It is slow and
 * simple. If both implementations agree, they follow the document.
 */
import { createHash } from 'node:crypto'
import { fileURLToPath } from 'node:url'
import protobuf from 'protobufjs'

export const HEADER = 32
export const NONE = 0xffff
export const KINDS = { data: 1, tell: 2, control: 3 } as const

export interface Header {
  readonly kind: keyof typeof KINDS
  readonly group: string
  readonly tag: number
  readonly rank: number
  readonly seq: number
  /** Control: the fragment's index times 65,536, plus the number of fragments. */
  readonly stable: number
  readonly first: number
  /** Default 0. */
  readonly order?: number
  readonly flags: number
}

/** MurmurHash3_x86_32, with the final length as a parameter. */
function murmur(bytes: Uint8Array, seed: number, length: number): number {
  const rotate = (word: number, bits: number) => (word << bits) | (word >>> (32 - bits))
  const padded = new Uint8Array(Math.ceil(bytes.length / 4) * 4)
  padded.set(bytes)
  const view = new DataView(padded.buffer)
  let h = seed
  for (let at = 0; at < padded.length; at += 4) {
    h ^= Math.imul(rotate(Math.imul(view.getUint32(at, true), 0xcc9e2d51), 15), 0x1b873593)
    // This step applies to whole words only, not to a tail of one to three bytes.
    if (at + 4 <= bytes.length) h = (Math.imul(rotate(h, 13), 5) + 0xe6546b64) | 0
  }
  h ^= length
  h = Math.imul(h ^ (h >>> 16), 0x85ebca6b)
  h = Math.imul(h ^ (h >>> 13), 0xc2b2ae35)
  return (h ^ (h >>> 16)) >>> 0
}

export const groupTag = (group: string): number => {
  const name = new TextEncoder().encode(group)
  return murmur(name, 0, name.length)
}

/** The number that identifies a control message. */
export const nameOf = (message: Uint8Array): number => murmur(message, 0, message.length)

export const tellTag = (from: string, to: string): number => murmur(Buffer.from(from + to, 'hex'), 0, 16) || 1

export function packet(header: Header, body: Uint8Array): Uint8Array {
  const bytes = new Uint8Array(HEADER + body.length)
  const view = new DataView(bytes.buffer)
  view.setUint16(0, 0x7475)
  view.setUint8(2, 3)
  view.setUint8(3, KINDS[header.kind])
  view.setUint32(4, groupTag(header.group))
  view.setUint32(8, header.tag)
  view.setUint16(12, header.rank)
  view.setUint16(14, bytes.length)
  view.setUint32(16, header.seq)
  view.setUint32(20, header.stable)
  view.setUint16(24, header.first)
  view.setUint8(26, header.order ?? 0)
  view.setUint8(27, header.flags)
  bytes.set(body, HEADER)
  return refinished(bytes)
}

/** The packet with a valid checksum, whatever its other bytes are. */
export function refinished(packet: Uint8Array): Uint8Array {
  const bytes = packet.slice()
  const covered = bytes[27] & 1 ? Buffer.concat([bytes.subarray(0, 28), bytes.subarray(HEADER)]) : bytes.subarray(0, 28)
  const length = bytes[27] & 1 ? bytes.length : HEADER
  new DataView(bytes.buffer).setUint32(28, murmur(covered, 0x7475, length))
  return bytes
}

export interface Body {
  readonly first: number
  readonly bytes: Uint8Array
}

const u16 = (value: number): number[] => [value >>> 8, value & 255]
const u32 = (value: number): number[] => [...u16(value >>> 16), ...u16(value & 0xffff)]

/** The vector before the messages of a causal packet: ranks, and by how much each count rose. */
export const vectorOf = (entries: readonly (readonly [rank: number, rise: number])[]): number[] => [
  ...u16(entries.length),
  ...entries.flatMap(([rank, rise]) => [...u16(rank), ...u16(rise)]),
]

/** The body of a packet of order runs: ranks, and the number up to which each run places packets. */
export const runsOf = (runs: readonly (readonly [rank: number, last: number])[]): number[] => [
  ...u16(runs.length),
  ...runs.flatMap(([rank, last]) => [...u16(rank), ...u32(last)]),
]

/** The bodies of the packets into which a sender packs these messages in one turn. */
export function pack(messages: readonly Uint8Array[], bodyBytes: number, before: readonly number[] = []): Body[] {
  const bodies: Body[] = []
  let body: number[] = []
  let first = NONE
  const close = () => {
    bodies.push({ first, bytes: Uint8Array.from([...before, ...body]) })
    body = []
    first = NONE
  }
  for (const message of messages) {
    const { length } = message
    const room = bodyBytes - body.length
    // The message would fit into a packet of its own, and the rest of this one is too small to split the message.
    if (length + 4 > room && length + 4 <= bodyBytes && 3 * room <= bodyBytes) {
      body.push(255, 255, 255, 255)
      while (body.length < bodyBytes) body.push(0)
      close()
    }
    if (first === NONE) first = body.length
    body.push(length >>> 24, (length >>> 16) & 255, (length >>> 8) & 255, length & 255)
    for (const byte of message) {
      if (body.length === bodyBytes) close()
      body.push(byte)
    }
    if (bodyBytes - body.length < 4) {
      while (body.length < bodyBytes) body.push(0)
      close()
    }
  }
  if (body.length > 0) close()
  return bodies
}

/** The check of a channel's name. */
export const checkOf = (name: string): number => createHash('sha256').update(name).digest().readUIntBE(0, 6) || 1

/** A message, and the tag of its channel; 0: none. */
export interface Addressed {
  readonly channel: number
  readonly check?: number
  readonly data: Uint8Array
}

/** The same as `pack` for messages on channels, with switches and checks. A body begins with its `channel`, if any. */
export function packOnChannels(
  messages: readonly Addressed[],
  bodyBytes: number,
  before: readonly number[] = [],
): (Body & { readonly channel: number })[] {
  const bodies: { channel: number; first: number; head: number; bytes: number[] }[] = []
  let [current, currentCheck] = [0, 0]
  const room = () => (bodies.length === 0 ? 0 : bodyBytes - bodies.at(-1)!.bytes.length)
  const put = (...bytes: number[]) => bodies.at(-1)!.bytes.push(...bytes)
  const fill = () => {
    if (room() >= 4) put(255, 255, 255, 255)
    while (room() > 0) put(0)
  }
  const open = (channel: number) => {
    fill()
    const bytes = [...before, ...(channel === 0 ? [] : u32(channel))]
    bodies.push({ channel, first: NONE, head: bytes.length, bytes })
    current = channel
    currentCheck = 0
  }
  for (const { channel, check = 0, data } of messages) {
    const head = (channel === current ? 4 : 9) + (check === (channel === current ? currentCheck : 0) ? 0 : 7)
    const needed = head + data.length
    if (room() < head || (needed > room() && needed <= bodyBytes && 3 * room() <= bodyBytes)) open(channel)
    const body = bodies.at(-1)!
    if (body.first === NONE) body.first = body.bytes.length - body.head
    if (channel !== current) {
      put(0x80, ...u32(channel))
      currentCheck = 0
    }
    if (check !== currentCheck) put(0x81, ...Buffer.from(check.toString(16).padStart(12, '0'), 'hex'))
    current = channel
    currentCheck = check
    put(...u32(data.length))
    for (const byte of data) {
      if (room() === 0) open(channel)
      put(byte)
    }
    if (room() < 4) fill()
  }
  return bodies.map(({ channel, first, bytes }) => ({ channel, first, bytes: Uint8Array.from(bytes) }))
}

const schema = protobuf.loadSync(fileURLToPath(new URL('../../proto/control.proto', import.meta.url)))
const Control = schema.lookupType('tutti.Control')

/** A control body from its JSON form, with names in camel case and bytes in base64. */
export const encodeBody = (json: object): Uint8Array => Control.encode(Control.fromObject(json)).finish()

export function decodeBody(bytes: Uint8Array): object {
  return Control.toObject(Control.decode(bytes), { bytes: String })
}

/** The names of all bodies that the schema has. */
export const bodyNames = (): string[] => Control.oneofs.body.oneof
