import type { View } from '../../../base/types.js'
import type { MemberContext } from '../../../runtime/context.js'

/** A client needs up to 2.6 s to notice that all servers have restarted, and to join them again. */
const WAIT_MS = 4_000

/**
 * The members that may have timed entries while this one was down or excluded: those of its last view before that.
 * Servers can form a view before such a member is back with its running timers. So they expire nothing by their logs
 * until then.
 */
export class Survivors {
  readonly #context: MemberContext
  readonly #onTimeout: () => void
  /** By name, because a member returns as a new incarnation. */
  #awaited: readonly string[]
  /** The members of the last view. */
  #present: readonly string[] = []
  /** Identifies the deadline of the wait, once it has one. */
  #deadline: object | undefined

  constructor(context: MemberContext, onTimeout: () => void) {
    this.#context = context
    this.#onTimeout = onTimeout
    this.#awaited = context.journal?.persisted.last?.view.members.map(({ name }) => name) ?? []
  }

  get areAwaited(): boolean {
    return this.#awaited.length > 0
  }

  /** @param isEstablished  the view admits clients, and lets entries expire */
  onView({ members }: View, hasStayed: boolean, isEstablished: boolean): void {
    if (!hasStayed && this.#context.journal !== undefined) {
      this.#awaited = [...new Set([...this.#awaited, ...this.#present])]
      this.#deadline = undefined
    }
    this.#present = members.map(({ name }) => name)
    this.#awaited = this.#awaited.filter(former => !this.#present.includes(former))
    if (!this.areAwaited || !isEstablished || this.#deadline !== undefined) return
    const deadline = {}
    this.#deadline = deadline
    this.#context.driver.after(WAIT_MS, () => {
      if (!this.areAwaited || this.#deadline !== deadline) return
      this.#awaited = []
      this.#onTimeout()
    })
  }
}
