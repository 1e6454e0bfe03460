import type { TuttiError } from '../base/errors.js'
import type { MemberContext } from '../runtime/context.js'
import type { MemberPart } from '../runtime/member-parts.js'

/** Reports when members that are not in the view can no longer act for the group. */
export class LeaseWaiter implements MemberPart {
  readonly #context: MemberContext
  /** By incarnation: the calls that wait for the end of that member. */
  readonly #waiting = new Map<string, PromiseWithResolvers<void>>()
  #error: TuttiError | undefined

  constructor(context: MemberContext) {
    this.#context = context
  }

  /**
   * Resolves when the member with that incarnation is out of the view, and the leases of all members outside the view
   * have expired.
   */
  async gone(incarnation: string): Promise<void> {
    if (this.#error !== undefined) throw this.#error
    const waiting = this.#waiting.getOrInsertComputed(incarnation, () => Promise.withResolvers<void>())
    this.#poll()
    return waiting.promise
  }

  onView(): void {
    this.#poll()
  }

  #poll(): void {
    const members = new Set(this.#context.view?.members.map(({ incarnation }) => incarnation))
    const absent = [...this.#waiting].filter(([incarnation]) => !members.has(incarnation))
    const { driver, clock, engine } = this.#context
    const leaseMs = engine.status.formerLeasesEndMs - clock.now()
    if (absent.length === 0 || leaseMs === Number.POSITIVE_INFINITY) return
    if (leaseMs > 0) return driver.after(leaseMs, () => this.#poll())
    for (const [incarnation, { resolve }] of absent) {
      this.#waiting.delete(incarnation)
      resolve()
    }
  }

  /** Rejects the waiting calls, because this member has left and learns nothing more about the others. */
  close(error: TuttiError): void {
    this.#error = error
    for (const { reject } of this.#waiting.values()) reject(error)
    this.#waiting.clear()
  }
}
