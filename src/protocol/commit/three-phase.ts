// Rules such as P1 are defined in docs/internals/commit.md.

import { departureOf } from './decision.js'
import { type CommitStep, TwoPhaseCommit } from './two-phase.js'

/**
 * Three-phase commit at one site. No site commits before all live ones are precommitted, so the survivors of a crash
 * can decide from their own states. That holds only if suspicions are true: two sides of a partition can disagree.
 */
export class ThreePhaseCommit extends TwoPhaseCommit {
  /** Rank of the latest leader that has asked for this site's state. */
  #leaderRank = 0

  override receive(from: string, step: CommitStep): void {
    const rank = this.sites.indexOf(from)
    if (step === 'ask') this.#leaderRank = Math.max(this.#leaderRank, rank)
    if (step !== 'precommit') return super.receive(from, step)
    // P1: a later leader may abort because of the state that this site has reported.
    if (rank < this.#leaderRank || this.phase !== 'following') return
    // P3: the leader would wait for the acknowledgement for ever.
    if (this.decision !== undefined) return this.output.send(from, this.decision)
    this.state = 'precommitted'
    this.output.send(from, 'ack')
  }

  protected override onCollected(): void {
    if (this.phase === 'acks') return this.decide('committed')
    const states = [this.state, ...this.peers.map(site => this.answers.get(site))]
    if (this.phase === 'states' && !states.includes('precommitted')) return this.decide(departureOf(this.sites[0]))
    // P2: if this leader committed now and crashed, the next one might find only ready sites, and abort.
    this.state = 'precommitted'
    this.collect('acks', 'precommit')
    this.advance()
  }
}
