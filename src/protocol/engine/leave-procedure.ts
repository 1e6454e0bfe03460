/** How long the other members can take to agree to a view without the leaver. */
export const LEAVE_MS_MAX = 5_000
/** How long a leaver waits for messages that a closed window holds back. */
const DRAIN_MS_MAX = 2_500
/** The part of LEAVE_MS_MAX that is reserved for the view change itself. */
const BALLOT_MS = 1_500
/** The message of the error that follows when that time is up. */
export const UNSENT_ON_LEAVE =
  'this member has left, but its last messages were not sent. ' +
  `They had waited for ${DRAIN_MS_MAX} ms, because a receiver or the network was too slow`
/** A timer that is this late shows that the process has paused. */
const LEAVE_PAUSE_MS = 500

/**
 * Decides when a member leaves: once its accepted messages and the state for joiners are sent, or after a limit. The
 * view change guarantees that all members receive them.
 */
export class LeaveProcedure {
  #atMs = Number.POSITIVE_INFINITY
  /** Whether the member leaves before all of its messages are sent. */
  hasUnsent = false
  /** Whether refused messages wait to be sent. */
  doSendsWait = (): boolean => true
  /** Whether other members receive the application's state from this one. */
  #isProviding = (): boolean => false

  /** @param isUnderWay  the view change has been requested */
  deadlineMs(isUnderWay: boolean): number {
    return this.#atMs + (isUnderWay ? LEAVE_MS_MAX : DRAIN_MS_MAX)
  }

  /** By when the view change must begin, even if a member is silent. */
  get ballotByMs(): number {
    return this.#atMs + LEAVE_MS_MAX - BALLOT_MS
  }

  get hasBegun(): boolean {
    return this.#atMs !== Number.POSITIVE_INFINITY
  }

  begin(nowMs: number, doSendsWait: () => boolean, isProviding: () => boolean): void {
    this.doSendsWait = doSendsWait
    this.#isProviding = isProviding
    if (this.#atMs === Number.POSITIVE_INFINITY) this.#atMs = nowMs
  }

  /** The next step. @param pollHeld  whether accepted messages are not sent yet */
  pollStep(
    isUnderWay: boolean,
    pollHeld: (isProviding: boolean) => boolean,
    nowMs: number,
  ): 'wait' | 'leave' | 'give up' {
    if (this.#atMs === Number.POSITIVE_INFINITY) return 'wait'
    const overdueMs = nowMs - this.#atMs - LEAVE_MS_MAX
    // After a pause the answers of the other members may still be unread. If this member gave up now, they would wait
    // for it.
    if (overdueMs >= LEAVE_PAUSE_MS) this.#atMs = nowMs
    else if (overdueMs >= 0) return 'give up'
    if (isUnderWay) return 'wait'
    this.hasUnsent = pollHeld(this.#isProviding())
    return !(this.hasUnsent || this.#isProviding()) || nowMs >= this.#atMs + DRAIN_MS_MAX ? 'leave' : 'wait'
  }
}
