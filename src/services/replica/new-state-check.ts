// A snapshot cannot restore hidden contents, or an instance of a class that the machine does not list. That shows only
// when a member joins or restarts, often long after the program's first run. So a new state is checked at once.
//
// A state that exists already is never refused, because its only copies would be lost in a rolling restart. And only
// some members check a change, so the check must not alter the state or its recorded results.

import { messageOf, TuttiError } from '../../base/errors.js'
import type { Machine } from '../machines/contract.js'
import { findLoss } from '../msgpack/graph-writer.js'
import { CustomMachine } from './custom-machine.js'

/** The check takes a single turn, so it covers only the beginning of a huge initial state. */
const INITIAL_SLICES_MAX = 100
const CHANGES_MAX = 100
/** The changes of a larger state are not checked. */
const CHANGE_SLICES_MAX = 1

/** Finds what a snapshot cannot keep in the initial value and the first changes of a state. */
export class NewStateCheck {
  /** Undefined unless tutti encodes the state. */
  readonly #machine: CustomMachine | undefined
  #changesLeft = 0

  constructor(machine: Machine) {
    this.#machine = machine instanceof CustomMachine && machine.isPacked ? machine : undefined
  }

  /** @throws if the result of `initial` cannot be restored from a snapshot */
  checkInitial(state: unknown): void {
    if (this.#machine === undefined) return
    const { loss } = findLoss(state, INITIAL_SLICES_MAX, this.#machine.graphOptions)
    if (loss !== undefined) throw new Error(loss)
  }

  /** The copy has been loaded. @param isNew  the state has had no change */
  onLoaded(isNew: boolean): void {
    this.#changesLeft = isNew && this.#machine !== undefined ? CHANGES_MAX : 0
  }

  /** Checks the state after a delivered change, for as long as the state is new and small. Finds one error at most. */
  checkChange(state: unknown): TuttiError | undefined {
    if (this.#changesLeft === 0) return undefined
    let problem: string | undefined
    try {
      const { loss, isWhole } = findLoss(state, CHANGE_SLICES_MAX, this.#machine!.graphOptions)
      this.#changesLeft = isWhole ? this.#changesLeft - 1 : 0
      problem = loss
    } catch (error) {
      problem = messageOf(error)
    }
    if (problem === undefined) return undefined
    this.#changesLeft = 0
    const subject = `replicated state ${this.#machine!.name}`
    return new TuttiError('ERR_TUTTI_LISTENER', `${subject}: the change was applied, but now ${problem}`)
  }
}
