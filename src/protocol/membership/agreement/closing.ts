import type { ViewDecision } from '../../../wire/view-codec.js'
import type { ClosableStreams } from '../effects.js'
import type { InstalledView } from '../installed-view.js'
import type { DecisionLog, PastRank } from './decision-log.js'

/** How long a member fetches the packets up to the cut before it gives up its place in the next view. */
const FILL_MS_MAX = 3_000

/**
 * How a view has ended for this member: it enters the next view, its lineage has ended, it has left gracefully, or the
 * group has excluded it. 'open': packets up to the cut are still missing.
 */
export type CloseResult = 'open' | 'next' | 'ended' | 'left' | 'excluded'

/** Carries out the decision about one view: fetches the packets up to the cut, and delivers them. */
export class Closing {
  readonly decision: ViewDecision
  readonly closed: PastRank
  readonly untilMs: number
  readonly #streams: ClosableStreams
  readonly #decisions: DecisionLog
  readonly #isNext: boolean

  /** @param incarnation  this member's */
  constructor(
    installed: InstalledView,
    decision: ViewDecision,
    incarnation: string,
    decisions: DecisionLog,
    nowMs: number,
  ) {
    const { view, rank, streams } = installed
    this.decision = decision
    this.closed = { tag: view.tag, rank }
    this.untilMs = nowMs + FILL_MS_MAX
    this.#streams = streams
    this.#decisions = decisions
    this.#isNext = decision.next?.members.some(member => member.incarnation === incarnation) ?? false
    decisions.add(view, rank, decision)
    streams.wedge()
    streams.fill(decision.cut)
  }

  /** Delivers the view up to the cut if every packet is here. */
  finish(isLeaving: boolean, nowMs: number): CloseResult {
    const { next, cut } = this.decision
    const isFilled = this.#streams.isFilled(cut)
    // An excluded member needs nothing more of the view.
    const mayDeliver = this.#isNext || next === null || isLeaving
    if (!isFilled && nowMs < this.untilMs && mayDeliver) return 'open'
    const isDelivered = isFilled && mayDeliver && this.#streams.close(cut)
    if (isDelivered) this.#decisions.onDelivered(this.closed.tag, this.#streams.index)
    if (this.#isNext && isFilled) return 'next'
    if (next === null) return 'ended'
    // If the group has excluded a leaver before the end of its messages, it has not left gracefully.
    return isLeaving && !this.#isNext && isDelivered ? 'left' : 'excluded'
  }
}
