import { attempt, stateError } from '../../base/errors.js'
import type { StoredSnapshot } from '../../protocol/byzantine/storage/snapshot-store.js'
import type { Reporter } from '../../runtime/context.js'
import type { Machine } from '../machines/contract.js'
import { atOnce } from '../msgpack/slices.js'
import { CustomMachine } from '../replica/custom-machine.js'
import { replayedSnapshot } from './replay.js'
import { guarded, type Scheduler, type Steps } from './scheduler.js'
import { type EncodedSnapshot, encodeSnapshot, partsOf, treeEncodingAt } from './snapshot-codec.js'
import type { CopyBasis } from './snapshot-keeper.js'
import type { TableState } from './state-table.js'

export interface SnapshotHost {
  readonly reporter: Reporter
  readonly scheduler: Scheduler
  /** Undefined before the first change. */
  stored(): TableState | undefined
  basis(): CopyBasis
  needsSnapshot(version: number): boolean
  /** The work on a snapshot has ended. `snapshot` is undefined if it had no result. */
  onSnapshot(snapshot: StoredSnapshot | undefined): void
}

/** The digests of one version. */
export interface OwnDigests {
  /** Of the application's copy. */
  readonly copy: string
  /** Of the snapshot that this member vouches for. Undefined if the base that it needs for that was gone. */
  readonly snapshot: string | undefined
}

/** Makes the snapshots of a copy, from one load until the next. */
export class CopySnapshots {
  readonly #name: string
  readonly #machine: Machine
  readonly #host: SnapshotHost
  /** The version of the base that the copy has restored. */
  readonly #restoredVersion: number
  #lastVersion: number
  /** The versions whose snapshots are being made. */
  readonly #encoding = new Set<number>()
  /** By version, until they are compared with a base. */
  readonly #digests = new Map<number, OwnDigests>()

  constructor(name: string, machine: Machine, host: SnapshotHost, restoredVersion: number) {
    this.#name = name
    this.#machine = machine
    this.#host = host
    this.#lastVersion = this.#restoredVersion = restoredVersion
  }

  isEncoding(version: number): boolean {
    return this.#encoding.has(version)
  }

  /** Gives up the snapshots that are being made. */
  cancel(): void {
    this.#encoding.clear()
  }

  /** Returns the digests of that version once, and forgets earlier ones. */
  takeDigests(version: number): OwnDigests | undefined {
    const digests = this.#digests.get(version)
    for (const each of this.#digests.keys()) if (each <= version) this.#digests.delete(each)
    return digests
  }

  /** The copy has that state and version. Begins its snapshot if one is needed. */
  onReached(state: unknown, version: number): void {
    const host = this.#host
    if (version <= this.#lastVersion || !host.needsSnapshot(version)) return
    const failed = (cause: unknown): void =>
      host.reporter.alert(stateError(`the replicated state ${this.#name} has no snapshot`, cause))
    const stored = host.stored()!
    this.#lastVersion = version
    if (version === stored.graphVersion && stored.base === null && !this.#checkReplaceable(state)) return
    try {
      const { parts, isGraph } = atOnce(partsOf(this.#machine, state, treeEncodingAt(version, stored.graphVersion)))
      const steps = this.#encode(
        version,
        parts,
        this.#dependsOnBase(stored, version, isGraph) ? host.basis() : undefined,
      )
      const isNeeded = (): boolean => this.#encoding.has(version) && host.needsSnapshot(version)
      this.#encoding.add(version)
      host.scheduler.start(this.#report(version, guarded(steps, isNeeded, failed)))
    } catch (cause) {
      failed(cause)
    }
  }

  /** Whether a copy that has restored the base may have other bytes than one that has kept running. */
  #dependsOnBase({ baseVersion, graphVersion }: TableState, version: number, isGraph: boolean): boolean {
    const machine = this.#machine
    if (!(machine instanceof CustomMachine) || !machine.isPacked || machine.isLossy) return false
    if (graphVersion === undefined || version < graphVersion) return false
    // A base from before level 3 lacks undefined fields. It also lacks shared references, which only the copy can
    // supply.
    return isGraph ? version > graphVersion : baseVersion < graphVersion
  }

  /** A state that a snapshot would alter is better built from `initial`, for as long as its changes can be kept. */
  #checkReplaceable(state: unknown): boolean {
    const machine = this.#machine
    if (!(machine instanceof CustomMachine) || !machine.isPacked) return true
    // `pack` warns of a loss. If it throws, so does the snapshot, which reports that.
    return attempt(() => atOnce(machine.pack(state, true)))?.loss === undefined
  }

  /** @param basis  only if the bytes depend on the base that the copy has restored */
  *#encode(version: number, parts: Iterable<Uint8Array>, basis?: CopyBasis): Steps<EncodedSnapshot | undefined> {
    let encoded: EncodedSnapshot | undefined = yield* encodeSnapshot(parts)
    const copy = encoded.digest
    if (basis !== undefined && (basis.baseVersion !== this.#restoredVersion || basis.lacking.length > 0))
      encoded =
        basis.baseVersion < version
          ? yield* replayedSnapshot(this.#machine, basis, version, this.#host.stored()!.graphVersion)
          : undefined
    this.#digests.set(version, { copy, snapshot: encoded?.digest })
    return encoded
  }

  *#report(version: number, steps: Steps<EncodedSnapshot | undefined>): Steps {
    const encoded = yield* steps
    this.#encoding.delete(version)
    this.#host.onSnapshot(encoded && { name: this.#name, version, length: encoded.bytes.length, ...encoded })
  }
}
