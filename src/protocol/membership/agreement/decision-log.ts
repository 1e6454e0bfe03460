import { evictOldest, Recent } from '../../../base/recent.js'
import type { Endpoint } from '../../../base/types.js'
import type { ControlBody } from '../../../wire/control-codec.js'
import { isFullMember } from '../../../wire/topology.js'
import { type AgreedView, encodeDecision, type Peer, type ViewDecision } from '../../../wire/view-codec.js'

/**
 * Number of closed views whose decisions a member keeps. A member that paused for longer than these learns only that it
 * is excluded.
 */
const DECISIONS_MAX = 32
/** The shortest interval at which a member is sent the same decision, which may be large. */
export const REPEAT_MS = 40

/** A closed view, and the rank that this member had in it. */
export interface PastRank {
  readonly tag: number
  readonly rank: number
}

interface EnteredView {
  readonly id: number
  readonly incarnation: string
  /** This member has no log in a group with logs, and so never votes. */
  readonly isClient: boolean
}

interface LoggedDecision {
  /** Null if this member joined by that decision: it knows only the tag of the view before. */
  readonly closed: AgreedView | null
  readonly decision: ViewDecision
  /** This member's rank in the closed view; for a joiner, the rank of the member that sent the decision. */
  readonly rank: number
  /** By rank in the closed view; a joiner has one entry for all. */
  readonly answeredAtMs: Float64Array
  /** Index of its last total-order message, once this member has delivered the view to its end. */
  index: number | null
}

/** A decision, and its index in total order, which only the members that have carried it out know. */
export interface KnownDecision {
  readonly decision: ViewDecision
  readonly index: number | null
}

interface DecisionAnswer extends KnownDecision {
  /** Null stands for the whole group. */
  readonly to: Endpoint | null
  /** The rank under which this member answers in the closed view. */
  readonly rank: number
}

/**
 * The decisions about closed views, for members that have not received them. It outlives the incarnation, because this
 * member may be the only survivor that knows a decision (C4 in docs/internals/schedules.md).
 */
export class DecisionLog {
  readonly #entries = new Map<number, LoggedDecision>()
  /** By lineage: the last view that this member was in, and its incarnation there. */
  readonly #entered = new Recent<string, EnteredView>(DECISIONS_MAX)
  /** `join` resolves only at a full member. Before that, its application has received nothing. */
  wasFullMember = false
  /** The last view that this process was in. */
  lastView: AgreedView | undefined

  get lastMembers(): readonly Peer[] {
    return this.lastView?.members ?? []
  }

  /** Records the decision that ends the view `closed`, in which this member had `rank`. */
  add(closed: AgreedView, rank: number, decision: ViewDecision): void {
    const answeredAtMs = new Float64Array(closed.members.length).fill(Number.NEGATIVE_INFINITY)
    evictOldest(this.#entries.set(closed.tag, { closed, rank, decision, answeredAtMs, index: null }), DECISIONS_MAX)
  }

  /** Records the decision that admitted this member, which it received from `rank` of the closed view. */
  onJoined(tag: number, rank: number, decision: ViewDecision, index: number): void {
    const answeredAtMs = new Float64Array([Number.NEGATIVE_INFINITY])
    this.#entries.set(tag, { closed: null, rank, decision, answeredAtMs, index })
  }

  /** This member has installed a view, in which it has that rank. */
  onInstalled(view: AgreedView, rank: number): void {
    const { lineage, id } = view
    this.wasFullMember ||= isFullMember(view, rank)
    this.lastView = view
    const { incarnation, hasLog } = view.members[rank]
    this.#entered.set(lineage, { id, incarnation, isClient: view.logged && !hasLog })
  }

  /**
   * Whether this member must not enter that view, because it was in it or in a later one, and would vote there a second
   * time: 1. b votes on the successor of the view. 2. b gives up the lineage. 3. b rejoins, and a member that knows no
   * later view admits it there. 4. b votes for another successor. The same incarnation must not enter the next view
   * either, because the others assume that it has delivered the last one to its end.
   *
   * A client's new incarnation may enter. A view that has it was decided after the client's last view, so a number that
   * is not higher shows a rollback of the logs. The client has no vote to repeat, and must enter to report the loss.
   */
  isOver({ lineage, id, members }: AgreedView): boolean {
    const entered = this.#entered.get(lineage)
    if (entered === undefined || id > entered.id + 1) return false
    const mayVoteAgain = id <= entered.id && !entered.isClient
    return mayVoteAgain || members.some(({ incarnation }) => incarnation === entered.incarnation)
  }

  /** The decision for member `rank` of the view with that tag, unless it is unknown or was sent there just before. */
  answer(tag: number, rank: number, nowMs: number): DecisionAnswer | undefined {
    const entry = this.#entries.get(tag)
    if (entry === undefined) return undefined
    const { closed, answeredAtMs } = entry
    const at = closed === null ? 0 : rank
    const to = closed === null ? null : closed.members[rank]?.endpoint
    if (to === undefined || nowMs < answeredAtMs[at] + REPEAT_MS) return undefined
    answeredAtMs[at] = nowMs
    return { to, rank: entry.rank, decision: entry.decision, index: entry.index }
  }

  /** This member has delivered the view with that tag to its end. @param index  of its last total-order message */
  onDelivered(tag: number, index: number): void {
    const entry = this.#entries.get(tag)
    if (entry !== undefined) entry.index = index
  }

  indexOf(tag: number): number | null {
    return this.#entries.get(tag)?.index ?? null
  }

  /** Whether that incarnation had `rank` in a closed view. */
  had(tag: number, rank: number, incarnation: string): boolean {
    return this.#entries.get(tag)?.closed?.members[rank]?.incarnation === incarnation
  }

  /** The decision about a view that this member `knows`, and the rank under which it answers there. */
  about(tag: number): KnownDecision & Pick<PastRank, 'rank'> {
    return this.#entries.get(tag)!
  }

  knows(tag: number): boolean {
    return this.#entries.has(tag)
  }

  /** The decision that made the view with that tag, and the view that it closed. */
  origin(tag: number): (KnownDecision & PastRank) | undefined {
    for (const [closedTag, { decision, index, rank }] of this.#entries) {
      if (decision.next?.tag === tag) return { tag: closedTag, rank, decision, index }
    }
    return undefined
  }
}

export function decideFrame({ decision, index }: KnownDecision, settled: boolean): ControlBody {
  return { decide: { value: encodeDecision(decision), settled, index } }
}
