import { traceLine } from '../../workload.js'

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
  /** `servers` overrides the `quorumMin` of the scope, because an operator may change it. */
  | { type: 'start'; role: 'member' | 'witness' | 'old release'; servers?: number | undefined }
  | { type: 'stop'; how: string }
  | { type: 'pause'; ms: number }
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
  | { type: 'reform' }
  | { type: 'error'; message: string }
  /** The process still runs after the network has healed and the group has had time to settle. */
  | { type: 'end' }
  /** The group has not settled in time, although all hosts ran on a healed network. */
  | { type: 'unsettled' }
  /** A note for people, which the checkers ignore. */
  | { type: 'note'; text: string }

/** `process` is the name of a host and the number of its start, such as `b#2`. */
export type StateRecord<T extends StateObservation['type'] = StateObservation['type']> = Readonly<
  Extract<StateObservation, { type: T }> & { atMs: number; process: string }
>

/** The options of a group that determine the scope of its guarantees. */
export interface StateScope {
  readonly hosts: number
  readonly hasLogs: boolean
  readonly quorumMin: number
  /** Whether members of a release before 0.3 take part. */
  readonly isMixed?: boolean
  readonly options?: { readonly expect?: number | undefined }
}

/** A call and its outcome. */
export interface StateCall extends StateRecord<'call'> {
  readonly outcome: StateRecord<'return' | 'reject'> | undefined
}

/** The observations of all processes of a run, in the order of simulated time. */
export class StateHistory {
  readonly scope: StateScope
  readonly entries: readonly StateRecord[]
  readonly calls: ReadonlyMap<number, StateCall>
  readonly #views = new Map<StateRecord, StateRecord<'view'> | undefined>()
  readonly #byType = new Map<string, StateRecord[]>()

  constructor(scope: StateScope, entries: readonly StateRecord[]) {
    this.scope = scope
    this.entries = entries
    const views = new Map<string, StateRecord<'view'>>()
    for (const entry of entries) {
      if (entry.type === 'view') views.set(entry.process, entry)
      this.#views.set(entry, views.get(entry.process))
      if (!this.#byType.has(entry.type)) this.#byType.set(entry.type, [])
      this.#byType.get(entry.type)!.push(entry)
    }
    const outcomes = new Map([...this.all('return'), ...this.all('reject')].map(entry => [entry.call, entry]))
    this.calls = new Map(this.all('call').map(entry => [entry.call, { ...entry, outcome: outcomes.get(entry.call) }]))
  }

  /** The entries of one type, of one process or of all. */
  all<T extends StateRecord['type']>(type: T, process?: string): readonly StateRecord<T>[] {
    const entries = (this.#byType.get(type) ?? []) as unknown as StateRecord<T>[]
    return process === undefined ? entries : entries.filter(entry => entry.process === process)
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

  /** When the process stopped, or Infinity if it did not. */
  stopMs(process: string): number {
    return this.all('stop', process)[0]?.atMs ?? Infinity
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

  lines(): string[] {
    return this.entries.map(entry => traceLine(entry.atMs, entry.process, this.#describe(entry)))
  }

  /** Names a call, such as `add 17 (map slot-2)`. */
  nameOf(call: number): string {
    const { op = 'write', state, key } = this.calls.get(call) ?? {}
    const subject = [state, key].filter(Boolean).join(' ')
    return `${op} ${call}${subject && ` (${subject})`}`
  }

  #describe(entry: StateRecord): string {
    switch (entry.type) {
      case 'start':
        return `starts as ${entry.role}`
      case 'stop':
        return `stops: ${entry.how}`
      case 'pause':
        return `is paused for ${entry.ms} ms`
      case 'view':
        return `view ${entry.id} of ${entry.lineage.slice(0, 4)}: ${[...entry.voters, ...entry.others.map(name => `(${name})`)].join(' ')}`
      case 'call':
        return `calls ${this.nameOf(entry.call)}`
      case 'return':
        return `${this.nameOf(entry.call)} returns ${entry.won ?? ''}`.trimEnd()
      case 'reject':
        return `${this.nameOf(entry.call)} rejects with ${entry.code}: ${entry.message}`
      case 'apply':
        return `applies ${this.nameOf(entry.write)}`
      case 'copy':
        return `${entry.state} ${entry.why}: [${entry.writes.join(' ')}]`
      case 'discarded':
        return `${entry.state} discarded: [${entry.writes.join(' ')}]`
      case 'close':
        return `closes ${entry.state}`
      case 'grant':
        return `holds ${entry.name}, token ${entry.token}`
      case 'release':
        return `releases ${entry.name}`
      case 'waiting':
        return `waits (${entry.reason}): ${entry.remedy}`
      case 'warning':
        return `warns: ${entry.text}`
      case 'error':
        return `error: ${entry.message}`
      case 'reform':
        return 'calls reform'
      case 'end':
        return 'runs at the end'
      case 'unsettled':
        return 'the group has not settled'
      case 'note':
        return entry.text
    }
  }
}

export const isWrite = ({ op }: StateCall): boolean => (WRITES as readonly string[]).includes(op)
