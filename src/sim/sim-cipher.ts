import type { CipherPort } from '../base/ports.js'
import { portableCipher } from '../protocol/seal/cipher.js'
import { kindOf } from '../wire/header.js'
import { isSealed, PROBE } from '../wire/sealed.js'
import type { SeededRandom } from './random.js'

/**
 * The real cipher with seeded random bytes. It keeps what it has just sealed, for the taps that follow the protocol.
 */
export class SimCipher implements CipherPort {
  readonly open = portableCipher.open
  readonly #random: SeededRandom
  #train: Uint8Array[] = []

  constructor(random: SeededRandom) {
    this.#random = random
  }

  randomBytes(length: number): Uint8Array {
    return Uint8Array.from({ length }, () => this.#random.below(256))
  }

  seal(key: Uint8Array, plain: Uint8Array, plainAt: number, length: number, sealed: Uint8Array, at: number): void {
    if (at === 0) this.#train = []
    this.#train.push(plain.subarray(plainAt, plainAt + length))
    portableCipher.seal(key, plain, plainAt, length, sealed, at)
  }

  /** The plain packets of the datagram that is leaving now; none for a challenge, a response or a notice. */
  plainOf(datagram: Uint8Array): Uint8Array {
    if (!isSealed(datagram, 0)) return datagram
    return new Uint8Array(Buffer.concat(kindOf(datagram, 0) <= PROBE ? this.#train : []))
  }
}
