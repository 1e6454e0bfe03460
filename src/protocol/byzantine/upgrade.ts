import type { SignaturePort } from '../../base/ports.js'
import { PURPOSE } from './equivocation.js'
import { SIGNATURE_BYTES } from './messages.js'
import type { Roster } from './roster.js'

/** The rules that this release knows. Members before 0.3.0 have level 0, and those of 0.3 level 1. */
export const LEVEL = 2
/** From this level on, a joiner votes before it has a checkpoint. */
export const OPENING_LEVEL = 2
/** The last level that changes the content of checkpoints, and so must begin at the same place for all members. */
const CERTIFIED_LEVEL = 1
/** Shortest time between two statuses with this member's signature. */
const ANNOUNCE_MS = 200
const NO_BYTES = new Uint8Array(0)

/**
 * Collects each member's signed statement that it knows CERTIFIED_LEVEL. All of them together are a certificate, and
 * the rules apply from its place in the total order. So no faulty member can start them beside an older honest one.
 */
export class Upgrade {
  /** This member's signature. */
  readonly own: Uint8Array
  #announceAtMs = Number.NEGATIVE_INFINITY
  readonly #names: readonly string[]
  readonly #text: string
  readonly #port: SignaturePort
  /** By rank. */
  readonly #signatures: (Uint8Array | undefined)[]

  constructor({ names, digest }: Roster, name: string, port: SignaturePort) {
    this.#names = names
    this.#text = `${PURPOSE} ${digest} level ${CERTIFIED_LEVEL}`
    this.#port = port
    this.own = port.sign(this.#text)
    this.#signatures = names.map(each => (each === name ? this.own : undefined))
  }

  /** The signatures by rank. Undefined while one is missing. */
  get certificate(): Uint8Array | undefined {
    return this.#signatures.every(each => each !== undefined) ? Buffer.concat(this.#signatures) : undefined
  }

  /**
   * The signature for the next status, or no bytes. A busy member sends up to a hundred statuses a second.
   * @param isStandingBy  a process of an older release may still run with this key
   */
  announce(isStandingBy: boolean, nowMs: number): Uint8Array {
    if (isStandingBy || nowMs < this.#announceAtMs) return NO_BYTES
    this.#announceAtMs = nowMs + ANNOUNCE_MS
    return this.own
  }

  add(rank: number, signature: Uint8Array): void {
    if (this.#signatures[rank] === undefined && this.#isValid(rank, signature)) this.#signatures[rank] = signature
  }

  /** B21 */
  certifies(certificate: Uint8Array): boolean {
    const signatureOf = (rank: number): Uint8Array =>
      certificate.subarray(rank * SIGNATURE_BYTES, (rank + 1) * SIGNATURE_BYTES)
    return this.#names.every((_, rank) => this.#isValid(rank, signatureOf(rank)))
  }

  #isValid(rank: number, signature: Uint8Array): boolean {
    return signature.length === SIGNATURE_BYTES && this.#port.verify(this.#names[rank], this.#text, signature)
  }
}
