import { invariant } from '../../base/errors.js'
import type { Vote } from './acceptor.js'
import { type Ballot, NO_BALLOT } from './ballot.js'
import type { Electorate } from './quorum.js'

/**
 * One ballot at its proposer ("Paxos Made Simple", 2.2; steps 1, 3 and 5 of "The Part-Time Parliament", 2.3).
 *
 *      Prepare ▶ ◀ promised ... until isPromised: earlier ballots can no longer choose any value except `bound`
 *      propose
 *      Accept  ▶ ◀ accepted ... until isChosen: `proposed` is the decision, forever
 *
 * The caller must pass only answers that belong to this ballot.
 */
export class Proposer<V> {
  readonly ballot: Ballot
  readonly #electorate: Electorate
  readonly #promised = new Set<number>()
  readonly #accepted = new Set<number>()
  /** The latest vote that came with a promise. */
  #latest: Vote<V> | null = null
  #proposal: { readonly value: V } | null = null

  constructor(ballot: Ballot, electorate: Electorate) {
    const voters = electorate.acceptors
    invariant(ballot > NO_BALLOT, 'a ballot needs a number')
    invariant(new Set(voters).size === voters.length, 'a voter has one vote')
    this.ballot = ballot
    this.#electorate = electorate
  }

  /**
   * Voter `id` has promised this ballot.
   * @param accepted  its latest vote before that
   */
  onPromise(id: number, accepted: Vote<V> | null): void {
    // A later promise had no influence on the proposed value, and may contain votes of this very ballot.
    if (this.#proposal !== null || !this.#electorate.acceptors.includes(id)) return
    this.#promised.add(id)
    if (accepted !== null && accepted.ballot > (this.#latest?.ballot ?? NO_BALLOT)) this.#latest = accepted
  }

  /** A quorum of the voters has promised. */
  get isPromised(): boolean {
    return this.#electorate.isQuorum(id => this.#promised.has(id))
  }

  /**
   * The value that must be proposed because it may have been chosen: that of the latest vote among the promises
   * ("Paxos Made Simple", P2c).
   * Null: the proposer is free to choose. The value is final only once a quorum has promised.
   */
  get bound(): V | null {
    return this.#latest === null ? null : this.#latest.value
  }

  /** Phase 2a. It may be repeated with the same value. */
  propose(value: V): void {
    invariant(this.isPromised, 'nothing is proposed before a quorum has promised')
    invariant(this.#proposal === null || this.#proposal.value === value, 'a ballot has one value')
    invariant(this.bound === null || this.bound === value, 'what may have been chosen is proposed again')
    this.#proposal = { value }
  }

  get proposed(): V | null {
    return this.#proposal === null ? null : this.#proposal.value
  }

  /** Voter `id` has voted in this ballot. */
  onAccepted(id: number): void {
    if (this.#proposal !== null) this.#accepted.add(id)
  }

  /** Whether voter `id` is known to have voted in this ballot. */
  hasVoted(id: number): boolean {
    return this.#accepted.has(id)
  }

  /** A quorum of the voters has voted: `proposed` is decided. */
  get isChosen(): boolean {
    return this.#electorate.isQuorum(id => this.#accepted.has(id))
  }
}
