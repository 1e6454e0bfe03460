import { Recent } from '../../../base/recent.js'
import type { Endpoint } from '../../../base/types.js'
import { MEMBERS_MAX } from '../../../wire/limits.js'
import { Shares } from '../../../wire/shares.js'
import type { Peer } from '../../../wire/view-codec.js'
import type { Joiner } from '../agreement/negotiation.js'

/** How long an answer counts. The joiner may have given up since then; otherwise it repeats its request. */
const FRESH_MS = 1_000
/** How long the next view waits for the answer of an invited joiner. */
const JOINER_ANSWER_MS = 100
/** Open invitations of one endpoint: more than a joiner requests in FRESH_MS. */
const ENDPOINT_INVITATIONS_MAX = 16

interface Invitee extends Joiner {
  /** The incarnation of the member that has to make way for it. */
  readonly displaced?: string | undefined
}

interface Invited extends Invitee {
  readonly sinceMs: number
}

/**
 * The joiners that the coordinator has invited. A view with a process that does not receive its packets, or that has
 * gone, would never be complete. So each joiner has to return the random number of its invitation, and only those that
 * have done so enter the next view (C6 in docs/internals/schedules.md).
 */
export class Invitations {
  readonly #open = new Recent<number, Invited>(MEMBERS_MAX)
  readonly #shares = new Shares(this.#open, ENDPOINT_INVITATIONS_MAX)
  readonly #accepted = new Map<string, Invited>()

  invite(nonce: number, joiner: Invitee, nowMs: number): void {
    this.#shares.claim(joiner.peer.endpoint, nonce)
    this.#open.set(nonce, { ...joiner, sinceMs: nowMs })
  }

  /**
   * A joiner returned `nonce`. Returns that invitation, or undefined if it is not fresh. One that was
   * sent while the group agreed on admitting the joiner is void once the joiner is among the `members`.
   */
  accept(nonce: number, members: readonly Peer[], nowMs: number, invitedFrom?: Endpoint): Invited | undefined {
    const invited = this.#open.get(nonce)
    if (invited === undefined || nowMs - invited.sinceMs > FRESH_MS) return undefined
    if (members.some(({ incarnation }) => incarnation === invited.peer.incarnation)) return undefined
    this.#accepted.set(invited.peer.incarnation, { ...invited, invitedFrom })
    return invited
  }

  /** A joiner that was invited just before has not answered yet. */
  isAwaited(nowMs: number): boolean {
    for (const { peer, sinceMs } of this.#open.values()) {
      if (nowMs - sinceMs < JOINER_ANSWER_MS && !this.#accepted.has(peer.incarnation)) return true
    }
    return false
  }

  /** Returns the joiners for the next view. All others have to repeat their request. */
  take(nowMs: number): Joiner[] {
    const joiners = [...this.#accepted.values()].filter(({ sinceMs }) => nowMs - sinceMs <= FRESH_MS)
    this.#open.clear()
    this.#accepted.clear()
    return joiners
  }
}
