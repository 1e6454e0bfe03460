import type { MemberContext } from '../../../runtime/context.js'
import type { AgreedView } from '../../../wire/view-codec.js'

/**
 * The wait is bounded, because a former member may have stopped since its request, or may not receive the founder's
 * packets.
 */
const WAIT_MS = 1_000

/**
 * The members of an earlier group that a founder has heard from. The founder holds back its report until they are in
 * its view, and without that report no member opens or changes a state. This prevents the following loss: (1) the
 * servers stop, and c keeps running; (2) they restart, found a group, and write to an empty map; (3) c joins, and its
 * copy is discarded.
 */
export class FormerMembers {
  readonly #context: MemberContext
  readonly #onTimeout: () => void
  /** Their incarnations. */
  #awaited: readonly string[] = []
  /** The last view could admit no client, so more of them may have asked to join since it began. */
  #wasProvisional = false

  constructor(context: MemberContext, expired: () => void) {
    this.#context = context
    this.#onTimeout = expired
  }

  get areAwaited(): boolean {
    return this.#awaited.length > 0
  }

  /** @param isFirst  the view is the first one of this member's incarnation */
  onView({ members, logged, expect }: AgreedView, isFirst: boolean): void {
    const { engine, driver } = this.#context
    const recent = isFirst || this.#wasProvisional ? engine.crashTolerant!.formerMembers : []
    this.#wasProvisional = expect > 0
    // With logs, the log decides what a state is.
    const heard = logged ? [] : [...this.#awaited, ...recent]
    this.#awaited = heard.filter(former => !members.some(({ incarnation }) => incarnation === former))
    // A provisional lineage admits no member without a vote, so the time begins when it is established.
    if (this.areAwaited && expect === 0) driver.schedule(WAIT_MS, this.#giveUp)
  }

  readonly #giveUp = (): void => {
    if (!this.areAwaited) return
    this.#awaited = []
    this.#onTimeout()
  }
}
