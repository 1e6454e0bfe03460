import type { ReplicaSnapshot } from '../../log/checkpoint-state.js'
import type { TurnBudget } from '../../runtime/turn-budget.js'
import { applyChange, type ChangeFaults, type EncodedChange, type IndexedState, replaying } from './machine.js'
import type { Machine } from './options.js'
import { restore } from './snapshot.js'

/** What a message does to a state. */
export type LoggedEvent = { readonly name: string; readonly index: number } & (
  | { readonly kind: 'change'; readonly change: EncodedChange }
  | { readonly kind: 'drop' }
  | { readonly kind: 'initial'; readonly parts: readonly Uint8Array[] }
)

export interface LoggedState extends IndexedState {
  /** The log has no trace of it, so it is the result of `initial`. */
  readonly isNew?: true
}

/** Computes one state from its snapshot in a checkpoint, and from its events in the log. */
export class StateBuilder {
  readonly machine: Machine
  readonly #faults: ChangeFaults
  readonly #budget: TurnBudget
  readonly #applied: (change: unknown) => void
  #loaded: IndexedState | undefined
  #dropIndex = 0

  constructor(machine: Machine, faults: ChangeFaults, budget: TurnBudget, applied: (change: unknown) => void) {
    this.machine = replaying(machine)
    this.#faults = faults
    this.#budget = budget
    this.#applied = applied
  }

  /** Begins with a snapshot, unless the state has begun already. */
  async begin({ index, chunks }: Omit<ReplicaSnapshot, 'name'>): Promise<void> {
    this.#loaded ??= { index, ...(await restore(this.machine, chunks, this.#budget)) }
  }

  take(event: LoggedEvent): Promise<void> | void {
    if (event.kind === 'initial') return this.begin({ index: this.#dropIndex, chunks: event.parts })
    if (event.kind === 'change') {
      this.#loaded ??= { state: this.machine.initial(), index: this.#dropIndex }
      this.#applied(applyChange(this.machine, this.#loaded, event.change, this.#faults))
    } else if (event.index > (this.#loaded?.index ?? 0)) {
      this.#loaded = undefined
      this.#dropIndex = event.index
    }
  }

  end(): LoggedState {
    return this.#loaded ?? { state: this.machine.initial(), index: this.#dropIndex, isNew: true }
  }
}
