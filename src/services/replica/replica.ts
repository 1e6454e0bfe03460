import { EventEmitter } from 'node:events'
import type { TuttiError } from '../../base/errors.js'
import { notConstructible } from '../../base/errors.js'
import { rejectUnknownOptions } from '../../base/unknown-options.js'
import type { AnyResult, ChangeOrigin, Machine } from '../machines/contract.js'
import type { ChangeOptions } from './change-options.js'
import { CHANGE_OPTIONS, takesUserOptions } from './option-checks.js'
import type { SnapshotDialect } from './snapshots/snapshot.js'

interface ReplicaEvents<State, Change> {
  /** A change has been applied. */
  change: [change: Change, origin: ChangeOrigin]
  /** This member was separated from the others, and has received their state in place of its own. */
  replaced: [state: State]
  /** The copy that this member has given up had changes that the group's state lacks. */
  discarded: [state: State]
  /** @internal A view has changed the state. */
  changedByView: []
  /** @internal The copy has ended. Not emitted in a Byzantine group. */
  closed: [error: TuttiError]
}

/** What it takes to compare a current copy with others. */
export interface Inspection {
  readonly machine: Machine
  /** Copies with the same place have applied the same changes. */
  readonly place: string
  /** Only in a Byzantine group, which stores a list of the parts, and so splits none. */
  readonly dialect?: SnapshotDialect
}

/** The copy behind a replica. */
export interface ReplicaBackend<State, Change> {
  state(): State
  send(change: Change, options: ChangeOptions): Promise<unknown>
  close(): void
  isCatchingUp?(): boolean
  expire?(): Promise<void> | undefined
  inspect(): Inspection | undefined
}

/** This member's copy of a replicated state; `group.replicate` creates it. */
export class Replica<State, Change, Result = AnyResult> extends EventEmitter<ReplicaEvents<State, Change>> {
  readonly name: string
  readonly #backend: ReplicaBackend<State, Change>
  readonly #takesUserOptions: boolean

  /** @internal */
  constructor(name: string, backend: ReplicaBackend<State, Change>) {
    if (typeof backend?.state !== 'function') throw notConstructible('Replica', 'await group.replicate(name, machine)')
    super()
    this.name = name
    this.#backend = backend
    this.#takesUserOptions = takesUserOptions(name)
  }

  /** This member's state, which may be a few milliseconds old. Do not change it. */
  get state(): State {
    return this.#backend.state()
  }

  /** @internal Whether the events are about what this member has missed. `replaced` follows them. */
  get isCatchingUp(): boolean {
    return this.#backend.isCatchingUp?.() ?? false
  }

  /** @internal See `MapExpiry.sweep`. */
  async expire(): Promise<void> {
    await this.#backend.expire?.()
  }

  /** @internal Undefined unless the copy is open and current. */
  get inspection(): Inspection | undefined {
    return this.#backend.inspect()
  }

  /** @internal A change has been applied. A map replaces this method, which saves it an event for each write. */
  onChange(change: Change, origin: ChangeOrigin): void {
    this.emit('change', change, origin)
  }

  /**
   * Changes the state at every member. Resolves with the value that `apply` has passed to `reply`, when this member has
   * applied the change and every member (with `confirm: 'majority'`, a majority of the servers) has received it. With
   * `safe: false` there is no result.
   */
  send(change: Change, options: ChangeOptions & { readonly safe: false }): Promise<void>
  send(change: Change, options?: ChangeOptions): Promise<Result>
  send(change: Change, options: ChangeOptions = {}): Promise<unknown> {
    try {
      if (this.#takesUserOptions) rejectUnknownOptions('replica.send', options, CHANGE_OPTIONS)
      return this.#backend.send(change, options)
    } catch (error) {
      return Promise.reject(error)
    }
  }

  /** Closes this member's copy. The other members keep theirs. */
  close(): void {
    this.#backend.close()
  }

  [Symbol.dispose](): void {
    this.close()
  }
}
