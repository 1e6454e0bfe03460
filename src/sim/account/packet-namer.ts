import { messageOf } from '../../base/errors.js'
import { STATUS } from '../../protocol/byzantine/messages.js'
import { FrameReader, UNIT_BYTES } from '../../protocol/byzantine/transport/packets.js'
import type { Control } from '../../wire/control-codec.js'
import {
  CONTROL,
  flagsOf,
  HEADER_BYTES,
  kindOf,
  lengthOf,
  MAGIC,
  orderOf,
  PARITY,
  rankOf,
  SAFE,
  seqOf,
  stableOf,
  TELL,
  viewTagOf,
} from '../../wire/header.js'
import { ORDER_RUNS, ORDERS } from '../../wire/order.js'
import { readRuns } from '../../wire/order-runs.js'
import { ALL_CLIENTS, decodeHello, HELLO, legOf, memberOf, TO_RELAY, TRIAL } from '../../wire/relayed.js'
import { FIRST_SEQ, serial } from '../../wire/seqno.js'
import { beatPositionsOf } from '../../wire/short-beat.js'
import { GroupDissector } from '../diagram/dissector.js'
import { fieldsText } from './fields.js'

/** An outsider's packets may be malformed, so they are not decoded. */
export type PacketProtocol = 'group' | 'byzantine' | 'outsider'

/** Padding, the clock samples of a heartbeat, and the short form of its positions. */
const OMITTED = new Set(['padding', 'stamp', 'echoes', 'echoed', 'held', 'counts', 'unread'])

/** Describes packets in a line each, with the numbers that they carry. It must see all packets, in the order sent. */
export class PacketNamer {
  readonly #dissector = new GroupDissector()
  readonly #frames = new FrameReader()

  /** The descriptions of the packets in a datagram. */
  namesOf(protocol: PacketProtocol, plain: Uint8Array): string[] {
    if (protocol === 'outsider') return [`replayed or forged, ${plain.length} B`]
    if (plain.length === 0) return ['challenge, response or notice of the encryption']
    const names: string[] = []
    for (let at = 0; at < plain.length;) {
      const packet = plain.subarray(at, at + Math.max(HEADER_BYTES, lengthOf(plain, at)))
      names.push(this.#nameOf(protocol, packet))
      at += packet.length
    }
    return names
  }

  /** The reader is looking for a fault, and that may be a malformed packet. It must not end the run. */
  #nameOf(protocol: PacketProtocol, packet: Uint8Array): string {
    try {
      return protocol === 'byzantine' ? this.#ofByzantine(packet) : this.#ofAnyLeg(packet)
    } catch (error) {
      return withFields('malformed packet', { bytes: packet.length, error: messageOf(error) })
    }
  }

  #ofAnyLeg(packet: Uint8Array): string {
    const leg = legOf(packet, 0)
    if (leg === HELLO) return this.#ofHello(packet)
    const name = this.#ofGroup(packet)
    if (leg === MAGIC) return name
    const tag = memberOf(packet, 0)
    const member = tag === ALL_CLIENTS ? 'all clients' : this.#dissector.nameOf(tag)
    return `${leg === TO_RELAY ? 'to be relayed to' : 'relayed from'} ${member}: ${name}`
  }

  #ofHello(packet: Uint8Array): string {
    const hello = decodeHello(packet)
    if (hello === undefined) return 'malformed hello'
    const { kind, to, nonce, echo } = hello
    const name = `${kind === TRIAL ? 'trial' : 'greeting'} for ${this.#dissector.nameOf(to)}`
    return withFields(name, { nonce: nonce || undefined, echo: echo || undefined })
  }

  #ofGroup(packet: Uint8Array): string {
    const kind = kindOf(packet, 0)
    const seq = seqOf(packet, 0)
    if (kind === PARITY) return `parity of rank ${rankOf(packet, 0)}, from seq ${seq} on`
    const { type, label, viewId, frame, needs, messages } = this.#dissector.dissect(packet)
    const where = viewId === undefined ? '' : ` in view ${viewId}`
    if (kind === CONTROL) return frame === undefined ? label : withFields(`${frame.body}${where}`, bodyOf(frame))
    const order = orderOf(packet, 0)
    const content = kind === TELL ? 'tell' : order === ORDER_RUNS ? 'order runs' : `${ORDERS[order]} data`
    const name = `${type === 'repair' ? 'repair of ' : ''}${flagsOf(packet, 0) & SAFE ? 'safe ' : ''}${content}${where}`
    const numbers = { rank: rankOf(packet, 0), seq, stable: stableOf(packet, 0), bytes: packet.length }
    const runs: { rank: number; last: number }[] = []
    if (order === ORDER_RUNS) readRuns(packet, 0, (rank, last) => runs.push({ rank, last }))
    return withFields(name, { ...numbers, needs: needs && Object.fromEntries(needs), runs, messages })
  }

  #ofByzantine(packet: Uint8Array): string {
    if (kindOf(packet, 0) !== CONTROL) {
      const block = viewTagOf(packet, 0).toString(16).padStart(8, '0')
      const fields = { block, offset: UNIT_BYTES * seqOf(packet, 0), bytes: packet.length }
      return packet.length === HEADER_BYTES ? 'report request' : withFields('data', fields)
    }
    const frame = this.#frames.read(packet, 0)
    if (frame === undefined) return 'fragment'
    if (frame === null) return 'malformed frame'
    const status = frame.status && STATUS.decode(frame.status.status)
    return status ? withFields('status', status) : fieldsText(frame)
  }
}

const bodyOf = (frame: Control): object =>
  frame.beat ? { ...frame.beat, ...beatPositionsOf(frame.beat) } : (frame[frame.body!] ?? {})

function withFields(name: string, fields: object): string {
  return [name, fieldsText(readableFields(fields))].filter(Boolean).join(': ')
}

/** Shows a member by its name, and the first sequence numbers of a stream as negative, as in a header. */
function readable(value: unknown): unknown {
  if (typeof value === 'number') return value >= (FIRST_SEQ - 1) >>> 0 && value < 2 ** 32 ? serial(value) : value
  if (typeof value !== 'object' || value === null || value instanceof Uint8Array) return value
  if (Array.isArray(value)) return value.map(readable)
  return 'name' in value && 'incarnation' in value ? value.name : readableFields(value)
}

function readableFields(fields: object): object {
  const shown = Object.entries(fields).filter(([name]) => !OMITTED.has(name))
  return Object.fromEntries(shown.map(([name, each]) => [name, readable(each)]))
}
