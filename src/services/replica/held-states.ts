import type { TuttiError } from '../../base/errors.js'
import type { StateSize } from '../machines/state-size.js'
import type { BudgetedStates } from '../memory/budget.js'
import type { OpenState, StateRegistry } from './open-state.js'

/** Connects the open states of a crash-tolerant member with its memory budget. */
export class HeldStates implements BudgetedStates {
  readonly #open: ReadonlyMap<string, OpenState>
  readonly #registry: StateRegistry

  constructor(open: ReadonlyMap<string, OpenState>, registry: StateRegistry) {
    this.#open = open
    this.#registry = registry
  }

  get sizes(): Map<string, StateSize> {
    const sizes = new Map<string, StateSize>()
    for (const [name, { copy }] of this.#open) if (copy.machine.sizeOf) sizes.set(name, copy.size!)
    return sizes
  }

  get transientBytes(): number {
    const { log } = this.#registry
    if (log === undefined) return 0
    const isReplaying = log.isCompacting || this.#registry.copies().some(({ isLoading }) => isLoading)
    return isReplaying ? Number.POSITIVE_INFINITY : log.closedCopies.bytes + log.stash.bytes
  }

  get hasCopies(): boolean {
    return this.#open.size > 0
  }

  onFull(isFull: boolean): void {
    this.#registry.quota.onFull(isFull)
  }

  /** The group relies on the copies of its servers, which the quota protects instead. */
  onExhausted(name: string, error: TuttiError): void {
    const { context, log } = this.#registry
    if (log !== undefined || context.self.voter) return
    const state = this.#open.get(name)!
    state.copy.free()
    state.fail(error)
  }

  onShrunk(): void {
    this.#registry.log?.requestCheckpoint()
  }
}
