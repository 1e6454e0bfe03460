import { type AnnouncedLog, best, isRestartQuorum } from './restart-rules.js'

/**
 * Chooses the server that proposes a restart: the one with the best log, unless it fails to propose in time. It may be
 * able to send but not to receive, and the others then restart as if it were down.
 *
 * Safety does not depend on this choice, because a founder must have the best log among a quorum of promises.
 */
export class FounderChoice {
  readonly #turnMs: number
  /** Incarnations that have failed to propose in time. */
  readonly #passedOver = new Set<string>()
  #turn: { readonly incarnation: string; readonly untilMs: number } | undefined

  constructor(turnMs: number) {
    this.#turnMs = turnMs
  }

  /** Forgets all timeouts. Called while no restart is possible. */
  reset(): void {
    this.#passedOver.clear()
    this.#turn = undefined
  }

  /** Called when a member takes part in a ballot, which shows that it can receive. */
  onActive(incarnation: string): void {
    this.#passedOver.delete(incarnation)
    if (this.#turn?.incarnation === incarnation) this.#turn = undefined
  }

  /** @param present  a quorum, beginning with this member */
  among(present: readonly AnnouncedLog[], nowMs: number): AnnouncedLog {
    const others = present.filter(({ incarnation }) => !this.#passedOver.has(incarnation))
    const chosen = best(isRestartQuorum(others) ? others : present)
    const { incarnation } = chosen
    if (chosen === present[0]) this.#turn = undefined
    else if (this.#turn?.incarnation !== incarnation) this.#turn = { incarnation, untilMs: nowMs + this.#turnMs }
    else if (nowMs >= this.#turn.untilMs) this.#passedOver.add(incarnation)
    return chosen
  }
}
