import type { Member } from '../../base/types.js'
import type { ListenerRun } from './limit.js'
import type { RequestTarget } from './target.js'

/** The targets among which a request can choose. A route never changes: it is replaced. */
export class RequestRoute {
  readonly targets: readonly RequestTarget[]

  constructor(targets: readonly RequestTarget[]) {
    this.targets = targets
  }

  get members(): Member[] {
    return [...new Set(this.targets.map(({ callee }) => callee.member))]
  }

  /** Picks the least loaded target at which that run has fewer than `openMax` open requests. Equals take turns. */
  pick(run: ListenerRun | undefined, openMax: number, clock: { now(): number }): RequestTarget | undefined {
    const { targets } = this
    if (targets.length === 1) return targets[0].openOf(run) < openMax ? targets[0] : undefined
    const nowMs = clock.now()
    let busiest = 0
    let lastTurn = 0
    let leastPenalty = Number.POSITIVE_INFINITY
    for (const target of targets) {
      target.callee.tick(nowMs)
      busiest = Math.max(busiest, target.busy)
      lastTurn = Math.max(lastTurn, target.turn)
    }
    for (const { penalty } of targets) {
      penalty.update(busiest, nowMs)
      leastPenalty = Math.min(leastPenalty, penalty.requests)
    }
    let best: RequestTarget | undefined
    for (const target of targets) {
      // In a burst, a broken target is the only one that has room. So its penalty takes places, unless all have one.
      const hasRoom = target.openOf(run) + target.penalty.requests - leastPenalty < openMax
      // An idle target keeps one place, or a low limit would shut it out until its penalty has faded.
      const isRetry = target.busy === 0 && target.penalty.mayRetry(nowMs)
      if ((hasRoom || isRetry) && (best === undefined || isBetter(target, best, nowMs))) best = target
    }
    if (best !== undefined) best.turn = lastTurn + 1
    return best
  }
}

/** The members' loads break a tie, so that a member that hangs does not cost a timeout at each of its responders. */
const isBetter = (a: RequestTarget, b: RequestTarget, nowMs: number): boolean =>
  (a.load - b.load || a.callee.loadAt(nowMs) - b.callee.loadAt(nowMs) || a.turn - b.turn) < 0
