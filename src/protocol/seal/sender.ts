import type { CipherPort } from '../../base/ports.js'
import type { Endpoint } from '../../base/types.js'
import { isSame } from '../../wire/endpoints.js'
import { readI32, readU32 } from '../../wire/header.js'
import { EPOCH_ID_AT, EPOCH_ID_BYTES, SESSION_BYTES, secretIdOf } from '../../wire/sealed.js'
import type { GroupSecret } from './keyring.js'
import { ReplayWindow } from './replay-window.js'

export const TOKEN_BYTES = 16
/** The interval between the copies of a challenge doubles. Otherwise their responses would fill a slow link. */
const RESEND_MS_MIN = 5
const RESEND_MS_MAX = 160
/** How long a challenge stays open. A later response would not show that its sender is still alive. */
const CHALLENGE_MS = 5_000
const CHALLENGES_MAX = 64
const ENDPOINTS_MAX = 8
const HELD_BYTES_MAX = 65_536

interface Challenge {
  readonly to: Endpoint
  readonly token: Uint8Array
  readonly expiresAtMs: number
  resendAtMs: number
  resendMs: number
}

/** A sealed packet that waits for the response to a challenge. */
export interface Held {
  readonly bytes: Uint8Array
  readonly from: Endpoint
  readonly isMulticast: boolean
}

/** One epoch of another port's session. Its packets count only from endpoints at which it has received a challenge. */
export class SenderEpoch {
  readonly secret: GroupSecret
  readonly epochId: Uint8Array
  readonly key: Uint8Array
  /** Undefined until the sender has proved that it is alive. */
  window: ReplayWindow | undefined
  readonly #epochWords: Int32Array
  #endpoints: Endpoint[] = []
  #challenges: Challenge[] = []
  #held: Held[] = []
  #heldBytes = 0

  constructor(secret: GroupSecret, epochId: Uint8Array) {
    this.secret = secret
    this.epochId = new Uint8Array(epochId)
    this.#epochWords = new Int32Array(EPOCH_ID_BYTES / 4).map((_, i) => readI32(epochId, 4 * i))
    this.key = secret.keyOf(epochId)
  }

  get epoch(): number {
    return readU32(this.epochId, SESSION_BYTES)
  }

  /** Whether the header at `at` names this sender. */
  matches(bytes: Uint8Array, at: number): boolean {
    for (let i = 0; i < EPOCH_ID_BYTES / 4; i++)
      if (readI32(bytes, at + EPOCH_ID_AT + 4 * i) !== this.#epochWords[i]) return false
    return secretIdOf(bytes, at) === this.secret.id
  }

  isAt(endpoint: Endpoint): boolean {
    for (const each of this.#endpoints) if (isSame(each, endpoint)) return true
    return false
  }

  /** This epoch began after an earlier one had proved itself, so it cannot be an old recording. */
  succeed(earlier: SenderEpoch): void {
    this.window = new ReplayWindow(0)
    this.#endpoints = earlier.#endpoints
  }

  /** Returns the token to send to `to`, or undefined if one has just left. */
  challenge(to: Endpoint, nowMs: number, cipher: CipherPort): Uint8Array | undefined {
    let challenge = this.#challenges.find(each => isSame(each.to, to) && nowMs < each.expiresAtMs)
    if (challenge === undefined) {
      const token = cipher.randomBytes(TOKEN_BYTES)
      challenge = { to, token, expiresAtMs: nowMs + CHALLENGE_MS, resendAtMs: nowMs, resendMs: RESEND_MS_MIN }
      if (this.#challenges.push(challenge) > CHALLENGES_MAX) this.#challenges.shift()
    }
    if (nowMs < challenge.resendAtMs) return undefined
    challenge.resendAtMs = nowMs + challenge.resendMs
    challenge.resendMs = Math.min(2 * challenge.resendMs, RESEND_MS_MAX)
    return challenge.token
  }

  /** Returns the older packets that had to make room. */
  hold(packet: Held): Held[] {
    this.#held.push(packet)
    this.#heldBytes += packet.bytes.length
    let excess = 0
    while (this.#heldBytes > HELD_BYTES_MAX) this.#heldBytes -= this.#held[excess++].bytes.length
    return this.#held.splice(0, excess)
  }

  /** Takes a response. Returns the packets that waited for it, or undefined if it answers no open challenge. */
  confirm(token: Uint8Array, floor: number, nowMs: number): Held[] | undefined {
    const challenge = this.#challenges.find(each => Buffer.compare(each.token, token) === 0)
    if (challenge === undefined || nowMs >= challenge.expiresAtMs) return undefined
    this.#challenges = this.#challenges.filter(each => each !== challenge)
    this.#endpoints = [challenge.to, ...this.#endpoints].slice(0, ENDPOINTS_MAX)
    this.window ??= new ReplayWindow(floor)
    const released = this.#held.filter(({ from }) => this.isAt(from))
    this.#held = this.#held.filter(({ from }) => !this.isAt(from))
    for (const { bytes } of released) this.#heldBytes -= bytes.length
    return released
  }
}
