import { invariant } from '../../base/errors.js'
import { type Abort, type Decision, departureOf } from './decision.js'

/** `ready` is a yes. `ask` requests a site's state, which is `ready`, `precommitted` or the decision. */
export const STEPS = ['ready', 'ask', 'precommit', 'precommitted', 'ack'] as const
export type CommitStep = (typeof STEPS)[number] | Decision

export interface CommitOutput {
  send(to: string, step: CommitStep): void
  /** The leader sends the decision to all sites. */
  announce(decision: Decision): void
}

/**
 * Two-phase commit at one site, with cooperative termination. The first site is the coordinator and collects the votes.
 * A site that suspects all sites before it becomes the leader, and asks the others for their states.
 */
export class TwoPhaseCommit {
  decision: Decision | undefined
  protected state: 'initial' | 'ready' | 'precommitted' = 'initial'
  /** What this site collects as the leader. */
  protected phase: 'following' | 'votes' | 'states' | 'acks'
  protected readonly answers = new Map<string, CommitStep>()
  protected readonly sites: readonly string[]
  protected readonly output: CommitOutput
  readonly #self: string
  readonly #suspects = new Set<string>()

  constructor(self: string, sites: readonly string[], output: CommitOutput) {
    this.#self = self
    this.sites = sites
    this.output = output
    this.phase = self === sites[0] ? 'votes' : 'following'
  }

  /** The sites whose answers this one still awaits as the leader. */
  get awaited(): string[] {
    if (this.phase === 'following') return []
    const missing = this.peers.filter(site => !this.answers.has(site))
    return this.state === 'initial' ? [this.#self, ...missing] : missing
  }

  /** This site's vote: yes, unless there is a refusal. */
  vote(refusal?: Abort): void {
    if (this.decision !== undefined) return
    if (refusal === undefined) this.state = 'ready'
    else this.decide(refusal)
    if (this.phase === 'following') this.output.send(this.sites[0], refusal ?? 'ready')
    this.advance()
  }

  /** The coordinator can give up while votes are missing. */
  cancel(): void {
    if (this.phase === 'votes') this.decide(['cancelled', this.#self, ''])
  }

  receive(from: string, step: CommitStep): void {
    if (step === 'committed' || typeof step !== 'string') this.decide(step)
    else if (step === 'ask') this.output.send(from, this.#terminationState())
    else if ((step === 'ack') === (this.phase === 'acks')) this.answers.set(from, step)
    this.advance()
  }

  suspect(site: string): void {
    this.#suspects.add(site)
    if (this.phase === 'votes' && !this.answers.has(site)) this.decide(departureOf(site))
    if (this.phase === 'following' && this.sites.find(each => !this.#suspects.has(each)) === this.#self) this.#lead()
    this.advance()
  }

  protected get peers(): string[] {
    return this.sites.filter(site => site !== this.#self && !this.#suspects.has(site))
  }

  /** Every site that is not suspected has answered, and none has a decision. */
  protected onCollected(): void {
    // In the termination all survivors are ready, and the coordinator may have decided either way: they block.
    if (this.phase === 'votes') this.decide('committed')
  }

  protected collect(phase: 'states' | 'acks', request: CommitStep): void {
    invariant(this.decision === undefined, 'a decided transaction is never put to a vote again')
    this.phase = phase
    this.answers.clear()
    for (const site of this.peers) this.output.send(site, request)
  }

  protected advance(): void {
    if (this.phase !== 'following' && this.decision === undefined && this.awaited.length === 0) this.onCollected()
  }

  protected decide(decision: Decision): void {
    if (this.decision !== undefined) return
    this.decision = decision
    if (this.phase !== 'following') this.output.announce(decision)
  }

  #lead(): void {
    this.#terminationState()
    if (this.decision === undefined) return this.collect('states', 'ask')
    this.phase = 'states'
    this.output.announce(this.decision)
  }

  /** A site that has not voted when the termination begins aborts, and so never votes yes. */
  #terminationState(): CommitStep {
    if (this.state !== 'initial') return this.decision ?? this.state
    this.decide(departureOf(this.sites[0]))
    return this.decision!
  }
}
