import type { tutti } from '../../../wire/generated/control.js'
import { LEASE_MS } from '../../../wire/timing.js'

/** Every member asks every voter, so more voters would flood a ballot that is slow already. */
export const EXTENDING_VOTERS_MAX = 9
/** Most ballots end sooner than this, and so cause no request. */
const REQUEST_MS = 100
const NONE = Number.NEGATIVE_INFINITY

/** This member's part in the agreement on the next view. */
export interface BallotState {
  /** It has promised a ballot. */
  readonly isClosing: boolean
  /** The decision that it has accepted, if any. */
  readonly vote: unknown
}

/**
 * Keeps a lease alive during a ballot, in which no echoes flow, and which may wait for the failure timeout of another
 * member. A decision needs the votes of a quorum, and one of those has requested or granted the extension before its
 * vote. So the lease still ends within LEASE_MS of the decision.
 *
 * Unlike an echo, an extension is no promise to keep its receiver for another timeout. So it earns no stall credit, and
 * counts neither for pledges nor for survivors.
 */
export class LeaseExtensions {
  /** When the next request is due. */
  deadlineMs = Number.POSITIVE_INFINITY
  /** The end of an extension that is from the view before, or borrowed. */
  untilMs: number
  /** By rank: the stamp of the last request that the voter has granted. */
  readonly #stamps = new Map<number, number>()
  readonly #ballot: BallotState

  constructor(ballot: BallotState, untilMs: number) {
    this.#ballot = ballot
    this.untilMs = untilMs
  }

  /** Whether this member may request, grant or lend an extension. */
  get isOpen(): boolean {
    return this.#ballot.vote === undefined
  }

  get hasGrants(): boolean {
    return this.#stamps.size > 0
  }

  grantedAtMs(rank: number): number {
    return this.#stamps.get(rank) ?? NONE
  }

  /** Whether this member of the core asks the voters now. */
  pollRequest(nowMs: number): boolean {
    const isAsking = this.#ballot.isClosing && this.isOpen
    const isDue = isAsking && nowMs >= this.deadlineMs
    if (!isAsking || isDue) this.deadlineMs = Number.POSITIVE_INFINITY
    if (isAsking) this.deadlineMs = Math.min(this.deadlineMs, nowMs + REQUEST_MS)
    return isDue
  }

  /** Returns false if the extension is malformed. */
  onGranted(voter: number, { stamp, ms }: tutti.Extension.$Properties, isFollower: boolean, nowMs: number): boolean {
    if (!(stamp! <= nowMs && ms! >= 0 && ms! <= LEASE_MS)) return false
    if (!isFollower) this.#stamps.set(voter, Math.max(this.grantedAtMs(voter), stamp!))
    else if (ms! > 0) this.untilMs = Math.max(this.untilMs, stamp! + ms!)
    return true
  }
}
