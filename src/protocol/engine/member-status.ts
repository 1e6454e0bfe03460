import type { Member } from '../../base/types.js'
import type { AgreedView } from '../../wire/view-codec.js'
import type { EngineEvent, SendBlockReason } from '../contract/events.js'
import type { JoinBlockerReason } from '../membership/discovery/join-blockers.js'
import { stallCreditMs } from '../membership/leases/stall-credit.js'
import type { Membership } from '../membership/membership.js'
import { outageRemedy } from '../membership/quorum/quorum-loss.js'
import { blockReasonOf, slowReadersOf, type WaitReason, waitReasonOf } from '../view/send-limit.js'
import type { Views } from './views.js'

/** Why a member has no view, or cannot send or leave now. */
export interface Blocker {
  readonly reason: SendBlockReason | WaitReason | JoinBlockerReason
  /** Names of the members for which this one waits. */
  readonly members: readonly string[]
  /** Replaces the usual remedy for the reason. */
  readonly remedy?: string
}

/** Interval at which leader and quorum are re-evaluated. */
const UPDATE_MS = 50
/** A working member sends several status messages in this time. */
const QUIET_MS = 1_000

/**
 * The place of a member in its group, as the application sees it: quorum, leader, and the members for which it waits.
 */
export class MemberStatus {
  readonly #membership: Membership
  readonly #views: Views
  /** When the engine last ran. */
  #nowMs = 0
  #updateAtMs = 0
  #leader: Member | undefined
  /**
   * What this member had at the last evaluation. Each state includes the ones before it:
   *
   * - `locks`: it may keep its locks, which can outlast its lease.
   * - `lease`: it has a lease from a quorum.
   * - `settled`: it knows the leader, or no member can lead.
   */
  #state: 'none' | 'locks' | 'lease' | 'settled' = 'none'
  #pledgedUntilMs = Number.NEGATIVE_INFINITY
  /** When to re-evaluate, because the lease may have ended or a leader may have emerged. */
  deadlineMs = Number.POSITIVE_INFINITY
  /** The view at the last evaluation. */
  #view: AgreedView | undefined

  constructor(membership: Membership, views: Views) {
    this.#membership = membership
    this.#views = views
  }

  /** Why this member has no view, or cannot send or leave now; null if nothing blocks it. */
  blocker(nowMs: number): Blocker | null {
    const { current } = this.#views
    if (current === null) return this.#membership.joinBlocker(nowMs)
    const disks = this.awaitedDisks(nowMs)
    if (disks.length > 0) return { reason: 'log', members: disks }
    const reason =
      blockReasonOf(this.#membership.hasQuorum, current.out) ?? (current.slow.names.length > 0 ? 'window' : null)
    return reason && this.blockerFor(reason, nowMs)
  }

  /** Names of the members that stay although their disks have failed, because no quorum would remain. */
  awaitedDisks(nowMs: number): string[] {
    return this.#membership.installed?.awaitedDisks(nowMs) ?? []
  }

  /** Distinguishes a window that slow readers keep closed from one that the network keeps closed. */
  blockerFor(reason: SendBlockReason, nowMs: number): Blocker {
    const { current } = this.#views
    const mayBeNetwork = reason === 'window' && current !== null && current.slow.names.length === 0
    const members = this.waitingFor(reason, nowMs)
    const outage = reason === 'no-quorum' && this.#membership.installed?.quorumLoss.outage(nowMs)
    if (outage) return { reason, members, remedy: outageRemedy(members, outage) }
    return { reason: mayBeNetwork ? waitReasonOf(current.out) : reason, members }
  }

  /** Names of the members for which this one waits. */
  waitingFor(reason: SendBlockReason, nowMs: number): readonly string[] {
    const { current } = this.#views
    if (reason !== 'window' || current === null) return this.#membership.installed?.waiting(nowMs) ?? []
    const { slow, out, view } = current
    if (slow.names.length > 0) return slow.names
    const slowReaders = slowReadersOf(out)
    return (slowReaders.length > 0 ? slowReaders : out.waitingFor).map(rank => view.members[rank].name)
  }

  /** Names of the members whose answers to this member's packets, or to a ballot, are outstanding. */
  unanswered(nowMs: number): readonly string[] {
    const { current } = this.#views
    if (current === null) return []
    const { view, rank, topology, contacts, out } = current
    // If a member is silent, name only it: the others are waiting for it too.
    const core = view.members.slice(0, topology.coreSize)
    const isDue = (each: number): boolean =>
      !contacts.clients?.isFellow(each) || out.received.of(each) !== out.window.last
    const quiet = core.filter(
      (_, each) => each !== rank && isDue(each) && nowMs - contacts.receivedAtMs[each] >= QUIET_MS,
    )
    if (quiet.length > 0) return quiet.map(({ name }) => name)
    if (out.isWedged) return this.waitingFor('view-change', nowMs)
    return out.isDrained ? [] : out.received.lowest.map(each => view.members[each].name)
  }

  /** Whether this member and a quorum of its view can reach each other. */
  hasQuorum(nowMs: number): boolean {
    return nowMs < this.#leaseEndMs(nowMs)
  }

  #leaseEndMs(nowMs: number): number {
    if (!this.#receivesQuorum(nowMs)) return Number.NEGATIVE_INFINITY
    return this.#membership.installed!.leases.leadership.leaseEndMs(nowMs)
  }

  /** Whether this member hears from a quorum of its view. A process that has just stalled cannot know that. */
  #receivesQuorum(nowMs: number): boolean {
    const { current } = this.#views
    if (current === null || nowMs - this.#nowMs >= current.view.failureTimeoutMs) return false
    const { installed } = this.#membership
    return installed?.hasQuorum === true && !installed.isWaking
  }

  /** The leader of the group, as far as this member knows. */
  leader(nowMs: number): Member | undefined {
    if (!this.#receivesQuorum(nowMs)) return undefined
    const { leases, hasQuorum } = this.#membership.installed!
    const rank = leases.leadership.at(nowMs, hasQuorum)
    return rank === undefined ? undefined : this.#views.current?.published.members[rank]
  }

  /** When the leases of all former members have ended. Infinite while this member has no view. */
  get formerLeasesEndMs(): number {
    return this.#membership.installed?.leases.leadership.former.allMs ?? Number.POSITIVE_INFINITY
  }

  /** Whether the last evaluation found a quorum in the current view, and a leader if there can be one. */
  get isSettled(): boolean {
    return this.#state === 'settled' && this.#view === this.#views.current?.view
  }

  /** Records that the engine ran, without re-evaluating leader and quorum. */
  onTurn(nowMs: number): void {
    this.#nowMs = nowMs
  }

  /** Re-evaluates leader, quorum and locks if that is due. Returns an event for each change. */
  update(nowMs: number): EngineEvent[] {
    this.#nowMs = nowMs
    const view = this.#views.current?.view
    if (nowMs < this.#updateAtMs && view === this.#view) return []
    this.#view = view
    const leader = this.leader(nowMs)
    const leaseEndMs = this.#leaseEndMs(nowMs)
    const hasQuorum = nowMs < leaseEndMs
    const { installed } = this.#membership
    if (installed !== null)
      this.#pledgedUntilMs = Math.max(this.#pledgedUntilMs, installed.leases.pledgedUntilMs(nowMs))
    const untilMs = hasQuorum ? leaseEndMs : this.#locksEndMs(nowMs)
    const hasLocks = nowMs < untilMs
    this.deadlineMs = hasLocks ? untilMs : Number.POSITIVE_INFINITY
    this.#updateAtMs = Math.min(nowMs + UPDATE_MS, this.deadlineMs)
    const isSettled = hasQuorum && (leader !== undefined || !installed!.leases.leadership.hasCandidate)
    // Time alone can bring a leader or a lease, and the turns of an idle member are too far apart to notice that.
    const isAwaiting = !isSettled && this.#receivesQuorum(nowMs) && view!.members.length > 1
    if (isAwaiting) this.deadlineMs = this.#updateAtMs
    const events: EngineEvent[] = []
    if (this.#state !== 'none' && !hasLocks) events.push({ type: 'lease-expired' })
    const hadQuorum = this.#state === 'lease' || this.#state === 'settled'
    if (hasQuorum !== hadQuorum) events.push({ type: 'quorum', hasQuorum })
    if (leader?.incarnation !== this.#leader?.incarnation) events.push({ type: 'leader', leader })
    this.#leader = leader
    if (hasQuorum) this.#state = isSettled ? 'settled' : 'lease'
    else this.#state = hasLocks ? 'locks' : 'none'
    return events
  }

  /** Until when this member keeps its locks without a lease. */
  #locksEndMs(nowMs: number): number {
    if (this.#state === 'none' || !this.#receivesQuorum(nowMs)) return Number.NEGATIVE_INFINITY
    const { leases, failureTimeoutMsMin } = this.#membership.installed!
    const leaseEndMs = leases.leadership.echoedEndMs(nowMs)
    const creditMs = stallCreditMs(leaseEndMs, this.#membership.pauses, failureTimeoutMsMin)
    return Math.max(leaseEndMs + creditMs, this.#pledgedUntilMs)
  }
}
