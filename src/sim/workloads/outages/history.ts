import { majorityOf } from '../../cluster/options.js'
import { traceLine } from '../../workload.js'

/** What the oracle and the checkers know about the deployment. */
export interface OutageScope {
  /** The number of servers, witnesses included. */
  readonly servers: number
  /** How the members state it: with `servers`, with `expect` and `quorumMin` of a majority, or not at all. */
  readonly size: 'servers' | 'quorumMin' | 'none'
  readonly hasLogs: boolean
  /** Members that lack the rules of recovery take part in a rolling upgrade, so views may lack seats. */
  readonly isMixed: boolean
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
  | {
      type: 'start'
      host: string
      name: string
      role: HostRole
      disk?: string | undefined
      isOld: boolean
      lacksRecovery: boolean
    }
  | { type: 'stop'; how: string }
  | { type: 'view'; lineage: string; id: number; voters: readonly string[]; others: readonly string[] }
  | { type: 'excluded' }
  | { type: 'pause'; ms: number }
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
  | { type: 'error'; code: string; message: string }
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
  | { type: 'note'; text: string }

export type OutageRecord<T extends OutageObservation['type'] = OutageObservation['type']> = Extract<
  OutageObservation,
  { type: T }
> & {
  readonly atMs: number
  /** Such as `a#2`, the second process of the host a. */
  readonly process: string
}

export type OutageCall = OutageRecord<'call'> & { readonly outcome: OutageRecord<'return' | 'reject'> | undefined }

/** The time after one outage. */
export interface Aftermath {
  readonly calm: OutageRecord<'calm'>
  readonly deadline: OutageRecord<'deadline'>
  readonly judged: OutageRecord<'judged'>
}

/** Everything that happened in one run, in order. */
export class OutageHistory {
  readonly scope: OutageScope
  readonly entries: readonly OutageRecord[]
  readonly calls: ReadonlyMap<number, OutageCall>
  /** The entries by type, and by type and process. */
  readonly #byType = new Map<string, OutageRecord[]>()

  constructor(scope: OutageScope, entries: readonly OutageRecord[]) {
    this.scope = scope
    this.entries = entries
    for (const entry of entries)
      for (const key of [entry.type, `${entry.type} ${entry.process}`]) {
        if (!this.#byType.has(key)) this.#byType.set(key, [])
        this.#byType.get(key)!.push(entry)
      }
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

  /** The entries of one type, of one process or of all. */
  all<T extends OutageRecord['type']>(type: T, process?: string): readonly OutageRecord<T>[] {
    return (this.#byType.get(process === undefined ? type : `${type} ${process}`) ?? []) as unknown as OutageRecord<T>[]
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

  /** When the process stopped, or Infinity if it did not. */
  stopMs(process: string): number {
    return this.all('stop', process)[0]?.atMs ?? Infinity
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

  lines(): string[] {
    return this.entries.map(entry => traceLine(entry.atMs, entry.process, this.#describe(entry)))
  }

  /** Names a call, such as `write 17`. */
  nameOf(call: number): string {
    return `${this.calls.get(call)?.op} ${call}`
  }

  #describe(entry: OutageRecord): string {
    switch (entry.type) {
      case 'start':
        return `starts as ${entry.role} ${entry.name}${entry.disk ? ` with ${entry.disk}` : ''}${entry.isOld ? ', old release' : ''}`
      case 'stop':
        return `stops: ${entry.how}`
      case 'view':
        return `view ${entry.id} of ${entry.lineage.slice(0, 4)}: ${[...entry.voters, ...entry.others.map(name => `(${name})`)].join(' ')}`
      case 'excluded':
        return 'is excluded'
      case 'pause':
        return `pauses for ${entry.ms} ms`
      case 'store':
        return `${entry.as === 'view' ? 'stores' : 'votes for'} ${describeView(entry.view)}`
      case 'synced':
        return `has the view with the tag ${entry.tag} on disk`
      case 'call':
        return `calls ${this.nameOf(entry.call)}`
      case 'return':
        return `${this.nameOf(entry.call)} returns`
      case 'reject':
        return `${this.nameOf(entry.call)} rejects with ${entry.code}: ${entry.message}`
      case 'apply':
        return `applies write ${entry.write}`
      case 'copy':
        return `gets the map [${entry.writes.join(' ')}]`
      case 'discarded':
        return `discards the map [${entry.writes.join(' ')}]`
      case 'read':
        return `has the map [${entry.writes.join(' ')}]${entry.messages ? ` and the messages [${entry.messages.join(' ')}]` : ''}`
      case 'grant':
        return `holds the lock, token ${entry.token}`
      case 'release':
        return 'releases the lock'
      case 'waiting':
        return `waits (${[entry.reason, ...entry.members].join(' ')}): ${entry.remedy}`
      case 'warning':
        return `warns ${entry.code}: ${entry.text}`
      case 'error':
        return `error ${entry.code}: ${entry.message}`
      case 'power':
        return `host ${entry.host} is ${entry.isOn ? 'up' : 'down'}`
      case 'disk':
        return `disk ${entry.disk} is ${entry.state}`
      case 'network':
        return entry.isHealthy ? 'the network heals' : 'the network has faults'
      case 'calm':
        return 'CALM: the faults have ended'
      case 'deadline':
        return 'the time for the group ends'
      case 'judged':
        return 'the time for its members ends'
      case 'note':
        return entry.text
    }
  }
}

export const votes = ({ role }: { readonly role: HostRole }): boolean => role === 'server' || role === 'witness'

function describeView({ lineage, era, id, tag, isProvisional, members, seats, formerSeats }: StoredView): string {
  const short = (ids: readonly string[]) => ids.map(seat => seat.slice(0, 4)).join(' ')
  const names = members.map(
    ({ name, voter, seat }) => `${voter ? name : `(${name})`}${seat ? `:${short([seat])}` : ''}`,
  )
  return [
    `${isProvisional ? 'provisional ' : ''}view ${id} of ${lineage.slice(0, 4)}, era ${era}, tag ${tag}: ${names.join(' ')}`,
    ...(seats ? [`seats ${short(seats)}`] : []),
    ...(formerSeats ? [`former seats ${short(formerSeats)}`] : []),
  ].join('; ')
}
