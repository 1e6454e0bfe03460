import { LRUCache } from 'lru-cache'
import { MEMBERS_MAX } from '../wire/limits.js'
import { EPOCH_ID_AT, SESSION_BYTES } from '../wire/sealed.js'
import type { GroupSecret } from './keyring.js'
import type { Sender } from './sender.js'

const UNPROVEN_MAX = 512
/** Packets of an earlier epoch may still be on their way. */
const EPOCHS_MAX = 3

function sessionAt(bytes: Uint8Array, at: number): string {
  return Buffer.from(bytes.buffer, bytes.byteOffset + at, SESSION_BYTES).toString('latin1')
}

/** The senders of authentic packets, by session. Unproven ones are kept apart, so that recordings cannot displace a member. */
export class Senders {
  readonly #proven = new LRUCache<string, Sender[]>({ max: 2 * MEMBERS_MAX })
  readonly #unproven = new LRUCache<string, Sender[]>({ max: UNPROVEN_MAX })
  /** All packets of a train have the same sender. */
  #last: Sender | undefined

  /** The sender that the header at `at` names. */
  find(bytes: Uint8Array, at: number): Sender | undefined {
    if (!this.#last?.matches(bytes, at)) this.#last = this.#lookUp(bytes, at)
    return this.#last
  }

  /** Adds a sender that is new, or has just proved itself. */
  add(sender: Sender): void {
    const session = sessionAt(sender.epochId, 0)
    const proven = this.#proven.get(session) ?? []
    if (proven.includes(sender)) return
    const isNext = proven.length > 0 && proven.every(({ epoch }) => epoch < sender.epoch)
    if (isNext && sender.window === undefined) sender.succeed(proven[0])
    const table = sender.window === undefined ? this.#unproven : this.#proven
    table.set(session, [sender, ...(table.get(session) ?? [])].slice(0, EPOCHS_MAX))
    if (table === this.#proven) this.#unproven.delete(session)
  }

  /** Forgets the keys of all other secrets. */
  retain(secrets: readonly GroupSecret[]): void {
    const isKept = ({ secret }: Sender): boolean => secrets.some(each => each.equals(secret))
    this.#last = undefined
    for (const table of [this.#proven, this.#unproven])
      for (const [session, senders] of [...table.entries()].reverse()) table.set(session, senders.filter(isKept))
  }

  #lookUp(bytes: Uint8Array, at: number): Sender | undefined {
    const session = sessionAt(bytes, at + EPOCH_ID_AT)
    const matches = (sender: Sender): boolean => sender.matches(bytes, at)
    return this.#proven.get(session)?.find(matches) ?? this.#unproven.get(session)?.find(matches)
  }
}
