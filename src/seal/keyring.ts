import { createHmac, timingSafeEqual } from 'node:crypto'
import { TuttiError } from '../errors.js'

/** Random text or bytes, 16 bytes or more. White space around a text is ignored. */
export type Secret = string | Uint8Array

/** The steps from an open group to a closed one. In both, the member accepts plain packets; with 'send' it also sends them. */
export type Plaintext = 'send' | 'accept'

export interface Keyring {
  /** The first one seals, and all of them open. */
  readonly secrets: readonly GroupSecret[]
  readonly plaintext: Plaintext | undefined
}

const SECRET_BYTES_MIN = 16
const KEY_BYTES = 16
const FIRST_BLOCK = Uint8Array.of(1)

/** Derives keys from a secret by HKDF-SHA-256 (RFC 5869). It extracts only once, because any forged packet can demand a key. */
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
    throw new TuttiError('ERR_TUTTI_OPTION', "plaintext is 'send' or 'accept'")
  if (plaintext !== undefined && secret === undefined) throw wrong('plaintext needs a secret')
  const list: unknown[] = Array.isArray(secret) ? [...secret] : [secret]
  if (list.length === 0) throw wrong('the secret is empty')
  return { secrets: list.map(each => new GroupSecret(group, bytesOf(each))), plaintext }
}

function bytesOf(secret: unknown): Uint8Array {
  const bytes = typeof secret === 'string' ? new TextEncoder().encode(secret.trim()) : secret
  if (!(bytes instanceof Uint8Array)) throw wrong('secret must be a string, a Uint8Array or an array of them')
  if (bytes.length === 0) throw wrong('the secret is empty')
  if (bytes.length < SECRET_BYTES_MIN) throw wrong(`a secret needs at least ${SECRET_BYTES_MIN} random bytes`)
  return bytes
}

const wrong = (problem: string): TuttiError =>
  new TuttiError('ERR_TUTTI_OPTION', `${problem}; create one with \`tutti key --secret\``)
