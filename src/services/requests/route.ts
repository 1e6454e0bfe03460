import type { Member } from '../../base/types.js'
import type { ListenerRun } from './limit.js'
import type { RequestTarget } from './target.js'

/** The targets among which a request can choose. A route never changes: it is replaced. */
export class RequestRoute {
  readonly targets: readonly RequestTarget[]
  /** The index of the target that is next among equals. */
  #turn: number

  /** @param turn  any whole number. If all callers began with the same target, short-lived ones would use no other */
  constructor(targets: readonly RequestTarget[], turn = 0) {
    this.targets = targets
    this.#turn = turn
  }

  get members(): Member[] {
    return [...new Set(this.targets.map(({ callee }) => callee.member))]
  }

  /** Picks the least loaded target at which that run has fewer than `openMax` open requests. Equals take turns. */
  pick(run: ListenerRun | undefined, openMax: number, clock: { now(): number }): RequestTarget | undefined {
    const { targets } = this
    if (targets.length === 1) return targets[0].openOf(run) < openMax ? targets[0] : undefined
    const nowMs = clock.now()
    let isAnyWorking = false
    for (const target of targets) {
      target.tick(nowMs)
      isAnyWorking ||= target.failures === 0
    }
    let best: RequestTarget | undefined
    let bestAt = 0
    for (let i = 0; i < targets.length; i++) {
      const at = (this.#turn + i) % targets.length
      const target = targets[at]
      // In a burst, a broken target is the only one that has room. So its failures take places, unless all are broken.
      const taken = target.openOf(run) + (isAnyWorking ? target.failures : 0)
      if (taken >= openMax || (best !== undefined && !isLessLoaded(target, best))) continue
      best = target
      bestAt = at
    }
    if (best !== undefined) this.#turn = bestAt + 1
    return best
  }
}

/** The members' loads break a tie, so that a member that hangs does not cost a timeout at each of its responders. */
const isLessLoaded = (a: RequestTarget, b: RequestTarget): boolean =>
  (a.load - b.load || a.callee.load - b.callee.load) < 0
