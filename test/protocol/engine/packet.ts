import { tutti } from '../../../src/wire/generated/control.js'
import {
  CONTROL,
  DATA,
  HEADER_BYTES,
  kindOf,
  lengthOf,
  PARITY,
  rankOf,
  seqOf,
  stableOf,
  viewTagOf,
} from '../../../src/wire/header.js'

/** The bytes of a packet, which are decoded once for all of its receivers. */
class Content {
  readonly bytes: Uint8Array
  #name: string | undefined

  constructor(bytes: Uint8Array) {
    this.bytes = bytes
  }

  get name(): string {
    this.#name ??= nameOf(this.bytes)
    return this.#name
  }
}

/** The packets of a datagram or train. All but the last are as long as the first. */
export function packetsOf(bytes: Uint8Array): Content[] {
  const contents: Content[] = []
  const packetBytes = lengthOf(bytes, 0)
  for (let at = 0; at < bytes.length; at += packetBytes)
    contents.push(new Content(bytes.subarray(at, at + packetBytes)))
  return contents
}

/** A packet on its way from one member to another. */
export class Packet {
  readonly from: string
  readonly to: string
  readonly isMulticast: boolean
  readonly #content: Content

  constructor(from: string, to: string, content: Content, isMulticast: boolean) {
    this.from = from
    this.to = to
    this.#content = content
    this.isMulticast = isMulticast
  }

  get bytes(): Uint8Array {
    return this.#content.bytes
  }

  /** 'data', 'tell', the name of a control message ('nack', 'decide'), or 'fragment' of one. */
  get is(): string {
    return this.#content.name
  }

  get control(): tutti.Control {
    return tutti.Control.decode(this.bytes.subarray(HEADER_BYTES))
  }

  get rank(): number {
    return rankOf(this.bytes, 0)
  }

  get seq(): number {
    return seqOf(this.bytes, 0)
  }

  /** Tag of the view that it belongs to, or 0. */
  get tag(): number {
    return viewTagOf(this.bytes, 0)
  }
}

function nameOf(bytes: Uint8Array): string {
  const kind = kindOf(bytes, 0)
  if (kind !== CONTROL) return kind === DATA ? 'data' : kind === PARITY ? 'parity' : 'tell'
  if (stableOf(bytes, 0) !== 1) return 'fragment'
  return tutti.Control.decode(bytes.subarray(HEADER_BYTES)).body ?? 'unknown'
}
