import { encodeBody, HEADER, type Header, NONE, nameOf, packet } from '../../wire/reference.js'

/** The packets of an outsider: a process that knows the wire format and the name of a group, and is no member. */

/** Longest packet of a control message that has several. */
const PART_BYTES = 1_232

export interface ControlClaim {
  /** Tag of the view that the message is about; 0: none. */
  readonly tag?: number
  /** Rank of the alleged sender. */
  readonly rank?: number
  readonly partBytes?: number
}

/** The packets of a control message. @param body  in the JSON form of protobuf, or encoded */
export function control(group: string, body: object | Uint8Array, claim: ControlClaim = {}): Uint8Array[] {
  const { tag = 0, rank = NONE, partBytes = PART_BYTES } = claim
  const bytes = body instanceof Uint8Array ? body : encodeBody(body)
  const room = partBytes - HEADER
  const count = Math.max(1, Math.ceil(bytes.length / room))
  const seq = nameOf(bytes)
  return Array.from({ length: count }, (_, index) => {
    const stable = index * 65_536 + count
    const header = { kind: 'control', group, tag, rank, seq, stable, first: 0, flags: 1 } as const
    return packet(header, bytes.subarray(index * room, (index + 1) * room))
  })
}

/** A data packet with one message. */
export function data(group: string, claim: Pick<Header, 'tag' | 'rank' | 'seq'>, text: string): Uint8Array {
  const message = Buffer.from(text)
  const body = Buffer.alloc(4 + message.length)
  body.writeUInt32BE(message.length)
  message.copy(body, 4)
  return packet({ kind: 'data', group, ...claim, stable: (claim.seq - 1) >>> 0, first: 0, flags: 1 }, body)
}

export const joined = (...packets: readonly Uint8Array[]): Uint8Array => new Uint8Array(Buffer.concat(packets))
