import { portableCipher } from '../../../src/protocol/seal/cipher.js'
import { GroupSecret } from '../../../src/protocol/seal/keyring.js'
import { HEADER_BYTES, kindOf } from '../../../src/wire/header.js'
import { counterOf, epochIdOf, isSealed, PROBE, SEAL_BYTES, TAG_BYTES } from '../../../src/wire/sealed.js'

/** Reads the packets of a closed group, so that forgeries have the right view and numbers, and lack only the seal. */
export class Wiretap {
  readonly #secret: GroupSecret
  #header: Buffer | undefined
  #forgeries = 0

  constructor(group: string, secret: string) {
    this.#secret = new GroupSecret(group, Buffer.from(secret))
  }

  open(sealed: Buffer): Buffer | undefined {
    if (!isSealed(sealed, 0) || kindOf(sealed, 0) > PROBE) return undefined
    const plain = Buffer.alloc(sealed.length - SEAL_BYTES)
    if (!portableCipher.open(this.#secret.keyOf(epochIdOf(sealed, 0)), plain, 0, plain.length, sealed, 0))
      return undefined
    this.#header = sealed.subarray(0, HEADER_BYTES)
    return plain
  }

  /** Gives every second plain packet a member's header. Its counter would move the replay window past that member's packets. */
  disguise(packet: Uint8Array): Uint8Array {
    if (this.#header === undefined || isSealed(packet, 0) || this.#forgeries++ % 2 === 0) return packet
    const forged = Buffer.concat([this.#header, packet, Buffer.alloc(TAG_BYTES)])
    forged.writeUInt32BE(counterOf(forged, 0) + 100_000, 8)
    forged.writeUInt16BE(forged.length, 14)
    return forged
  }
}
