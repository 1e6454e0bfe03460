// Rules such as B32 are defined in docs/internals/byzantine.md.

import type { Member } from '../../base/types.js'
import type { Offered } from '../../protocol/byzantine/consensus/catch-up.js'
import type { SnapshotLog } from '../../protocol/byzantine/storage/snapshot-log.js'
import {
  isSameSnapshot,
  type SnapshotId,
  type SnapshotStore,
  type StoredSnapshot,
} from '../../protocol/byzantine/storage/snapshot-store.js'
import type { MemberContext } from '../../runtime/context.js'
import { baseIdOf, type ChangeHistory, type StateTable, type StoredChange, type TableState } from './state-table.js'

const DOWNLOADS_MAX = 16
const JOIN_POLL_MS = 50

/**
 * A change with its sender as a member, because the table's sender numbers last only for an epoch. `isKindChecked`
 * tells whether it follows the mark of kind-mark.ts.
 */
export type SourceChange = readonly [from: Member, index: number, bytes: Uint8Array, isKindChecked: boolean]

/** What a copy of a state is built from. */
export interface CopyBasis {
  readonly base: Uint8Array | null
  readonly baseVersion: number
  readonly changes: SourceChange[]
  /** The versions of the later bases, which this member lacks. */
  readonly lacking: readonly number[]
}

export interface KeeperHost {
  readonly table: StateTable
  readonly store: SnapshotStore
  readonly log: SnapshotLog | undefined
  rank(): number
  resolve(change: StoredChange): SourceChange
  /** Whether this member's copy is making that snapshot. */
  isEncoding(name: string, version: number): boolean
  /** Tells all members that this one holds the snapshot. */
  announce(snapshot: SnapshotId): void
  /** This member has the base of that state, perhaps only now. */
  onBase(name: string): void
}

/** A checkpoint's wait for its snapshots. */
interface Collection {
  readonly ids: readonly SnapshotId[]
  readonly found: (StoredSnapshot | undefined)[]
  readonly onDone: (snapshots: StoredSnapshot[]) => void
}

/** Gets and holds the bytes of the large snapshots, of which the table has only the digests. */
export class SnapshotKeeper {
  readonly #context: MemberContext
  readonly #host: KeeperHost
  /** B34. By name: the older base and the changes that have led to a base which this member still lacks. */
  readonly #fallbacks = new Map<string, CopyBasis>()
  /** By name: the target that this member has announced, or is writing to its log first. */
  readonly #promised = new Map<string, StoredSnapshot>()
  readonly #missingTargets = new Map<string, Offered<SnapshotId>>()
  readonly #missingBases = new Map<string, SnapshotId>()
  readonly #collections = new Set<Collection>()
  /** The states to review. While the log is replayed, the table is not final. */
  readonly #touched = new Set<string>()

  constructor(context: MemberContext, host: KeeperHost) {
    this.#context = context
    this.#host = host
    host.store.onDownloaded = snapshot => this.#onFound(snapshot)
  }

  /** Never waits: a member can always build a state from what it has. */
  sourceOf(name: string): CopyBasis {
    const state = this.#host.table.get(name)
    if (state === undefined) return { base: null, baseVersion: 0, changes: [], lacking: [] }
    return this.#resolve(name, state)
  }

  /** Whether this member lacks a base of that version, now or for a checkpoint. */
  lacks(name: string, version: number): boolean {
    const state = this.#host.table.get(name)
    if (state?.baseVersion === version) return this.#bytesOf(name, state) === undefined
    return this.#collections.size > 0 && this.#uncollected.some(id => id.version === version && id.name === name)
  }

  /** The target, the attestations or the base of that state may have changed. */
  touch(name: string): void {
    this.#touched.add(name)
    this.#context.driver.schedule(0, this.#reviewTouched)
  }

  /** The table has replaced that history with the digest of a snapshot. */
  onCompacted(name: string, history: ChangeHistory): void {
    this.#fallbacks.set(name, this.#resolve(name, history))
  }

  /** Takes a snapshot that this member has made. */
  add(snapshot: StoredSnapshot): void {
    this.#onFound(this.#host.store.add(snapshot, snapshot.bytes))
  }

  /** The table is that of a checkpoint with these snapshots. */
  restore(snapshots: readonly StoredSnapshot[]): void {
    const { store } = this.#host
    this.#fallbacks.clear()
    store.noteCheckpoint(snapshots.map(snapshot => store.add(snapshot, snapshot.bytes)))
    this.succeed()
  }

  /** The table may be that of a new epoch, in which earlier promises are void. */
  succeed(): void {
    this.#promised.clear()
    for (const name of this.#host.table.names) this.touch(name)
  }

  /**
   * Calls `onDone` once the snapshots of a checkpoint are here, which may be at once. Returns a function that cancels
   * the wait.
   */
  collect(ids: readonly SnapshotId[], onDone: Collection['onDone']): () => void {
    const collection = { ids, found: ids.map(id => this.#host.store.find(id)), onDone }
    this.#collections.add(collection)
    this.#complete(collection)
    return () => {
      if (this.#collections.delete(collection)) this.#context.driver.schedule(0, this.#reviewTouched)
    }
  }

  get #uncollected(): SnapshotId[] {
    return [...this.#collections].flatMap(({ ids, found }) => ids.filter((_, i) => found[i] === undefined))
  }

  /** Undefined if this member lacks the base. */
  #bytesOf(name: string, history: ChangeHistory): Uint8Array | null | undefined {
    const id = baseIdOf(name, history)
    return id === undefined ? (history.base as Uint8Array | null) : this.#host.store.find(id)?.bytes
  }

  #resolve(name: string, history: ChangeHistory): CopyBasis {
    const base = this.#bytesOf(name, history)
    const changes = history.changes.map(this.#host.resolve)
    if (base !== undefined) return { base, baseVersion: history.baseVersion, changes, lacking: [] }
    const fallback = this.#fallbacks.get(name)!
    return {
      ...fallback,
      changes: fallback.changes.concat(changes),
      lacking: [...fallback.lacking, history.baseVersion],
    }
  }

  #onFound(snapshot: StoredSnapshot): void {
    for (const { ids, found } of this.#collections) {
      const index = ids.findIndex(id => isSameSnapshot(id, snapshot))
      if (index === -1) continue
      found[index] = snapshot
      this.#shortenFallback(snapshot)
    }
    this.touch(snapshot.name)
  }

  /** @param base  the table may have a later one already */
  #shortenFallback({ name, version, bytes }: StoredSnapshot): void {
    const fallback = this.#fallbacks.get(name)
    if (fallback === undefined || version <= fallback.baseVersion) return
    const changes = fallback.changes.slice(version - fallback.baseVersion)
    const lacking = fallback.lacking.filter(each => each > version)
    this.#fallbacks.set(name, { base: bytes, baseVersion: version, changes, lacking })
  }

  #complete(collection: Collection): void {
    const { found, onDone } = collection
    if (!found.every(snapshot => snapshot !== undefined) || !this.#collections.delete(collection)) return
    this.#host.store.noteCheckpoint(found)
    onDone(found)
  }

  readonly #reviewTouched = (): void => {
    if (!this.#context.lifecycle.hasJoined) return this.#context.driver.schedule(JOIN_POLL_MS, this.#reviewTouched)
    for (const name of this.#touched) this.#review(name)
    this.#touched.clear()
    for (const collection of [...this.#collections]) this.#complete(collection)
    this.#download()
  }

  #review(name: string): void {
    const { table, store } = this.#host
    const state = table.get(name)
    if (state === undefined) return
    const base = baseIdOf(name, state)
    const isBase = (snapshot: StoredSnapshot): boolean => base !== undefined && isSameSnapshot(base, snapshot)
    // After a restart, the log may have a snapshot that the table has not reached.
    store.retain(name, each => isBase(each) || (each.version > state.baseVersion && each.version >= state.target))
    if (base !== undefined && store.find(base) === undefined) this.#missingBases.set(name, base)
    else {
      this.#missingBases.delete(name)
      this.#fallbacks.delete(name)
      this.#host.onBase(name)
    }
    this.#reviewTarget(name, state)
  }

  #reviewTarget(name: string, state: TableState): void {
    const { table, store } = this.#host
    const rank = this.#host.rank()
    const version = state.target
    const holders = table.holders(state)
    const certified = holders.length === 0 ? undefined : { name, version, ...holders[0] }
    const snapshot = certified ? store.find(certified) : store.of(name).findLast(each => each.version === version)
    const others = holders.filter(({ member }) => member !== rank)
    if (certified === undefined || snapshot !== undefined) this.#missingTargets.delete(name)
    else this.#missingTargets.set(name, { value: certified, provider: others.at(rank % others.length)!.member })
    if (snapshot === undefined) this.#promised.delete(name)
    else if (this.#promised.get(name) !== snapshot) this.#promise(snapshot, state)
  }

  #promise(snapshot: StoredSnapshot, { baseVersion }: TableState): void {
    const { name } = snapshot
    const announce = (): void => {
      if (this.#promised.get(name) === snapshot) this.#host.announce(snapshot)
    }
    this.#promised.set(name, snapshot)
    // B32. A log that fails reports that itself, and ends the member.
    const written = this.#host.log?.write(snapshot, baseVersion) ?? Promise.resolve()
    written.then(announce, () => this.#promised.delete(name))
  }

  /** Targets come first, because the other members wait for them. */
  #download(): void {
    const { store, table } = this.#host
    const provider = (this.#host.rank() + 1) % (3 * table.faultsMax + 1)
    const bases = [...this.#uncollected, ...this.#missingBases.values()]
    const offers = [...this.#missingTargets.values(), ...bases.map(value => ({ value, provider }))]
    store.want(offers.filter(({ value }) => !this.#host.isEncoding(value.name, value.version)).slice(0, DOWNLOADS_MAX))
  }
}
