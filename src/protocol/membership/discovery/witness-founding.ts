import { LRUCache } from 'lru-cache'
import type { tutti } from '../../../wire/generated/control.js'
import { SERVERS_MAX } from '../../../wire/limits.js'
import { decodeProfile } from '../../../wire/profile.js'
import { PRESENT_MS } from '../../../wire/timing.js'

/** How long a witness leaves the founding to each one with precedence. */
const TURN_MS = 1_000

/**
 * Lets a witness found a group once it hears enough others to fill all seats. Otherwise an ordinary server must found
 * it, because the founder decides the group's options and its initial state.
 */
export class WitnessFounding {
  readonly #self: string
  readonly #servers: number
  /** By name: the other witnesses whose logs belong to no group. */
  readonly #heard = new LRUCache<string, { readonly incarnation: string; readonly atMs: number }>({ max: SERVERS_MAX })
  #completeFromMs = Number.POSITIVE_INFINITY

  /** @param self  this member's incarnation */
  constructor(self: string, servers: number) {
    this.#self = self
    this.#servers = servers
  }

  onJoin(incarnation: string, { member, origin, profile }: tutti.Join.$Properties, nowMs: number): void {
    const isCandidate = member?.hasLog && !origin?.length && decodeProfile(profile).role === 'witness'
    if (isCandidate && incarnation !== this.#self) this.#heard.set(member.name!, { incarnation, atMs: nowMs })
  }

  /** The lowest incarnation goes first. The others follow, because that one may not hear them. */
  pollFounding(nowMs: number): boolean {
    const others = [...this.#heard.values()].filter(({ atMs }) => nowMs - atMs < PRESENT_MS)
    const isComplete = others.length + 1 >= this.#servers
    this.#completeFromMs = isComplete ? Math.min(this.#completeFromMs, nowMs) : Number.POSITIVE_INFINITY
    return nowMs >= this.#completeFromMs + TURN_MS * others.filter(({ incarnation }) => incarnation < this.#self).length
  }
}
