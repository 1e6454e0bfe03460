import { LRUCache } from 'lru-cache'
import type { Endpoint } from '../../base/types.js'
import { isSame, keyOf } from '../../wire/endpoints.js'
import { MEMBERS_MAX } from '../../wire/limits.js'
import { EPOCH_ID_AT, SESSION_BYTES } from '../../wire/sealed.js'
import type { GroupSecret } from './keyring.js'
import type { ReplayWindow } from './replay-window.js'
import type { SenderEpoch } from './sender.js'

const UNPROVEN_MAX = 512
/** How many epochs of a session are kept, because packets of an earlier one may still be on their way. */
const EPOCHS_MAX = 3

interface ProvenSession {
  senders: SenderEpoch[]
  /** The latest epoch that was seen. This record holds no key, and outlasts its secret, which may be added again. */
  readonly highest: { readonly epoch: number; readonly secretId: number; readonly window: ReplayWindow }
}

const withNewest = (sender: SenderEpoch, others: readonly SenderEpoch[] = []): SenderEpoch[] =>
  [sender, ...others].slice(0, EPOCHS_MAX)

/**
 * The senders of authentic packets, by session. Unproven ones are kept apart, so that recordings cannot displace a
 * member.
 */
export class Senders {
  readonly #isPerEndpoint: boolean
  readonly #proven = new LRUCache<string, ProvenSession>({ max: 2 * MEMBERS_MAX })
  readonly #unproven = new LRUCache<string, SenderEpoch[]>({ max: UNPROVEN_MAX })
  /** The sender that was found last. All packets of a train have the same sender. */
  #last: SenderEpoch | undefined
  #lastFrom: Endpoint = { address: '', port: 0 }

  /** @param isPerEndpoint  whether a session that appears at two endpoints counts as two */
  constructor(isPerEndpoint: boolean) {
    this.#isPerEndpoint = isPerEndpoint
  }

  /** The sender that the header at `at` names. */
  find(bytes: Uint8Array, at: number, from: Endpoint): SenderEpoch | undefined {
    if (this.#last?.matches(bytes, at) && (!this.#isPerEndpoint || isSame(from, this.#lastFrom))) return this.#last
    const session = this.#sessionAt(bytes, at + EPOCH_ID_AT, from)
    const matches = (sender: SenderEpoch): boolean => sender.matches(bytes, at)
    this.#last = this.#proven.get(session)?.senders.find(matches) ?? this.#unproven.get(session)?.find(matches)
    this.#lastFrom = from
    return this.#last
  }

  /** Adds a sender that is new, or has just proved itself. */
  add(sender: SenderEpoch, from: Endpoint): void {
    const session = this.#sessionAt(sender.epochId, 0, from)
    const known = this.#proven.get(session)
    if (known?.senders.includes(sender)) return
    const isHighest = known === undefined || known.highest.epoch < sender.epoch
    if (isHighest && sender.window === undefined && known?.senders[0]) sender.succeed(known.senders[0])
    const { epoch, secret, window } = sender
    if (window === undefined) return void this.#unproven.set(session, withNewest(sender, this.#unproven.get(session)))
    const highest = known && known.highest.epoch > epoch ? known.highest : { epoch, secretId: secret.id, window }
    this.#proven.set(session, { senders: withNewest(sender, known?.senders), highest })
    this.#unproven.delete(session)
  }

  /** The lowest counter that the sender cannot have passed before its secret was removed. */
  floorOf(sender: SenderEpoch, from: Endpoint): number {
    const highest = this.#proven.get(this.#sessionAt(sender.epochId, 0, from))?.highest
    return highest?.epoch === sender.epoch && highest.secretId === sender.secret.id ? highest.window.end : 0
  }

  /** Forgets the keys of all other secrets. */
  retain(secrets: readonly GroupSecret[]): void {
    const isKept = ({ secret }: SenderEpoch): boolean => secrets.some(each => each.equals(secret))
    this.#last = undefined
    for (const known of this.#proven.values()) known.senders = known.senders.filter(isKept)
    for (const [session, senders] of [...this.#unproven.entries()].reverse())
      this.#unproven.set(session, senders.filter(isKept))
  }

  #sessionAt(bytes: Uint8Array, at: number, from: Endpoint): string {
    const session = Buffer.from(bytes.buffer, bytes.byteOffset + at, SESSION_BYTES).toString('latin1')
    return this.#isPerEndpoint ? session + keyOf(from) : session
  }
}
