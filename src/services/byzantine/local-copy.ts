import { type Deferred, deferred } from '../../base/async.js'
import { messageOf, stateError, TuttiError } from '../../base/errors.js'
import type { StoredSnapshot } from '../../protocol/byzantine/snapshot-store.js'
import type { Reporter } from '../../runtime/context.js'
import { isKey, MAP_MACHINE } from '../machines/map.js'
import { packChange, unpackState } from '../msgpack/index.js'
import { CustomMachine, mayReply } from '../replica/custom-machine.js'
import type { ResultSlot } from '../replica/machine.js'
import type { Machine } from '../replica/options.js'
import { type Inspection, Replica, type ReplicaBackend } from '../replica/replica.js'
import { decodeResult, failedResult } from '../replica/results.js'
import { guarded, type Scheduler, type Steps } from './scheduler.js'
import { BYZANTINE_ENCODING, decodeSnapshot, encodeSnapshot, ITEM_COST, partsOf } from './snapshot-codec.js'
import type { CopyBasis, SourceChange } from './snapshot-keeper.js'
import { type StoredChange, type TableState, versionOf } from './state-table.js'

export const encodeChange = (change: unknown): Uint8Array => packChange(change, { forOldMembers: false })

/** A change is decoded, encoded again and applied. */
const APPLY_SLOWDOWN = 2

/** This member's snapshot at the version that the table asks for. */
export interface SnapshotCandidate extends StoredSnapshot {
  stage: 'new' | 'attested' | 'certified' | 'disputed'
}

export interface CopyHost extends Omit<ReplicaBackend<unknown, unknown>, 'state' | 'inspect'> {
  readonly reporter: Reporter
  readonly scheduler: Scheduler
  resolve(change: StoredChange): SourceChange
  needsSnapshot(version: number): boolean
  /** The work on a snapshot has ended. `snapshot` is undefined if it had no result. */
  snapshotted(snapshot: StoredSnapshot | undefined): void
}

/** A copy that is being built. */
interface Load {
  /** The changes since the base. Those that arrive during the load are added. */
  readonly changes: SourceChange[]
  applied: number
  /** The state that the application sees until the new one has reached the place at which the load began. */
  former: { readonly state: unknown } | undefined
  readonly done: Deferred<void>
}

/** The application's copy of a stored state. */
export class LocalCopy {
  readonly replica: Replica<unknown, unknown>
  candidate: SnapshotCandidate | undefined
  /** By index: the calls of this member whose changes are delivered. */
  readonly callers = new Map<number, ResultSlot>()
  readonly #machine: Machine
  readonly #host: CopyHost
  /** Senders of a change that was rejected. A faulty one must not fill the operator's log. */
  readonly #reported = new Set<string>()
  /** The versions whose snapshots are being made. */
  readonly #encoding = new Set<number>()
  #load: Load | undefined
  #state: unknown
  #version = 0
  #snapshotVersion = 0
  #isClosed = false

  constructor(name: string, machine: Machine, host: CopyHost) {
    const state = (): unknown => (this.#load?.former === undefined ? this.#state : this.#load.former.state)
    const inspect = (): Inspection | undefined =>
      this.#load === undefined && !this.#isClosed
        ? { machine, place: `${this.#version}`, tree: BYZANTINE_ENCODING }
        : undefined
    this.replica = new Replica(name, { send: host.send, close: host.close, state, inspect })
    this.#machine = machine
    this.#host = host
  }

  /** Undefined if the copy has all changes. */
  get loading(): Promise<void> | undefined {
    return this.#load?.done.promise
  }

  get mayReply(): boolean {
    return mayReply(this.#machine)
  }

  isEncoding(version: number): boolean {
    return this.#encoding.has(version)
  }

  /** Builds the copy from scratch. Rejects with a TuttiError if the application cannot restore it. */
  load({ base, baseVersion, changes }: CopyBasis): Promise<void> {
    const former = this.#load?.former ?? { state: this.#state }
    const load = { changes, applied: 0, former, done: this.#load?.done ?? deferred<void>() }
    this.#load = load
    this.#version = baseVersion
    const steps = this.#build(load, base, changes.length)
    const failed = (cause: unknown): void => load.done.reject(this.#failure('cannot be restored', cause))
    this.#host.scheduler.start(guarded(steps, () => this.#load === load, failed))
    return load.done.promise
  }

  /** Ends a load. The application keeps the state that it has seen. */
  close(): void {
    this.#isClosed = true
    if (this.#load?.former !== undefined) this.#state = this.#load.former.state
    this.#load?.done.resolve()
    this.#load = undefined
  }

  /** Applies and emits the changes that the copy lacks. */
  follow(stored: TableState): void {
    const load = this.#load
    if (this.candidate?.version !== stored.target) this.candidate = undefined
    if (load?.former === undefined) this.#snapshotIfDue()
    if (load !== undefined) {
      const known = this.#version + load.changes.length - load.applied
      for (const change of stored.changes.slice(known - stored.baseVersion)) {
        load.changes.push(this.#host.resolve(change))
        // Otherwise a load might never catch up.
        if (load.former === undefined && this.#load === load) this.#step(load.changes[load.applied++], true)
      }
      return
    }
    while (this.#version < versionOf(stored))
      this.#step(this.#host.resolve(stored.changes[this.#version - stored.baseVersion]), true)
  }

  /** @param silent  the number of changes that are applied without an event, before the event `replaced` */
  *#build(load: Load, base: Uint8Array | null, silent: number): Steps {
    this.#state = base === null ? this.#machine.initial() : yield* decodeSnapshot(this.#machine, base)
    while (load.applied < silent) yield this.#step(load.changes[load.applied++], false)
    load.former = undefined
    this.#emit(() => this.replica.emit('replaced', this.#state))
    yield 0
    this.#snapshotIfDue()
    while (load.applied < load.changes.length) yield this.#step(load.changes[load.applied++], true)
    this.#load = undefined
    load.done.resolve()
  }

  /** Applies one change, and returns its cost. */
  #step(change: SourceChange, isLive: boolean): number {
    this.#version++
    this.#apply(change, isLive)
    this.#snapshotIfDue()
    return APPLY_SLOWDOWN * (change[2].length + ITEM_COST)
  }

  #apply([from, index, bytes]: SourceChange, isLive: boolean): void {
    const origin = { from, index, token: BigInt(index), version: this.#version }
    const caller = this.callers.get(index)
    const custom = this.#machine instanceof CustomMachine ? this.#machine : undefined
    if (custom !== undefined) custom.wantsResult = caller !== undefined
    try {
      const change = this.#decodeChange(bytes)
      const next = this.#machine.apply(this.#state, change, origin)
      if (next !== undefined) this.#state = next
      if (caller !== undefined) caller.result = custom && decodeResult(custom.result)
      if (isLive) this.#emit(() => this.replica.emit('change', change, origin))
    } catch (error) {
      if (caller !== undefined) caller.result = failedResult(error)
      if (this.#reported.has(origin.from.incarnation)) return
      this.#reported.add(origin.from.incarnation)
      const problem = `the replicated state ${this.replica.name} has rejected a change by ${origin.from.name}`
      this.#host.reporter.warn('TUTTI_BAD_CHANGE', `${problem}: ${messageOf(error)}`)
    }
  }

  /** A faulty sender skips the checks of `send`. A value that no snapshot can hold must not get into the state. */
  #decodeChange(bytes: Uint8Array): unknown {
    const decoded = unpackState(bytes)
    const canonical = encodeChange(decoded)
    const change = Buffer.compare(canonical, bytes) === 0 ? decoded : unpackState(canonical)
    if (this.#machine.apply !== MAP_MACHINE.apply) return change
    const { set, delete: deleted, clear } = change as Record<string, unknown>
    if (!isKey(set) && !isKey(deleted) && clear !== true) throw new TypeError('the key is not a primitive')
    return change
  }

  #snapshotIfDue(): void {
    const version = this.#version
    if (version <= this.#snapshotVersion || !this.#host.needsSnapshot(version)) return
    const failed = (cause: unknown): void => this.#host.reporter.alert(this.#failure('has no snapshot', cause))
    this.#snapshotVersion = version
    try {
      const steps = guarded(
        encodeSnapshot(partsOf(this.#machine, this.#state)),
        () => this.#host.needsSnapshot(version),
        failed,
      )
      this.#encoding.add(version)
      this.#host.scheduler.start(this.#snapshot(version, steps))
    } catch (cause) {
      failed(cause)
    }
  }

  *#snapshot(version: number, steps: Steps<Pick<StoredSnapshot, 'bytes' | 'digest'> | undefined>): Steps {
    const encoded = yield* steps
    this.#encoding.delete(version)
    this.#host.snapshotted(encoded && { name: this.replica.name, version, length: encoded.bytes.length, ...encoded })
  }

  /** A value from a faulty member can make a listener throw, which must not end the process. */
  #emit(emit: () => void): void {
    try {
      emit()
    } catch (cause) {
      const message = `a listener of the replicated state ${this.replica.name} threw`
      this.#host.reporter.alert(new TuttiError('ERR_TUTTI_LISTENER', message, { cause }))
    }
  }

  #failure(what: string, cause: unknown): TuttiError {
    return stateError(`the replicated state ${this.replica.name} ${what}`, cause)
  }
}
