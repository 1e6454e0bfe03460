import type { ReportedChange, View, ViewCause, ViewChange } from '../../base/types.js'

/** An observer asks every second, and several views can pass in that time. */
const CHANGES_MAX = 8
/** Room for the names in one change. A report is a single packet. */
const NAMES_BYTES_MAX = 200
const NAME_OVERHEAD_BYTES = 6

const utf8 = new TextEncoder()

/** Why the last views of this member's lineage came about, for its reports. */
export class RecentChanges {
  #lineage: string | undefined
  /** The newest first. */
  #changes: (Omit<ReportedChange, 'ageMs'> & { readonly atMs: number })[] = []

  add({ lineage, id, members }: View, change: ViewChange, nowMs: number): void {
    const isNewLineage = lineage !== this.#lineage
    const hadView = this.#lineage !== undefined
    if (isNewLineage) this.#changes = []
    this.#lineage = lineage
    // To a joiner everyone is new. The members that were there report the change.
    if (change.stayed.length === 0 && members.length > 1) return
    const start = !isNewLineage ? null : id === 1 && !hadView ? 'founded' : 'continued'
    const latest = { view: id, size: members.length, atMs: nowMs, ...causeOf(change, start) }
    this.#changes = [latest, ...this.#changes].slice(0, CHANGES_MAX)
  }

  report(nowMs: number): ReportedChange[] {
    return this.#changes.map(({ atMs, ...change }) => ({ ...change, ageMs: Math.max(0, Math.round(nowMs - atMs)) }))
  }
}

function causeOf({ departures, joined, promoted }: ViewChange, start: ViewCause['start']): ViewCause {
  const all = [
    ...departures.map(({ member, reason }) => ({ name: member.name, change: reason })),
    ...joined.map(({ name }) => ({ name, change: 'joined' as const })),
    ...promoted.map(({ name }) => ({ name, change: 'promoted' as const })),
  ]
  let room = NAMES_BYTES_MAX
  const members = all.filter(({ name }) => {
    if (room > 0) room -= NAME_OVERHEAD_BYTES + utf8.encode(name).length
    return room > 0
  })
  return { start, members, omitted: all.length - members.length }
}
