import type { Decision } from '../../protocol/commit/decision.js'
import { namesOf, type Site, type TransactionEntry } from '../../protocol/commit/entry.js'
import { ThreePhaseCommit } from '../../protocol/commit/three-phase.js'
import { type CommitStep, STEPS, TwoPhaseCommit } from '../../protocol/commit/two-phase.js'
import { MessageFormat, number, text } from '../formats.js'
import { isDecision } from '../machines/transactions.js'

/** `session` is the receiver's, and `index` that of the last change in the sender's table. */
export type StepMessage = [kind: 'step', name: string, session: string, index: number, id: string, step: CommitStep]

export const STEP_FORMAT = new MessageFormat<StepMessage>({
  step: [text, text, number, text, value => STEPS.some(step => step === value) || isDecision(value)],
})

export interface CoordinationOutput {
  send(to: string, id: string, step: CommitStep): void
  announce(id: string, decision: Decision): void
}

/** The undecided two- and three-phase transactions of one session. */
export class Coordination {
  readonly machines = new Map<string, TwoPhaseCommit>()
  /** The index of the last change that this session has applied. */
  index = 0
  readonly #output: CoordinationOutput
  /** A tell can overtake the *begin* of its transaction. */
  #early: [from: string, message: StepMessage][] = []

  constructor(output: CoordinationOutput) {
    this.#output = output
  }

  begin({ id, protocol, sites }: TransactionEntry, self: Site): void {
    const machine = new (protocol === 'two-phase' ? TwoPhaseCommit : ThreePhaseCommit)(self.name, namesOf(sites), {
      send: (to, step) => this.#output.send(to, id, step),
      announce: decision => this.#output.announce(id, decision),
    })
    this.machines.set(id, machine)
    if (!self.hasPart) machine.vote()
  }

  receive(from: string, message: StepMessage): void {
    const [, , , index, id, step] = message
    if (index > this.index) this.#early.push([from, message])
    else this.machines.get(id)?.receive(from, step)
  }

  advance(index: number): void {
    this.index = index
    for (const [from, message] of this.#early.splice(0)) this.receive(from, message)
  }
}
