import { messageOf, stateError, TuttiError } from '../../base/errors.js'
import type { StoredSnapshot } from '../../protocol/byzantine/storage/snapshot-store.js'
import type { Machine } from '../machines/contract.js'
import type { StateSize } from '../machines/state-size.js'
import { CustomMachine, mayReply } from '../replica/custom-machine.js'
import { type ResultSlot, sharingDecoder } from '../replica/machine.js'
import { NewStateCheck } from '../replica/new-state-check.js'
import { type Inspection, Replica, type ReplicaBackend } from '../replica/replica.js'
import { decodeResult, failedResult } from '../replica/writes/results.js'
import { CopySnapshots, type SnapshotHost } from './copy-snapshots.js'
import { agreedOrigin, costOfApplying, decodeChange, stateAfter, stateAt } from './replay.js'
import { guarded, type Steps } from './scheduler.js'
import { treeEncodingAt } from './snapshot-codec.js'
import type { SourceChange } from './snapshot-keeper.js'
import { type StoredChange, type TableState, versionOf } from './state-table.js'

/** This member's snapshot at the version that the table asks for. */
export interface SnapshotCandidate extends StoredSnapshot {
  stage: 'new' | 'attested' | 'certified'
}

export interface CopyHost extends Omit<ReplicaBackend<unknown, unknown>, 'state' | 'inspect'>, SnapshotHost {
  resolve(change: StoredChange): SourceChange
}

/** A copy that is being built. */
interface Load {
  /** The changes since the base. Those that arrive during the load are added. */
  readonly changes: SourceChange[]
  applied: number
  /** The state that the application sees until the new one has reached the place at which the load began. */
  former: { readonly state: unknown } | undefined
  readonly done: PromiseWithResolvers<void>
}

/** The application's copy of a stored state. */
export class LocalCopy {
  readonly replica: Replica<unknown, unknown>
  snapshots: CopySnapshots | undefined
  candidate: SnapshotCandidate | undefined
  /** By index: the calls of this member whose changes are delivered. */
  readonly callers = new Map<number, ResultSlot>()
  readonly machine: Machine
  readonly #host: CopyHost
  readonly #newStateCheck: NewStateCheck
  /** Senders of a change that was rejected. A faulty one must not fill the operator's log. */
  readonly #reported = new Set<string>()
  #load: Load | undefined
  #state: unknown
  #version = 0
  #disputedVersion = 0
  #isClosed = false

  constructor(name: string, machine: Machine, host: CopyHost) {
    const state = (): unknown => (this.#load?.former === undefined ? this.#state : this.#load.former.state)
    const inspect = (): Inspection | undefined =>
      this.#load === undefined && !this.#isClosed
        ? {
            machine,
            place: `${this.#version}`,
            dialect: { tree: host.stored() && treeEncodingAt(this.#version + 1, host.stored()!.graphVersion) },
          }
        : undefined
    this.replica = new Replica(name, { send: host.send, close: host.close, state, inspect })
    this.machine = machine
    this.#host = host
    this.#newStateCheck = new NewStateCheck(machine)
  }

  /** Undefined if the copy has all changes. */
  get loading(): Promise<void> | undefined {
    return this.#load?.done.promise
  }

  /** Undefined unless the state keeps its size. */
  get size(): StateSize | undefined {
    return this.#state === undefined ? undefined : this.machine.sizeOf?.(this.#state)
  }

  get mayReply(): boolean {
    return mayReply(this.machine)
  }

  /** Reports, once for each version, that other members have another snapshot. */
  dispute(version: number): void {
    if (version <= this.#disputedVersion) return
    this.#disputedVersion = version
    const problem = `this member's snapshot of ${this.replica.name} differs from the snapshots of the other members`
    const remedy = 'Make sure that `initial`, `apply` and `snapshot` are deterministic, and the same at all members'
    this.#host.reporter.alert(new TuttiError('ERR_TUTTI_STATE', `${problem}. ${remedy}`))
  }

  /** Builds the copy from scratch. Rejects with a TuttiError if the application cannot restore it. */
  load(): Promise<void> {
    const { base, baseVersion, changes } = this.#host.basis()
    const former = this.#load?.former ?? { state: this.#state }
    const load = { changes, applied: 0, former, done: this.#load?.done ?? Promise.withResolvers<void>() }
    this.#load = load
    this.#version = baseVersion
    this.candidate = undefined
    this.snapshots?.cancel()
    this.snapshots = new CopySnapshots(this.replica.name, this.machine, this.#host, baseVersion)
    const steps = this.#build(load, base, changes.length)
    const problem = base === null ? 'has no valid initial value' : 'cannot be restored'
    const failed = (cause: unknown): void =>
      load.done.reject(stateError(`the replicated state ${this.replica.name} ${problem}`, cause))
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
    const machine = this.machine
    const sharing = machine.sizeOf && { ...machine, decoder: () => sharingDecoder(machine, load.former?.state) }
    this.#state = yield* stateAt(sharing ?? machine, base)
    const isNew = base === null && load.changes.length === 0
    if (isNew) this.#newStateCheck.checkInitial(this.#state)
    this.#newStateCheck.onLoaded(isNew)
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
    return costOfApplying(change)
  }

  #apply(source: SourceChange, isLive: boolean): void {
    const [from, index, bytes] = source
    const origin = agreedOrigin(source, this.#version)
    const caller = this.callers.get(index)
    const custom = this.machine instanceof CustomMachine ? this.machine : undefined
    if (custom !== undefined) custom.wantsResult = caller !== undefined
    try {
      const change = decodeChange(this.machine, bytes)
      this.#state = stateAfter(this.machine, this.#state, change, origin, source)
      const error = isLive ? this.#newStateCheck.checkChange(this.#state) : undefined
      if (caller !== undefined) caller.result = error ? { error } : custom && decodeResult(custom.result)
      // A change from a faulty member must not end the process.
      if (error !== undefined) this.#host.reporter.alert(error)
      if (isLive) this.#emit(() => this.replica.onChange(change, { ...origin, from }))
    } catch (error) {
      if (caller !== undefined) caller.result = failedResult(error)
      if (this.#reported.has(from.incarnation)) return
      this.#reported.add(from.incarnation)
      const problem = `the replicated state ${this.replica.name} has rejected a change by ${from.name}`
      this.#host.reporter.warn('TUTTI_BAD_CHANGE', `${problem}: ${messageOf(error)}`)
    }
  }

  #snapshotIfDue(): void {
    this.snapshots!.onReached(this.#state, this.#version)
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
}
