import type { Offered } from '../consensus/catch-up.js'
import type { ContentStore } from '../transport/content-store.js'
import type { ContentId } from '../transport/download.js'

/** Identifies the snapshot of a replicated state. */
export interface SnapshotId extends ContentId {
  readonly name: string
  readonly version: number
}

export interface StoredSnapshot extends SnapshotId {
  readonly bytes: Uint8Array
}

export const isSameSnapshot = (a: SnapshotId, b: SnapshotId): boolean =>
  a.version === b.version && a.digest === b.digest && a.length === b.length && a.name === b.name

/** The large snapshots that a member holds. The engine supplies them to others, and downloads those that are wanted. */
export class SnapshotStore {
  /** Called within the engine's turn, with a snapshot that has been added. */
  onDownloaded: (snapshot: StoredSnapshot) => void = () => {}
  /** By name, oldest first. */
  readonly #held = new Map<string, StoredSnapshot[]>()
  /** The snapshots in the last two checkpoints. Another member may still need them for the same checkpoints. */
  #checkpointed: (readonly StoredSnapshot[])[] = []
  #wanted: readonly Offered<SnapshotId>[] = []
  #hasChanged = false

  get all(): StoredSnapshot[] {
    return [...this.#held.values()].flat()
  }

  get wanted(): SnapshotId[] {
    return this.#wanted.map(({ value }) => value)
  }

  of(name: string): readonly StoredSnapshot[] {
    return this.#held.get(name) ?? []
  }

  find(id: SnapshotId): StoredSnapshot | undefined {
    return this.of(id.name).find(each => isSameSnapshot(each, id))
  }

  content(digest: string): Uint8Array | undefined {
    for (const snapshots of [...this.#held.values(), ...this.#checkpointed])
      for (const snapshot of snapshots) if (snapshot.digest === digest) return snapshot.bytes
    return undefined
  }

  /**
   * Returns the snapshot as the store has it. Its `bytes` are a distinct object, whose identity shows whether a
   * checkpoint contains the snapshot.
   */
  add({ name, version, digest, length }: SnapshotId, bytes: Uint8Array): StoredSnapshot {
    const id = { name, version, digest, length }
    const snapshot = this.find(id) ?? { ...id, bytes: bytes.subarray() }
    this.#held.set(name, [...this.of(name).filter(each => each !== snapshot), snapshot])
    return snapshot
  }

  retain(name: string, isNeeded: (snapshot: StoredSnapshot) => boolean): void {
    const kept = this.of(name).filter(isNeeded)
    if (kept.length > 0) this.#held.set(name, kept)
    else this.#held.delete(name)
  }

  noteCheckpoint(snapshots: readonly StoredSnapshot[]): void {
    this.#checkpointed = [...this.#checkpointed.slice(-1), snapshots]
  }

  /** Replaces the list of downloads. */
  want(offers: readonly Offered<SnapshotId>[]): void {
    this.#wanted = offers
    this.#hasChanged = true
  }

  /**
   * Starts the downloads, and takes those that are complete. Returns whether `wanted` has changed since the last call.
   */
  download(content: ContentStore): boolean {
    for (const offer of this.#wanted) {
      const { value, provider } = offer
      if (!content.want([value], provider)) continue
      this.want(this.#wanted.filter(each => each !== offer))
      this.onDownloaded(this.add(value, content.get(value.digest)!))
    }
    const hasChanged = this.#hasChanged
    this.#hasChanged = false
    return hasChanged
  }
}
