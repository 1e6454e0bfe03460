import { createHmac, timingSafeEqual } from 'node:crypto'
import { optionError } from '../../base/errors.js'
import type { Plaintext } from '../../base/types.js'
import { secretsIn, wrongSecret } from './secrets.js'

export interface Keyring {
  /** The first secret seals outgoing packets. Any of them can open incoming ones. */
  readonly secrets: readonly GroupSecret[]
  readonly plaintext: Plaintext | undefined
}

const KEY_BYTES = 16
const FIRST_BLOCK = Uint8Array.of(1)

/**
 * Derives keys from a secret by HKDF-SHA-256 (RFC 5869). It extracts only once, because any forged packet can demand a
 * key.
 */
export class GroupSecret {
  readonly id: number
  readonly #extracted: Buffer

  constructor(group: string, secret: Uint8Array) {
    this.#extracted = createHmac('sha256', `tutti seal 1 ${group}`).update(secret).digest()
    this.id = this.#expand('id').readUInt16BE(0)
  }

  keyOf(epochId: Uint8Array): Uint8Array {
    return this.#expand(epochId).subarray(0, KEY_BYTES)
  }

  /** A text that only the holders of this secret know, and that reveals nothing of it. */
  get hostKey(): string {
    return this.#expand('host').toString('hex')
  }

  equals(other: GroupSecret): boolean {
    return timingSafeEqual(this.#extracted, other.#extracted)
  }

  #expand(info: Uint8Array | string): Buffer {
    return createHmac('sha256', this.#extracted).update(info).update(FIRST_BLOCK).digest()
  }
}

/** @throws TuttiError, whose message never quotes a value */
export function checkKeyring(group: string, secret: unknown, plaintext: unknown): Keyring {
  if (plaintext !== undefined && plaintext !== 'send' && plaintext !== 'accept')
    throw optionError("plaintext is 'send' or 'accept'")
  if (plaintext !== undefined && secret === undefined) throw wrongSecret('plaintext needs a secret')
  return { secrets: secretsIn(secret).map(each => new GroupSecret(group, each)), plaintext }
}
