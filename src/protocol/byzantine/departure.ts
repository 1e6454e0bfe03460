import { TuttiError } from '../../base/errors.js'
import { LEAVE_MS_MAX } from '../engine/leave-procedure.js'
import type { ByzantinePeer } from './peers.js'

/** How long a leaving member stays to serve others that lack its last decisions. */
const LINGER_MS = 500

/**
 * Decides when a member that leaves may close. It first waits until its own messages are decided. It then lingers until
 * the others have those decisions too.
 */
export class ByzantineDeparture {
  readonly #doSendsWait: () => boolean
  readonly #sinceMs: number
  /** The height that the others should reach. Undefined until this member's messages are decided. */
  #height: number | undefined

  /** @param doSendsWait  whether the application has messages that the engine has not taken yet */
  constructor(doSendsWait: () => boolean, nowMs: number) {
    this.#doSendsWait = doSendsWait
    this.#sinceMs = nowMs
  }

  isOverdue(nowMs: number): boolean {
    return nowMs - this.#sinceMs >= LEAVE_MS_MAX
  }

  /**
   * Returns how the member closes, or null if it stays for now.
   * @param hasMessages  the engine has taken messages of the application that are still undecided
   */
  pollEnd(
    hasMessages: boolean,
    height: number,
    reachable: readonly ByzantinePeer[],
    nowMs: number,
  ): { readonly error?: TuttiError } | null {
    if (hasMessages || this.#doSendsWait()) {
      const reason =
        `this member has left, but the group did not commit its last messages within ${LEAVE_MS_MAX} ms. ` +
        'They may be lost'
      return this.isOverdue(nowMs) ? { error: new TuttiError('ERR_TUTTI_LEAVE_TIMEOUT', reason) } : null
    }
    this.#height ??= height
    return nowMs - this.#sinceMs >= LINGER_MS || reachable.every(peer => peer.height >= this.#height!) ? {} : null
  }
}
