import type { DepartureReason, MemberMeta } from '../../../src/base/types.js'
import { type ProcessObservation, type Recorded, WorkloadHistory } from '../../cluster/history.js'

/** The name of the lock that the members contend for. Shards have numbers or other names. */
export const LOCK = 'lock'

export interface SeenMember {
  readonly name: string
  readonly incarnation: string
  readonly meta?: MemberMeta | undefined
}

/** The one change that leads from one calm state to the next. */
export type ShardsStep = 'join' | 'leave' | 'crash' | 'start of work' | 'end of work' | 'contest'

/** What an application does or sees. */
export type ShardsObservation =
  | ProcessObservation
  | { type: 'start'; meta: MemberMeta | undefined }
  | { type: 'leave' }
  /** The member is excluded, or its lineage has ended. */
  | { type: 'separated' }
  | {
      type: 'view'
      lineage: string
      id: number
      self: string
      members: readonly SeenMember[]
      departures: readonly (SeenMember & { reason: DepartureReason })[]
      /** Whether the member came to this view directly from its previous one. */
      hasStayed: boolean
    }
  /** The member calls `shards`, or aborts that call. */
  | { type: 'work'; isOn: boolean }
  /** `term` identifies the lease, and `members` lists the incarnations in the holder's view. */
  | {
      type: 'grant'
      term: number
      name: string
      token: bigint
      lineage: string
      self: string
      members: readonly string[]
    }
  /** The signal of the lease has aborted, or the lock is released. */
  | { type: 'revoke'; term: number }
  /** The work under that lease has stopped. */
  | { type: 'finish'; term: number }
  | { type: 'call'; call: number; ifAvailable: boolean }
  | { type: 'return'; call: number; outcome: 'held' | 'taken' | 'failed' }
  /** One change follows, on a healthy network. `process` is the one that changes. */
  | { type: 'step'; step: ShardsStep }
  /** All hosts have run on a healthy network for long enough. */
  | { type: 'calm' }

export type ShardsRecord<T extends ShardsObservation['type'] = ShardsObservation['type']> = Recorded<
  ShardsObservation,
  T
>

export interface ShardsScope {
  readonly shards: readonly string[]
  /** Logs or `servers` make leases exclusive across lineages. */
  readonly isExclusive: boolean
}

export class ShardsHistory extends WorkloadHistory<ShardsObservation> {
  readonly scope: ShardsScope

  constructor(scope: ShardsScope, entries: readonly ShardsRecord[]) {
    super(entries)
    this.scope = scope
  }
}

/** Who works and who holds which lease, at one point of a history. */
export class Ownership {
  readonly workers = new Set<string>()
  /** By term: the leases whose signals have not aborted, and those whose work has not stopped. */
  readonly held = new Map<number, ShardsRecord<'grant'>>()
  readonly running = new Map<number, ShardsRecord<'grant'>>()

  /** Yields each entry with the state just before it. */
  static *along({ entries }: ShardsHistory): Generator<[ShardsRecord, Ownership]> {
    const ownership = new Ownership()
    for (const entry of entries) {
      yield [entry, ownership]
      ownership.apply(entry)
    }
  }

  apply(entry: ShardsRecord): void {
    const { type, process } = entry
    if (type === 'work' && entry.isOn) this.workers.add(process)
    else if (type === 'work' || type === 'leave' || type === 'stop') this.workers.delete(process)
    if (type === 'grant') for (const leases of [this.held, this.running]) leases.set(entry.term, entry)
    else if (type === 'revoke') this.held.delete(entry.term)
    else if (type === 'finish') this.running.delete(entry.term)
    else if (type === 'stop')
      for (const leases of [this.held, this.running])
        for (const [term, grant] of leases) if (grant.process === process) leases.delete(term)
  }

  /** The process that owns each shard. */
  get owners(): Map<string, string> {
    return new Map(
      [...this.held.values()].filter(({ name }) => name !== LOCK).map(({ name, process }) => [name, process]),
    )
  }

  /** The number of shards that each worker owns. */
  get counts(): Map<string, number> {
    const owners = [...this.owners.values()]
    return new Map([...this.workers].map(worker => [worker, owners.filter(owner => owner === worker).length]))
  }

  get isBalanced(): boolean {
    const counts = [...this.counts.values()]
    return Math.max(...counts) - Math.min(...counts) <= 1
  }

  /** Returns the shards that no worker owns, provided that there are workers. */
  unowned(shards: readonly string[]): string[] {
    const { owners, workers } = this
    return workers.size === 0 ? [] : shards.filter(shard => !workers.has(owners.get(shard) ?? ''))
  }
}
