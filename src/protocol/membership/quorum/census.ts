import { LRUCache } from 'lru-cache'
import type { Endpoint } from '../../../base/types.js'
import { keyOf } from '../../../wire/endpoints.js'
import { MEMBERS_MAX } from '../../../wire/limits.js'
import { PRESENT_MS } from '../../../wire/timing.js'

/** A process that has reached a member without a quorum. */
interface Presence {
  /** How many processes it represents. A coordinator represents its whole lineage. */
  readonly size: number
  /** The process is not a member of the view. */
  readonly isOutsider: boolean
  /** Known only for joiners. */
  readonly name?: string
}

/** Counts the processes with which a member without a quorum could continue. An endpoint counts once. */
export class Census {
  readonly #heard = new LRUCache<string, Presence & { readonly atMs: number }>({ max: MEMBERS_MAX })
  #countsFromMs = Number.NEGATIVE_INFINITY

  add(from: Endpoint, presence: Presence, nowMs: number): void {
    const key = keyOf(from)
    // A lineage has grown, perhaps by processes that were counted one by one. Those that are still outside it will be
    // heard again.
    if (presence.size > (this.#heard.peek(key)?.size ?? 1)) this.#countsFromMs = nowMs
    this.#heard.set(key, { ...presence, atMs: nowMs })
  }

  /** @param members  the endpoints of further processes that are known to be there */
  count(members: readonly Endpoint[], nowMs: number): number {
    const sizes = new Map(members.map(endpoint => [keyOf(endpoint), 1]))
    for (const [key, { size }] of this.#present(nowMs)) sizes.set(key, size)
    return [...sizes.values()].reduce((a, b) => a + b, 0)
  }

  outsiders(nowMs: number): Presence[] {
    return this.#present(nowMs).flatMap(([, presence]) => (presence.isOutsider ? presence : []))
  }

  #present(nowMs: number): [string, Presence][] {
    const fromMs = Math.max(this.#countsFromMs, nowMs - PRESENT_MS)
    return [...this.#heard.entries()].filter(([, { atMs }]) => atMs >= fromMs)
  }
}
