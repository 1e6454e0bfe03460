import { digestOf } from '../../byzantine/roster.js'
import { TuttiError } from '../../errors.js'
import type { Reporter } from '../../runtime/context.js'
import type { Member } from '../../types.js'
import { messageOf } from '../chunks.js'
import { isKey, MAP_MACHINE } from '../machines/map.js'
import { packChange, packState, unpackState } from '../msgpack/index.js'
import { decoderOf, type Machine, snapshotOf } from '../replica/machine.js'
import { Replica, type ReplicaBackend } from '../replica/replica.js'
import { type StoredChange, type StoredState, versionOf } from './state-table.js'

export const encodeChange = (change: unknown): Uint8Array => packChange(change, { forOldMembers: false })

/** This member's snapshot at the version that the table asks for. */
export interface Candidate {
  readonly version: number
  readonly bytes: Uint8Array
  readonly digest: string
  stage: 'new' | 'attested' | 'certified' | 'disputed'
}

/** The application's copy of a stored state. */
export class LocalCopy {
  readonly replica: Replica<unknown, unknown>
  candidate: Candidate | undefined
  readonly #machine: Machine
  readonly #senderOf: (sender: number) => Member
  readonly #reporter: Reporter
  /** Senders of a change that was rejected. A faulty one must not fill the operator's log. */
  readonly #reported = new Set<string>()
  #state: unknown
  #version = 0
  #snapshotVersion = 0

  constructor(
    name: string,
    machine: Machine,
    senderOf: (sender: number) => Member,
    reporter: Reporter,
    backend: Omit<ReplicaBackend<unknown, unknown>, 'state'>,
  ) {
    this.replica = new Replica(name, { ...backend, state: () => this.#state })
    this.#machine = machine
    this.#senderOf = senderOf
    this.#reporter = reporter
  }

  /** Builds the copy from scratch. @throws TuttiError if the application cannot restore it */
  load(stored: StoredState | undefined): void {
    try {
      this.#state = stored?.base == null ? this.#machine.initial() : this.#decode(stored.base)
    } catch (cause) {
      throw this.#failure('cannot be restored', cause)
    }
    this.#version = stored?.baseVersion ?? 0
    if (stored !== undefined) this.follow(stored, false)
    this.#emit(() => this.replica.emit('replaced', this.#state))
  }

  /** Applies the changes that the copy lacks. @param isLive  emit them */
  follow(stored: StoredState, isLive: boolean): void {
    if (this.candidate?.version !== stored.target) this.candidate = undefined
    for (;;) {
      if (this.#version === stored.target && this.#snapshotVersion < stored.target) this.#snapshot()
      if (this.#version === versionOf(stored)) return
      this.#apply(stored.changes[this.#version++ - stored.baseVersion], isLive)
    }
  }

  #decode(base: Uint8Array): unknown {
    const decoder = decoderOf(this.#machine)
    for (const part of unpackState<Uint8Array[]>(base)) decoder.write(part)
    return decoder.end()
  }

  #apply([sender, index, bytes]: StoredChange, isLive: boolean): void {
    const origin = { from: this.#senderOf(sender), index, token: BigInt(index), version: this.#version }
    try {
      const change = this.#decodeChange(bytes)
      const next = this.#machine.apply(this.#state, change, origin)
      if (next !== undefined) this.#state = next
      if (isLive) this.#emit(() => this.replica.emit('change', change, origin))
    } catch (error) {
      if (this.#reported.has(origin.from.incarnation)) return
      this.#reported.add(origin.from.incarnation)
      const problem = `the replicated state ${this.replica.name} has rejected a change by ${origin.from.name}`
      this.#reporter.warn('TUTTI_BAD_CHANGE', `${problem}: ${messageOf(error)}`)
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

  #snapshot(): void {
    this.#snapshotVersion = this.#version
    try {
      const bytes = packState(Array.from(snapshotOf(this.#machine, this.#state), part => new Uint8Array(part)))
      this.candidate = { version: this.#version, bytes, digest: digestOf(bytes), stage: 'new' }
    } catch (cause) {
      this.#reporter.alert(this.#failure('has no snapshot', cause))
    }
  }

  /** A value from a faulty member can make a listener throw, which must not end the process. */
  #emit(emit: () => void): void {
    try {
      emit()
    } catch (cause) {
      const message = `a listener of the replicated state ${this.replica.name} threw`
      this.#reporter.alert(new TuttiError('ERR_TUTTI_LISTENER', message, { cause }))
    }
  }

  #failure(what: string, cause: unknown): TuttiError {
    const message = `the replicated state ${this.replica.name} ${what}: ${messageOf(cause)}`
    return new TuttiError('ERR_TUTTI_STATE', message, { cause })
  }
}
