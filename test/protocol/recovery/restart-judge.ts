import { isQuorum, type View } from './restart-log.js'
import type { Process } from './restart-process.js'

/** Watches a run from outside and keeps the first fault. */
export class Judge {
  fault: string | null = null
  founded = 0
  readonly #confirmed: number[] = []
  readonly #wereLive = new Set<View>()
  #born = 0

  constructor(readonly processes: readonly Process[]) {}

  get count(): number {
    return this.#confirmed.length
  }

  isLive(view: View): boolean {
    return isQuorum(view, life => this.processes.some(process => process.life === life && process.view === view))
  }

  entered(view: View, history: readonly number[]): void {
    if (view.born === 0) {
      view.born = ++this.#born
      if (view.over.length > 0) this.founded++
    }
    if (history.length !== view.base.length || history.some((id, index) => id !== view.base[index]))
      this.#fail(`a member enters view ${view.id} with another history`)
    if (new Set(history).size < history.length) this.#fail('a message occurs twice')
    this.#look()
  }

  decided(view: View, next: View): void {
    if (view.next !== null && view.next !== next) this.#fail(`two views follow view ${view.id}`)
    view.next = next
  }

  /** A sender confirms the first `count` messages of the history. */
  confirmed(view: View, count: number): void {
    for (let index = 0; index < count; index++) {
      const id = view.base[index] ?? view.sequence[index - view.base.length]
      if (this.#confirmed[index] === id) continue
      if (this.#confirmed[index] !== undefined)
        this.#fail(`message ${index} was confirmed as ${this.#confirmed[index]} and ${id}`)
      this.#confirmed[index] = id
      for (const later of this.#wereLive)
        if (later.born > view.born && later.base[index] !== id)
          this.#fail(`view ${later.id} lacks message ${id}, confirmed late in view ${view.id}`)
    }
  }

  /** Only a member that enters a view can complete a quorum. */
  #look(): void {
    const live = new Set<View>()
    for (const { view } of this.processes) if (view !== null && !live.has(view) && this.isLive(view)) live.add(view)
    for (const view of live) {
      if (!this.#wereLive.has(view)) {
        this.#wereLive.add(view)
        const lost = this.#confirmed.findIndex((id, index) => view.base[index] !== id)
        if (lost >= 0) this.#fail(`view ${view.id} lacks the confirmed message ${this.#confirmed[lost]}`)
      }
      for (const other of live)
        if (other.root !== view.root && other.next === null && view.next === null)
          this.#fail(`views ${view.id} and ${other.id} live at the same time`)
    }
  }

  #fail(fault: string): void {
    this.fault ??= fault
  }
}
