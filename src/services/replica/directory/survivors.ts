import type { View } from '../../../base/types.js'
import type { MemberContext } from '../../../runtime/context.js'

/** A client needs up to 2.6 s to notice that all servers have restarted, and to join them again. */
const WAIT_MS = 4_000

/**
 * The members that may have outlived a restart of this one: those of the last view in its log. Restarted servers can
 * form a view before such a member is back with its running timers. So they expire nothing by their logs until then.
 */
export class Survivors {
  readonly #context: MemberContext
  readonly #onTimeout: () => void
  /** By name, because a member returns as a new incarnation. */
  #awaited: readonly string[]
  #hasDeadline = false

  constructor(context: MemberContext, onTimeout: () => void) {
    this.#context = context
    this.#onTimeout = onTimeout
    this.#awaited = context.journal?.persisted.last?.view.members.map(({ name }) => name) ?? []
  }

  get areAwaited(): boolean {
    return this.#awaited.length > 0
  }

  /** @param isEstablished  the view admits clients, and lets entries expire */
  onView({ members }: View, isEstablished: boolean): void {
    this.#awaited = this.#awaited.filter(former => !members.some(({ name }) => name === former))
    if (!this.areAwaited || !isEstablished || this.#hasDeadline) return
    this.#hasDeadline = true
    this.#context.driver.after(WAIT_MS, () => {
      if (!this.areAwaited) return
      this.#awaited = []
      this.#onTimeout()
    })
  }
}
