import type { Accusation } from '../messages.js'
import { type ByzantinePeer, type Peers, SILENCE_MS } from '../peers.js'
import type { Roster } from '../roster.js'
import { skippedPrimaries } from './pacemaker.js'

/**
 * The members of one epoch on which this member does not rely. A *convicted* member has signed two statements that
 * contradict each other, and stays convicted until the epoch ends. A *silent* one may return at any time.
 */
export class FaultDetector {
  readonly #roster: Roster
  readonly #peers: Peers
  readonly #startedMs: number
  /** By the rank of the convicted member. */
  readonly #convictions = new Map<number, Accusation>()

  /** @param startedMs  when this process began to listen */
  constructor(roster: Roster, peers: Peers, startedMs: number) {
    this.#roster = roster
    this.#peers = peers
    this.#startedMs = startedMs
  }

  /** The ranks, in the order of their conviction. */
  get convicted(): number[] {
    return [...this.#convictions.keys()]
  }

  isConvicted(rank: number): boolean {
    return this.#convictions.has(rank)
  }

  /** @param accusation  one that the caller has verified */
  convict(accusation: Accusation): void {
    this.#convictions.set(accusation.member, accusation)
  }

  /** The accusations that one of these members lacks, according to its status. */
  newsFor(reachable: readonly ByzantinePeer[]): Accusation[] {
    return [...this.#convictions.values()].filter(({ member }) =>
      reachable.some(({ status }) => !status!.convicted.includes(member)),
    )
  }

  /** Whether this member skips the rounds of that primary instead of waiting for them. */
  skips(primary: number, nowMs: number): boolean {
    if (!this.isConvicted(primary) && !this.#isSilent(this.#peers.ofRank(primary), nowMs)) return false
    const silent = this.#peers.all.filter(peer => this.#isSilent(peer, nowMs)).map(({ rank }) => rank)
    return skippedPrimaries(silent, this.convicted, this.#roster.faultsMax).includes(primary)
  }

  /** A member that has never been heard counts only once this process has listened for long enough. */
  #isSilent(peer: ByzantinePeer | undefined, nowMs: number): boolean {
    return peer?.isSilent(nowMs) === true && (peer.status !== undefined || nowMs - this.#startedMs >= SILENCE_MS)
  }
}
