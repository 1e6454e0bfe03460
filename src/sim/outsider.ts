import type { Endpoint } from '../base/types.js'
import { finishPacket, HEADER_BYTES, lengthOf, readU32, writeU32 } from '../wire/header.js'
import { isSealed } from '../wire/sealed.js'
import type { SeededRandom } from './random.js'

/** The outsider's own endpoint. It cannot forge source addresses. */
const ENDPOINT: Endpoint = { address: '10.9.9.9', port: 9 }
const CAPTURED_MAX = 500
/**
 * The offsets of the fields that it changes: the view tag, the packet number, and the number up to which all members
 * hold the stream. In a sealed packet, they hit the counter and the session.
 */
const FIELDS = [8, 16, 20]

/**
 * A process that has joined the multicast group, but no view. It captures packets, and sends them again, some with
 * changed fields.
 */
export class Outsider {
  readonly endpoint = ENDPOINT
  readonly #random: SeededRandom
  readonly #captured: Uint8Array[] = []

  constructor(random: SeededRandom) {
    this.#random = random
  }

  /** Records a packet or train that was multicast. */
  capture(bytes: Uint8Array): void {
    if (bytes.length < HEADER_BYTES) return
    const packet = bytes.slice(0, lengthOf(bytes, 0))
    if (this.#captured.length < CAPTURED_MAX) this.#captured.push(packet)
    else this.#captured[this.#random.below(CAPTURED_MAX)] = packet
  }

  /** The next packet to send; undefined if it has captured none. */
  forge(): Uint8Array | undefined {
    if (this.#captured.length === 0) return undefined
    const packet = this.#random.pick(this.#captured).slice()
    if (this.#random.chance(0.5)) return packet
    const at = this.#random.pick(FIELDS)
    writeU32(packet, at, readU32(packet, at) + this.#random.below(5) - 2)
    if (!isSealed(packet, 0)) finishPacket(packet, 0, packet.length)
    return packet
  }
}
