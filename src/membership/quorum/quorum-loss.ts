import { toHex } from '../../wire/bytes.js'
import type { tutti } from '../../wire/generated/control.js'
import type { Role } from '../../wire/profile.js'
import { decodeSeatId, holdsSeat } from '../../wire/seats.js'
import { isEnrolled, type Topology } from '../../wire/topology.js'
import type { AgreedView, Peer } from '../../wire/view-codec.js'
import { hasSuccessor, marksOf } from '../discovery/successors.js'
import type { FailureDetector } from '../failure/failure-detector.js'
import { isSurvivor, type Outlook } from './survivor.js'

/** How long a side of a network partition waits for a quorum before it continues without one, if the group allows that. */
const FORK_MS = 2_000
/** Followers do not know which others are on their side. Each waits this much longer than the one before, whose lineage it can then join. */
const FORK_STAGGER_MS = 20
/** How long a joiner without a vote waits for a quorum before it looks for a group again. */
const ORPHAN_MS = 2_500
/** How long the call of a seat without a view counts. It repeats it several times in this time. */
const CALLED_MS = 400

/** What a member knows of its view. */
export interface Situation extends Outlook {
  readonly view: AgreedView
  readonly topology: Topology
  readonly role: Role | undefined
  readonly detector: FailureDetector
  hasQuorum(): boolean
  /** This member has promised or voted on the next view. */
  isClosing(): boolean
}

/** Decides whether a member whose view has lost its quorum does something else than wait. */
export class QuorumLoss {
  /** Members that have restarted from their logs look for this one. */
  hasRestartedPeers = false
  /** Until when a restart could use this member's seat. */
  #calledUntilMs = 0
  /** When the view last had a quorum. */
  quorumAtMs: number
  readonly #situation: Situation

  constructor(situation: Situation, nowMs: number) {
    this.#situation = situation
    this.quorumAtMs = nowMs
  }

  /** Whether this member may continue alone: the quorum is dead, has decided nothing, and cannot return with messages in its logs. */
  isSurvivor(nowMs: number): boolean {
    const { view, hasQuorum, isClosing } = this.#situation
    return !view.logged && !hasQuorum() && !isClosing() && isSurvivor(this.#situation, nowMs)
  }

  /** Whether this member founds a new lineage for its side of a network partition. */
  isFork(nowMs: number): boolean {
    const { view, topology, self, role, detector, hasQuorum } = this.#situation
    if (role === 'non-voter' || !view.continues || hasQuorum() || nowMs - this.quorumAtMs < FORK_MS) return false
    const senior = [...Array(topology.coreSize).keys()].find(rank => !detector.suspects.has(rank))
    if (senior !== undefined) return senior === self
    return nowMs - this.quorumAtMs >= FORK_MS + FORK_STAGGER_MS * (self - topology.coreSize)
  }

  /**
   * Whether only witnesses are left, and this one re-forms the group for a restarted server. Without witnesses the server would
   * found a fresh group; with them it would wait forever, because no application calls `reform` at a witness.
   */
  isLastWitness(server: Peer, nowMs: number): boolean {
    const { view, voters, self, detector, hasQuorum } = this.#situation
    if (view.logged || hasQuorum() || nowMs - this.quorumAtMs < FORK_MS) return false
    const left = voters.filter(rank => !detector.suspects.has(rank))
    const areWitnesses = left.every(rank => view.members[rank].role === 'witness')
    return left[0] === self && areWitnesses && this.areMissingGone(marksOf(server))
  }

  /** A member of a logged group has no view, and tells what its log has. */
  returned({ view: last, profile }: tutti.Revive.$Properties, nowMs: number): void {
    const { view, self, detector } = this.#situation
    this.hasRestartedPeers = true
    const seat = decodeSeatId(profile?.seat)
    if (view.seats === undefined || seat === undefined || toHex(last?.lineage ?? new Uint8Array()) !== view.lineage)
      return
    const restarted = view.members.findIndex(member => member.seat === seat)
    if (restarted >= 0 && restarted !== self) detector.doubt(restarted, nowMs)
    const counts = holdsSeat(view, { seat }) || (last?.id ?? 0) > view.id
    if (counts && view.members[self].hasLog) this.#calledUntilMs = nowMs + CALLED_MS
  }

  /** Whether the quorum is gone for long, and this member is still joining, or members of a logged group have restarted. */
  isOrphan(nowMs: number): boolean {
    const { view, self } = this.#situation
    if (nowMs < this.#calledUntilMs) return true
    const mayStartOver = (this.hasRestartedPeers && view.logged) || !isEnrolled(view, self)
    return mayStartOver && nowMs - this.quorumAtMs >= ORPHAN_MS
  }

  /** Whether each missing voter is dead, or has a successor among the processes with these marks. */
  areMissingGone(marks: readonly number[]): boolean {
    const { view, voters, detector } = this.#situation
    const missing = voters.filter(rank => detector.suspects.has(rank))
    return missing.every(rank => detector.isDead(rank) || hasSuccessor(view.members[rank], marks))
  }
}
