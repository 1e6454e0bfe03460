import type { Group, Sent, View } from 'tutti'

/** An event outside the group's sequence of messages and views, with the position in that sequence that it follows. */
interface DeferredEvent {
  readonly events: number
  readonly lineage: string
  readonly view: number
  readonly write: () => void
}

/**
 * Keeps events such as `blocked` at their place among the messages and views of a pipe. If the reader is slow, such an
 * event waits until the messages and views that happened before it are written.
 */
export class DeferredEvents {
  readonly #group: Pick<Group, 'stats' | 'view'>
  readonly #waiting: DeferredEvent[] = []
  /** Whether all messages and views that the group has delivered are written. */
  isUpToDate = true
  /** Number of written events of the group's sequence, views not included. */
  #written = 0
  /** The last view that was written, and the lineages of all written views. */
  #view: View | null = null
  readonly #lineages = new Set<string>()

  constructor(group: Pick<Group, 'stats' | 'view'>) {
    this.#group = group
  }

  get isWaiting(): boolean {
    return this.#waiting.length > 0
  }

  /** Calls `write` as soon as the messages and views before this event are written. */
  add(write: () => void): void {
    if (this.isUpToDate) return write()
    const { messagesIn, exclusions, merges } = this.#group.stats()
    const { lineage, id: view } = this.#group.view
    this.#waiting.push({ events: messagesIn + exclusions + merges, lineage, view, write })
    this.writeDue()
  }

  /** Called when a message or another event of the group's sequence has been written. */
  onEventWritten(): void {
    this.#written++
  }

  onViewWritten(view: View): void {
    this.#view = view
    this.#lineages.add(view.lineage)
  }

  /** Whether that view, or a later one, is written. */
  hasWritten({ lineage, view }: Pick<Sent, 'lineage' | 'view'>): boolean {
    if (this.#view?.lineage === lineage) return view <= this.#view.id
    return this.#lineages.has(lineage)
  }

  /** Writes the waiting events whose predecessors are all written. */
  writeDue(): void {
    for (let next = this.#waiting[0]; next !== undefined; next = this.#waiting[0]) {
      if (next.events > this.#written || !this.hasWritten(next)) return
      this.#waiting.shift()
      next.write()
    }
  }

  writeAll(): void {
    for (const { write } of this.#waiting.splice(0)) write()
  }
}
