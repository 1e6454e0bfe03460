import type { MemberReport, ViewCause } from 'tutti'
import { causeText } from '../../base/view-cause.js'

/** A view in the history of the group. */
export interface PastView {
  readonly lineage: string
  readonly id: number
  /** Number of its members. */
  readonly size: number
  /** When the view began, by the observer's `Date.now()`. If `cause` is null, this is when it was first reported. */
  readonly atMs: number
  /** Null if no member has reported the cause, because all of them joined with this view. */
  readonly cause: ViewCause | null
  /** The cause in words. */
  readonly text: string
}

const VIEWS_MAX = 100

/** The last views of a group, from the reports of its members. */
export class ViewHistory {
  readonly #views = new Map<string, PastView>()

  /** @param nowMs  the time of day */
  add({ place, changes = [], health }: MemberReport, nowMs: number): void {
    // Members of a Byzantine group are never excluded. Its health shows their faults.
    if (place === null || health !== undefined) return
    const { lineage } = place
    for (const { view: id, size, ageMs, ...cause } of changes) {
      if (this.#views.get(`${lineage} ${id}`)?.cause) continue
      const atMs = Math.max(0, nowMs - ageMs)
      this.#views.set(`${lineage} ${id}`, { lineage, id, size, atMs, cause, text: causeText(cause) })
    }
    const { view: id, size } = place
    if (!this.#views.has(`${lineage} ${id}`))
      this.#views.set(`${lineage} ${id}`, { lineage, id, size, atMs: nowMs, cause: null, text: 'cause not reported' })
    if (this.#views.size > VIEWS_MAX)
      for (const old of this.views.slice(VIEWS_MAX)) this.#views.delete(`${old.lineage} ${old.id}`)
  }

  /** The newest first. */
  get views(): PastView[] {
    // The times come from different members, and must not contradict the order within a lineage.
    const nextAtMs = new Map<string, number>()
    const byId = [...this.#views.values()].sort((a, b) => b.id - a.id)
    const views = byId.map(view => {
      const atMs = Math.min(view.atMs, nextAtMs.get(view.lineage) ?? view.atMs)
      nextAtMs.set(view.lineage, atMs)
      return { ...view, atMs }
    })
    return views.sort((a, b) => b.atMs - a.atMs)
  }
}
