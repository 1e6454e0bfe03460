import { invariant } from '../../base/errors.js'
import type { CipherPort } from '../../base/ports.js'
import { readU32, writeU32 } from '../../wire/header.js'
import { EPOCH_ID_AT, EPOCH_ID_BYTES, SEAL_BYTES, SESSION_BYTES, writeSealedHeader } from '../../wire/sealed.js'
import type { GroupSecret } from './keyring.js'

/** The confidentiality limit of AES-GCM for packets of any size (RFC 9001, section 6.6). */
const EPOCH_PACKETS = 2 ** 23
const PERIOD_MS = 500

/**
 * The sending side of a port. Each epoch has its own key, and counts its packets from 0, so no nonce repeats under a
 * key.
 */
export class SealSession {
  readonly epochId = new Uint8Array(EPOCH_ID_BYTES)
  /** Packets from this counter on were sealed in the current period or the one before. */
  recent = 0
  readonly #cipher: CipherPort
  readonly #groupTag: number
  readonly #epochPackets: number
  #secret: GroupSecret
  #key: Uint8Array
  #counter = 0
  #period = 0
  #firstOfPeriod = 0

  constructor(cipher: CipherPort, groupTag: number, secret: GroupSecret, epochPackets = EPOCH_PACKETS) {
    this.#cipher = cipher
    this.#groupTag = groupTag
    this.#epochPackets = epochPackets
    this.#secret = secret
    this.epochId.set(cipher.randomBytes(SESSION_BYTES))
    this.#key = secret.keyOf(this.epochId)
  }

  rekey(secret: GroupSecret): void {
    if (secret.equals(this.#secret)) return
    this.#secret = secret
    this.#nextEpoch()
  }

  /** Call it before sealing, and before reading `recent`. */
  advance(nowMs: number): void {
    const period = Math.floor(nowMs / PERIOD_MS)
    if (period === this.#period) return
    this.recent = period === this.#period + 1 ? this.#firstOfPeriod : this.#counter
    this.#firstOfPeriod = this.#counter
    this.#period = period
  }

  /** Writes a sealed packet of `length + SEAL_BYTES` bytes. */
  seal(kind: number, plain: Uint8Array, plainAt: number, length: number, sealed: Uint8Array, at: number): void {
    writeSealedHeader(sealed, at, kind, this.#groupTag, this.#counter, this.#secret.id, length + SEAL_BYTES)
    sealed.set(this.epochId, at + EPOCH_ID_AT)
    this.#cipher.seal(this.#key, plain, plainAt, length, sealed, at)
    if (++this.#counter === this.#epochPackets) this.#nextEpoch()
  }

  #nextEpoch(): void {
    const epoch = readU32(this.epochId, SESSION_BYTES) + 1
    invariant(epoch < 2 ** 32, 'a session never repeats an epoch')
    writeU32(this.epochId, SESSION_BYTES, epoch)
    this.#key = this.#secret.keyOf(this.epochId)
    this.#counter = this.recent = this.#firstOfPeriod = 0
  }
}
