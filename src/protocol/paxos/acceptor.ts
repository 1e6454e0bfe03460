import { invariant } from '../../base/errors.js'
import { type Ballot, NO_BALLOT } from './ballot.js'

export interface Vote<V> {
  readonly ballot: Ballot
  readonly value: V
}

/**
 * The state that one voter must remember: the latest ballot that it has promised, and its latest vote ("Paxos Made
 * Simple", 2.5; `nextBal` and `prevVote` of "The Part-Time Parliament", 2.3). If the voter can crash and answer again,
 * both must be on disk before the answer leaves.
 *
 * Invariants: `promised` and the ballot of `accepted` never fall, and the ballot of `accepted` is never above
 * `promised`.
 */
export class Acceptor<V> {
  #promised: Ballot = NO_BALLOT
  #accepted: Vote<V> | null = null

  /** This voter will vote in no ballot before this one. */
  get promised(): Ballot {
    return this.#promised
  }

  /** The vote in the latest ballot in which this voter has voted. */
  get accepted(): Vote<V> | null {
    return this.#accepted
  }

  /**
   * Phase 1b. Returns true if the voter promises the ballot, now or before; `accepted` is then part of its answer.
   * Returns false if it has promised a later ballot.
   */
  prepare(ballot: Ballot): boolean {
    if (ballot === NO_BALLOT || ballot < this.#promised) return false
    this.#promised = ballot
    invariant(ballot >= (this.#accepted?.ballot ?? NO_BALLOT), 'a promise never falls below a vote')
    return true
  }

  /**
   * Phase 2b. Returns true if the voter accepts the value, now or before. Returns false if it has promised a later
   * ballot.
   */
  accept(ballot: Ballot, value: V): boolean {
    // A vote is also a promise. Without this: 1. the voter votes in ballot 5, which it had not promised; 2. it promises
    // ballot 3 and votes in it; 3. its vote in ballot 5, which may have decided, is forgotten.
    if (!this.prepare(ballot)) return false
    // A ballot has one value. If the same ballot arrives again, its value is the same, even if it is a new object.
    if (this.#accepted?.ballot !== ballot) this.#accepted = { ballot, value }
    return true
  }
}
