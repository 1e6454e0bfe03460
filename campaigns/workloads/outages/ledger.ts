import type { OutageHistory, StoredView } from './history.js'

/** The disk behind each vote, or undefined for a member that has stored nothing. */
export type VotingDisks = readonly (string | undefined)[]

/** Positive if `a` follows `b`. */
export const compareStored = (a: StoredView, b: StoredView): number => a.era - b.era || a.id - b.id

/** Which views the disks of a run have, and which disks these views give a vote. */
export class DiskLedger {
  readonly #history: OutageHistory
  /** The disk of each incarnation, and of each seat. */
  readonly #disks = new Map<string, string>()
  /** The views that members have installed in the group's lineage, from the oldest to the newest. */
  readonly #installed: readonly StoredView[]

  constructor(history: OutageHistory) {
    this.#history = history
    const stores = history.all('store')
    for (const { process, incarnation } of stores) this.#disks.set(incarnation, history.startOf(process).disk!)
    for (const { incarnation, seat } of stores.flatMap(({ view }) => view.members)) {
      const disk = this.#disks.get(incarnation)
      if (seat !== undefined && disk !== undefined) this.#disks.set(seat, disk)
    }
    // Lineages that were founded apart end before the first write.
    const [first] = history.confirmed('write')
    const lineage = first && history.viewAt(first.process, first.outcome.atMs)?.lineage
    const installed = stores.filter(({ as, view }) => as === 'view' && view.lineage === lineage)
    this.#installed = installed.map(({ view }) => view).sort(compareStored)
  }

  /** Undefined if the group has not been founded. */
  get newest(): StoredView | undefined {
    return this.#installed.at(-1)
  }

  /** The newest view that one of these disks certainly has, and all later ones that are decided or may be. */
  viewsKnownTo(disks: ReadonlySet<string>): StoredView[] {
    const history = this.#history
    const tags = history
      .all('synced')
      .flatMap(({ process, tag }) => (disks.has(history.startOf(process).disk!) ? tag : []))
    const known = this.#installed.findLast(({ tag }) => tags.includes(tag)) ?? this.newest!
    return history
      .all('store')
      .map(({ view }) => view)
      .filter(view => view.lineage === known.lineage && (view.tag === known.tag || compareStored(view, known) > 0))
  }

  /**
   * The seats of a view; undefined if it needs none. If it lacks seats that it should have, they are those of the last
   * view in which all servers voted.
   */
  seatsOf(view: StoredView): VotingDisks | undefined {
    const { size, servers } = this.#history.scope
    if (view.seats !== undefined) return view.seats.map(seat => this.#disks.get(seat))
    if (size !== 'servers') return undefined
    const full = this.#installed.findLast(
      each => compareStored(each, view) <= 0 && this.votersOf(each).length >= servers,
    )
    return full && this.votersOf(full).slice(0, servers)
  }

  formerSeatsOf(view: StoredView): VotingDisks | undefined {
    return view.formerSeats?.map(seat => this.#disks.get(seat))
  }

  /** The disks of the voters, in order of seniority. */
  votersOf({ members }: StoredView): VotingDisks {
    return members.filter(({ voter }) => voter).map(({ incarnation }) => this.#disks.get(incarnation))
  }
}
