import { type Confirmed, NOTHING_CONFIRMED } from '../../wire/confirmed.js'
import { mayConfirm } from '../../wire/minority.js'
import type { AgreedView } from '../../wire/view-codec.js'

/** A member in its current view. */
export interface Standpoint {
  readonly view: AgreedView
  /** Has the index of the last message that the member has delivered in total order. */
  readonly position: { readonly index: number }
  /** Whether the member has the state of this view, or its application has none. */
  hasState(): boolean
  /** See `StatePort`. */
  awaitsNeighbours(): boolean
}

/**
 * Knows how far the history of this process is confirmed, across its views and incarnations. A lineage that has
 * confirmed nothing takes the application's state from the member whose history goes furthest (state-holders.ts).
 *
 * The view counts before the index, because the end of a view may be unconfirmed: 1. c is cut off, and delivers 100
 * messages of its own. 2. The others exclude c, and confirm one message. 3. Their index is lower than that of c.
 */
export class Confirmations {
  /** The history before the current view. */
  #past = NOTHING_CONFIRMED
  #current: (Standpoint & { readonly token: number }) | undefined

  /** Whether this member has the state of a view that can confirm messages, so that no process has a later one. */
  get isCurrent(): boolean {
    const current = this.#current
    return current !== undefined && mayConfirm(current.view) && current.hasState() && !current.awaitsNeighbours()
  }

  get last(): Confirmed {
    const current = this.#current
    if (current === undefined || !current.hasState()) return this.#past
    if (this.isCurrent) return { token: current.token, index: current.position.index }
    // The state may have come from another member.
    return current.view.confirmed ?? this.#past
  }

  onInstalled(standpoint: Standpoint): void {
    this.#current = { ...standpoint, token: standpoint.view.tokenBase + standpoint.position.index }
  }

  /** Must be called before the member gives up the state of the view. */
  onViewEnded(): void {
    this.#past = this.last
    this.#current = undefined
  }
}
