// Rules such as T3 are defined in docs/internals/commit.md.

import { invariant } from '../../base/errors.js'
import { evictOldest } from '../../base/recent.js'
import { type Decision, departureOf, type Outcome, outcomeOf, type Protocol } from './decision.js'
import { isBusy, type Site, siteOf, type TransactionEntry } from './entry.js'
import { OUTCOMES_KEPT, RecentOutcomes, type SavedOutcomes } from './recent-outcomes.js'

/** proto/payloads.md specifies the effect of each. */
export type TableOperation =
  | [kind: 'open', session: string, isParticipant: boolean]
  | [kind: 'retire']
  | [kind: 'left', name: string, session: string]
  | [kind: 'begin', id: string, protocol: Protocol, participants: string[], parts: Uint8Array, isChosen?: true]
  | [kind: 'yes', ids: string[]]
  | [kind: 'decide', id: string, decision: Decision]
  | [kind: 'done', ids: string[]]
  | [kind: 'heuristic', id: string, detail: string]
  | [kind: 'dismiss', id: string]
  | [kind: 'lost', id: string]
  | [kind: 'forget', name: string]
  | [kind: 'restore', id: string, protocol: Protocol, caller: string, participants: string[], decision: Decision | null]

export type OperationOf<Kind> = Extract<TableOperation, [Kind, ...unknown[]]>

export interface OperationSender {
  readonly name: string
  readonly incarnation: string
}

/** A member that has the table open. */
export interface Registration {
  readonly incarnation: string
  readonly session: string
  isParticipant: boolean
}

export interface TableObserver {
  onBegun(entry: TransactionEntry, begin: OperationOf<'begin'>): void
  /** The transaction never began, because these members are not participants. */
  onRejected(id: string, caller: string, missing: string[]): void
  /** The table already knows the id of a *begin*. */
  onRepeated(id: string, caller: string): void
  onDecided(entry: TransactionEntry): void
  onDeviated(entry: TransactionEntry, site: Site): void
  /** The outcome of an orphaned transaction cannot be determined. */
  onLost(id: string): void
  /** A site of an undecided transaction is gone. */
  onDeparted(entry: TransactionEntry, name: string): void
  onOrphaned(entry: TransactionEntry): void
  onMalformed(): void
}

export type SavedTable = [
  members: Map<string, Registration>,
  entries: TransactionEntry[],
  outcomes?: SavedOutcomes,
  losses?: Losses,
]

/** How often the table has lost changes, and the latest ids whose outcomes may have been in them. */
type Losses = [count: number, ids: string[]]

/**
 * The transactions of one name, as a function of the operations in total order. With the protocol `group` the table
 * itself counts the votes. For the other protocols it is the stable storage of their start and decision records.
 */
export class TransactionTable {
  /** By name, in order of seniority. */
  readonly members: Map<string, Registration>
  /** By id, oldest first. */
  readonly entries: Map<string, TransactionEntry>
  readonly finished: RecentOutcomes
  /** Ids that may have been decided either way. Only a *restore* with a decision brings one back. */
  readonly lost: Set<string>
  lossCount: number
  /** Local to this copy. */
  observer: TableObserver | undefined
  /** Local to this copy: the transactions that `noteLoss` has removed, until the member has reported them. */
  readonly unreported: TransactionEntry[] = []
  #token = 0n

  constructor([members, entries, outcomes, [lossCount, lost] = [0, []]]: SavedTable = [new Map(), []]) {
    this.members = members
    this.entries = new Map(entries.map(entry => [entry.id, entry]))
    this.finished = new RecentOutcomes(outcomes)
    this.lost = new Set(lost)
    this.lossCount = lossCount
  }

  save(): SavedTable {
    const saved: SavedTable = [this.members, [...this.entries.values()], this.finished.save()]
    if (this.lossCount + this.lost.size > 0) saved[3] = [this.lossCount, [...this.lost]]
    return saved
  }

  /** T13: the changes that this copy lacks may have decided whatever it holds as undecided. */
  noteLoss(): void {
    this.lossCount++
    for (const entry of this.entries.values()) {
      if (entry.decision !== null) continue
      this.#lose(entry.id)
      this.unreported.push(entry)
    }
  }

  /** Whether the transaction is unfinished, or its outcome is still kept. */
  knows(id: string): boolean {
    return this.entries.has(id) || this.finished.get(id) !== undefined
  }

  /** Undefined if the transaction is undecided or unknown. */
  outcome(id: string): Outcome | undefined {
    const decision = this.entries.get(id)?.decision
    return decision ? outcomeOf(decision) : this.finished.get(id)
  }

  /** The operations that end the sessions of members outside a view. They give the view a place in the log. */
  departures(view: readonly OperationSender[]): TableOperation[] {
    return [...this.members]
      .filter(([, { incarnation }]) => !view.some(member => member.incarnation === incarnation))
      .map(([name, { session }]) => ['left', name, session])
  }

  apply(operation: TableOperation, { name, incarnation }: OperationSender, token: bigint): void {
    this.#token = token
    switch (operation[0]) {
      case 'open':
        // T3: the new session has not prepared what the former one was asked to.
        this.#depart(name)
        return void this.members.set(name, { incarnation, session: operation[1], isParticipant: operation[2] })
      case 'left':
        return this.members.get(operation[1])?.session === operation[2] ? this.#depart(operation[1]) : undefined
      case 'forget':
        return this.#forget(operation[1])
      case 'dismiss':
        return this.#dismiss(operation[1])
      case 'restore':
        return this.#restore(operation, name)
    }
    const registration = this.members.get(name)
    if (registration?.incarnation !== incarnation) return
    switch (operation[0]) {
      case 'retire':
        registration.isParticipant = false
        return
      case 'begin':
        return this.#begin(operation, name)
      case 'yes':
        for (const id of operation[1]) this.#onYes(id, name)
        return
      case 'done':
        for (const id of operation[1]) this.#onDone(id, name)
        return
      case 'heuristic':
        return this.#deviate(operation, name)
      case 'lost':
        if (!this.entries.get(operation[1])?.isOrphan || this.outcome(operation[1]) !== undefined) return
        this.#lose(operation[1])
        return this.observer?.onLost(operation[1])
      case 'decide': {
        const entry = this.entries.get(operation[1])
        if (entry?.isOrphan === false && siteOf(entry, name) !== undefined) this.#decide(entry, operation[2])
      }
    }
  }

  #begin(begin: OperationOf<'begin'>, caller: string): void {
    const [, id, protocol, participants, , isChosen] = begin
    // T14: an id runs once. A generated one is new, and looking it up would cost a twentieth of a transaction.
    const isPast = isChosen && (this.finished.get(id) !== undefined || this.lost.has(id))
    if (isPast || this.entries.has(id)) return this.observer?.onRepeated(id, caller)
    const missing = participants.filter(name => !this.members.get(name)?.isParticipant)
    if (missing.length > 0) return this.observer?.onRejected(id, caller, missing)
    // The most senior participant leads the termination.
    const ranked =
      protocol === 'group' ? participants : [...this.members.keys()].filter(name => participants.includes(name))
    const entry = this.#add(id, protocol, caller, ranked, false)
    this.observer?.onBegun(entry, begin)
  }

  #add(
    id: string,
    protocol: Protocol,
    caller: string,
    participants: readonly string[],
    isOrphan: boolean,
  ): TransactionEntry {
    const sites = [newSite(caller, participants.includes(caller), isOrphan)]
    for (const name of participants) if (name !== caller) sites.push(newSite(name, true, isOrphan))
    const entry: TransactionEntry = { id, protocol, sites, isOrphan, decision: null, token: 0n }
    this.entries.set(id, entry)
    return entry
  }

  #onYes(id: string, name: string): void {
    const entry = this.entries.get(id)
    if (entry?.protocol !== 'group') return
    const site = siteOf(entry, name)
    if (site === undefined || site.isGone) return
    site.hasVoted = true
    if (entry.sites.every(hasVoted)) this.#decide(entry, 'committed')
  }

  #onDone(id: string, name: string): void {
    const entry = this.entries.get(id)
    if (!entry?.decision) return
    const site = siteOf(entry, name)
    if (site !== undefined) site.isDone = true
    // The resource has found its part again.
    if (site?.heuristic !== undefined) delete site.heuristic
    this.#finish(entry)
  }

  #deviate([, id, detail]: OperationOf<'heuristic'>, name: string): void {
    const entry = this.entries.get(id)
    const site = entry?.decision ? siteOf(entry, name) : undefined
    if (!isBusy(site)) return
    site!.heuristic = detail
    this.observer?.onDeviated(entry!, site!)
  }

  #dismiss(id: string): void {
    const entry = this.entries.get(id)
    if (entry === undefined) return
    for (const site of entry.sites) {
      site.isDone ||= site.heuristic !== undefined
      delete site.heuristic
    }
    this.#finish(entry)
  }

  #lose(id: string): void {
    this.entries.delete(id)
    evictOldest(this.lost.add(id), OUTCOMES_KEPT)
  }

  #decide(entry: TransactionEntry, decision: Decision): void {
    if (entry.decision !== null) return
    invariant(this.entries.get(entry.id) === entry, 'the decision on a finished transaction never changes')
    entry.decision = decision
    entry.token = this.#token
    this.observer?.onDecided(entry)
    this.#finish(entry)
  }

  /** T5: a participant that is away finds the outcome however late it returns. */
  #finish({ id, decision, sites }: TransactionEntry): void {
    if (decision === null || !sites.every(isDone)) return
    if (this.entries.delete(id)) this.finished.add(id, outcomeOf(decision))
  }

  #depart(name: string): void {
    if (!this.members.delete(name)) return
    for (const entry of this.entries.values()) {
      const site = siteOf(entry, name)
      if (site === undefined || site.isGone || entry.decision !== null) continue
      site.isGone = true
      const lacksVote = entry.protocol === 'group' && !site.hasVoted
      // After a total failure nobody can lead. There is no decision record, so no site has committed.
      const lacksLeader = entry.protocol === 'three-phase' && entry.sites.every(({ isGone }) => isGone)
      if (lacksVote || lacksLeader) this.#decide(entry, departureOf(name))
      else this.observer?.onDeparted(entry, name)
    }
  }

  #forget(name: string): void {
    if (this.members.has(name)) return
    for (const entry of this.entries.values()) {
      const site = siteOf(entry, name)
      if (site === undefined) continue
      site.isDone = true
      if (entry.isOrphan) this.#onUnaware(entry, site)
      else if (entry.protocol === 'two-phase' && site === entry.sites[0]) this.#decide(entry, departureOf(name))
      this.#finish(entry)
    }
  }

  #restore([, id, protocol, caller, participants, decision]: OperationOf<'restore'>, name: string): void {
    if (this.finished.get(id) !== undefined || (decision === null && this.lost.has(id))) return
    this.lost.delete(id)
    const known = this.entries.get(id)
    const entry = known ?? this.#add(id, protocol, caller, participants, true)
    if (decision !== null) return this.#decide(entry, decision)
    const site = siteOf(entry, name)
    if (entry.isOrphan && site !== undefined) this.#onUnaware(entry, site)
    if (known === undefined) this.observer?.onOrphaned(entry)
  }

  /** An orphaned transaction aborts once it is certain that no participant has committed it. */
  #onUnaware(entry: TransactionEntry, site: Site): void {
    site.hasVoted = true
    if (entry.sites.every(hasVoted)) this.#decide(entry, departureOf(entry.sites[0].name))
  }
}

function newSite(name: string, hasPart: boolean, isGone: boolean): Site {
  return { name, hasPart, hasVoted: !hasPart, isDone: !hasPart, isGone }
}

const hasVoted = (site: Site): boolean => site.hasVoted
const isDone = (site: Site): boolean => site.isDone
