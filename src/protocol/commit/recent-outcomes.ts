import type { Outcome } from './decision.js'

export const OUTCOMES_KEPT = 10_000

export type SavedOutcomes = [count: number, older: Map<string, Outcome>, newer: Map<string, Outcome>]

/**
 * The outcomes of the last OUTCOMES_KEPT transactions at least. Dropping a generation is cheaper than single entries.
 */
export class RecentOutcomes {
  /** Number of outcomes ever added. */
  count: number
  #older: Map<string, Outcome>
  #newer: Map<string, Outcome>

  constructor([count, older, newer]: SavedOutcomes = [0, new Map(), new Map()]) {
    this.count = count
    this.#older = older
    this.#newer = newer
  }

  get(id: string): Outcome | undefined {
    return this.#newer.get(id) ?? this.#older.get(id)
  }

  add(id: string, outcome: Outcome): void {
    this.#newer.set(id, outcome)
    if (++this.count % OUTCOMES_KEPT !== 0) return
    this.#older = this.#newer
    this.#newer = new Map()
  }

  ids(): string[] {
    return [...this.#older.keys(), ...this.#newer.keys()]
  }

  save(): SavedOutcomes {
    return [this.count, this.#older, this.#newer]
  }
}
