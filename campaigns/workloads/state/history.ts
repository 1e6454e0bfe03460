import { type ProcessObservation, type Recorded, WorkloadHistory } from '../../cluster/history.js'

/** `map` is a ReplicatedMap, and `list` a custom replicated state. */
export const STATES = ['map', 'list'] as const
export type StateName = (typeof STATES)[number]

const WRITES = ['set', 'add', 'update', 'append', 'append-unsafe'] as const
export type StateOperation = (typeof WRITES)[number] | 'join' | 'leave' | 'open' | 'lock' | 'runOnce' | 'acceptLoss'

/**
 * What an application does or sees. Each write stores the number of its call, so the content of a copy is a list of
 * such numbers.
 */
export type StateObservation =
  | ProcessObservation
  /** `servers` overrides the `quorumMin` of the scope, because an operator may change it. */
  | { type: 'start'; role: 'member' | 'witness'; servers?: number | undefined }
  | { type: 'view'; lineage: string; id: number; voters: readonly string[]; others: readonly string[] }
  | { type: 'call'; call: number; op: StateOperation; state?: StateName; key?: string }
  /** `won`: the result of `add` or `runOnce`. */
  | { type: 'return'; call: number; won?: boolean }
  | { type: 'reject'; call: number; code: string; message: string }
  | { type: 'apply'; state: StateName; write: number }
  | { type: 'copy'; state: StateName; why: 'opened' | 'replaced' | 'final'; writes: readonly number[] }
  | { type: 'discarded'; state: StateName; writes: readonly number[] }
  | { type: 'close'; state: StateName }
  | { type: 'grant'; name: string; token: bigint }
  | { type: 'release'; name: string; token: bigint }
  | { type: 'waiting'; reason: string; remedy: string }
  | { type: 'warning'; code: string | undefined; text: string }
  /** A rejecting firewall begins to divide the hosts. All of them record the same `id`. */
  | { type: 'firewall'; id: number; isInside: boolean }
  /** The process still runs after the network has healed and the group has had time to settle. */
  | { type: 'end' }
  /** The group has not settled in time, although all hosts ran on a healed network. */
  | { type: 'unsettled' }

export type StateRecord<T extends StateObservation['type'] = StateObservation['type']> = Recorded<StateObservation, T>

/** The options of a group that determine the scope of its guarantees. */
export interface StateScope {
  readonly hosts: number
  readonly hasLogs: boolean
  readonly quorumMin: number
  /** See `hasAllStakeholders`. */
  readonly hasAllStakeholders?: boolean
  /** The group has `servers` and no logs, and none of its members runs an older release. */
  readonly keepsMaps?: boolean
  readonly options?: { readonly expect?: number | undefined }
}

/** A call and its outcome. */
export interface StateCall extends StateRecord<'call'> {
  readonly outcome: StateRecord<'return' | 'reject'> | undefined
}

/** The observations of all processes of a run, in the order of simulated time. */
export class StateHistory extends WorkloadHistory<StateObservation> {
  readonly scope: StateScope
  readonly calls: ReadonlyMap<number, StateCall>
  readonly #views = new Map<StateRecord, StateRecord<'view'> | undefined>()

  constructor(scope: StateScope, entries: readonly StateRecord[]) {
    super(entries)
    this.scope = scope
    const views = new Map<string, StateRecord<'view'>>()
    for (const entry of entries) {
      if (entry.type === 'view') views.set(entry.process, entry)
      this.#views.set(entry, views.get(entry.process))
    }
    const outcomes = new Map([...this.all('return'), ...this.all('reject')].map(entry => [entry.call, entry]))
    this.calls = new Map(this.all('call').map(entry => [entry.call, { ...entry, outcome: outcomes.get(entry.call) }]))
  }

  /** The view of the entry's process at that time. */
  viewAt(entry: StateRecord): StateRecord<'view'> | undefined {
    return this.#views.get(entry)
  }

  lineageAt(entry: StateRecord): string | undefined {
    return this.viewAt(entry)?.lineage
  }

  /** Whether a call is a safe write that has reported success. */
  isConfirmed(write: number): boolean {
    const call = this.calls.get(write)
    if (call?.outcome?.type !== 'return' || call.outcome.won === false) return false
    return isWrite(call) && call.op !== 'append-unsafe'
  }

  finalCopies(state: StateName): StateRecord<'copy'>[] {
    return this.all('copy').filter(copy => copy.why === 'final' && copy.state === state)
  }

  /** How long the process was paused within a period. */
  pausedMs(process: string, fromMs: number, toMs: number): number {
    const overlap = ({ atMs, ms }: StateRecord<'pause'>) =>
      Math.max(0, Math.min(toMs, atMs + ms) - Math.max(fromMs, atMs))
    return this.all('pause', process).reduce((sum, pause) => sum + overlap(pause), 0)
  }

  /** Whether leases and winners at these two entries must exclude each other. */
  areExclusive(first: StateRecord, second: StateRecord): boolean {
    const { hosts, hasLogs, quorumMin } = this.scope
    return hasLogs || quorumMin > hosts / 2 || this.lineageAt(first) === this.lineageAt(second)
  }

  /** Names a call, such as `add 17 (map slot-2)`. */
  nameOf(call: number): string {
    const { op = 'write', state, key } = this.calls.get(call) ?? {}
    const subject = [state, key].filter(Boolean).join(' ')
    return `${op} ${call}${subject && ` (${subject})`}`
  }
}

export const isWrite = ({ op }: StateCall): boolean => (WRITES as readonly string[]).includes(op)
