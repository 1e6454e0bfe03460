import { type ProcessObservation, type Recorded, WorkloadHistory } from '../../cluster/history.js'
import { majorityOf } from '../../cluster/options.js'

/** What the oracle and the checkers know about the deployment. */
export interface OutageScope {
  /** The number of servers, witnesses included. */
  readonly servers: number
  /** How the members state it: with `servers`, with `expect` and `quorumMin` of a majority, or not at all. */
  readonly size: 'servers' | 'quorumMin' | 'none'
  readonly hasLogs: boolean
  /** See `hasAllStakeholders`. */
  readonly hasAllStakeholders?: boolean
}

/** A client and a joiner have `voter: false`. A joiner comes only to show that the group admits it. */
export type HostRole = 'server' | 'witness' | 'client' | 'joiner'
export type OutageOperation = 'join' | 'open' | 'write' | 'send' | 'lock' | 'leave'

/** A view in a log. */
export interface StoredView {
  readonly lineage: string
  readonly era: number
  readonly id: number
  readonly tag: number
  readonly isProvisional: boolean
  readonly members: readonly { name: string; incarnation: string; voter: boolean; seat?: string | undefined }[]
  readonly seats?: readonly string[] | undefined
  readonly formerSeats?: readonly string[] | undefined
}

/** What a process does and sees. Writes and messages are identified by the number of their call. */
export type OutageObservation =
  | ProcessObservation
  | { type: 'start'; host: string; name: string; role: HostRole; disk?: string | undefined }
  | { type: 'view'; lineage: string; id: number; voters: readonly string[]; others: readonly string[] }
  | { type: 'excluded' }
  /** Where the process listens: noted when it starts, and at the end of the network faults in which it has moved. */
  | { type: 'endpoint'; endpoint: string }
  /** The process appends a view to its log: one that it installs, or one for which it votes. */
  | { type: 'store'; as: 'view' | 'vote'; view: StoredView; incarnation: string }
  | { type: 'synced'; tag: number }
  | { type: 'call'; call: number; op: OutageOperation }
  | { type: 'return'; call: number }
  | { type: 'reject'; call: number; code: string; message: string }
  | { type: 'apply'; write: number }
  | { type: 'copy'; writes: readonly number[] }
  | { type: 'discarded'; writes: readonly number[] }
  /** The state of a process that has shown since the last `calm` that it is in the group. */
  | { type: 'read'; writes: readonly number[]; messages?: readonly number[] | undefined }
  | { type: 'grant'; token: bigint; call: number; writes: readonly number[] }
  | { type: 'release' }
  | { type: 'waiting'; reason: string; members: readonly string[]; remedy: string }
  | { type: 'warning'; code: string; text: string }
  // The remaining observations come from the schedule.
  | { type: 'power'; host: string; isOn: boolean }
  | { type: 'disk'; disk: string; state: 'working' | 'hung' | 'full' }
  | { type: 'network'; isHealthy: boolean }
  /** The faults have ended: the network works, and nothing changes until `judged`. What is still down stays down. */
  | { type: 'calm' }
  /** The group has recovered, or the time for that is over. */
  | { type: 'deadline' }
  /** All processes are back in the group, or the time for that is over. */
  | { type: 'judged' }

export type OutageRecord<T extends OutageObservation['type'] = OutageObservation['type']> = Recorded<
  OutageObservation,
  T
>

export type OutageCall = OutageRecord<'call'> & { readonly outcome: OutageRecord<'return' | 'reject'> | undefined }

/** The time after one outage. */
export interface Aftermath {
  readonly calm: OutageRecord<'calm'>
  readonly deadline: OutageRecord<'deadline'>
  readonly judged: OutageRecord<'judged'>
}

/** Everything that happened in one run, in order. */
export class OutageHistory extends WorkloadHistory<OutageObservation> {
  readonly scope: OutageScope
  readonly calls: ReadonlyMap<number, OutageCall>

  constructor(scope: OutageScope, entries: readonly OutageRecord[]) {
    super(entries)
    this.scope = scope
    const outcomes = new Map([...this.all('return'), ...this.all('reject')].map(entry => [entry.call, entry]))
    this.calls = new Map(this.all('call').map(entry => [entry.call, { ...entry, outcome: outcomes.get(entry.call) }]))
  }

  /** The fewest voters that may confirm a write. */
  get quorumMin(): number {
    return this.scope.size === 'none' ? 1 : majorityOf(this.scope.servers)
  }

  get aftermaths(): Aftermath[] {
    const [calms, deadlines] = [this.all('calm'), this.all('deadline')]
    return this.all('judged').map((judged, i) => ({ calm: calms[i], deadline: deadlines[i], judged }))
  }

  /** The history as it was at that entry. */
  upTo(entry: OutageRecord): OutageHistory {
    return new OutageHistory(this.scope, this.entries.slice(0, this.entries.indexOf(entry) + 1))
  }

  /** The calls of one kind that have succeeded. */
  confirmed(op: OutageOperation): (OutageCall & { readonly outcome: OutageRecord<'return'> })[] {
    return [...this.calls.values()].flatMap(({ outcome, ...call }) =>
      call.op === op && outcome?.type === 'return' ? { ...call, outcome } : [],
    )
  }

  startOf(process: string): OutageRecord<'start'> {
    return this.all('start', process)[0]
  }

  /** The processes that run at that time. */
  running(atMs = Number.MAX_VALUE): OutageRecord<'start'>[] {
    return this.all('start').filter(start => start.atMs <= atMs && atMs < this.stopMs(start.process))
  }

  /** The last view that the process has installed by that time. */
  viewAt(process: string, atMs = Infinity): OutageRecord<'view'> | undefined {
    return this.all('view', process).findLast(view => view.atMs <= atMs)
  }

  /** Whether the process has a disk that is hung or full in the end. */
  hasBadDisk({ disk }: OutageRecord<'start'>): boolean {
    return (this.all('disk').findLast(entry => entry.disk === disk)?.state ?? 'working') !== 'working'
  }

  /** Whether the network had a fault at some moment of a period. */
  wasDisturbed(fromMs: number, toMs: number): boolean {
    const changes = this.all('network').filter(({ atMs }) => atMs <= toMs)
    return changes.some(({ isHealthy }, i) => !isHealthy && (changes[i + 1]?.atMs ?? Infinity) >= fromMs)
  }

  /** Names a call, such as `write 17`. */
  nameOf(call: number): string {
    return `${this.calls.get(call)?.op} ${call}`
  }
}

export const votes = ({ role }: { readonly role: HostRole }): boolean => role === 'server' || role === 'witness'
