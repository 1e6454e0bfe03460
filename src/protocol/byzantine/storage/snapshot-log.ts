// Rule B33 is defined in docs/internals/byzantine.md.

import { allocate } from '../block.js'
import type { SnapshotPart } from '../messages.js'
import type { LedgerCheckpoint } from './ledger.js'
import type { SnapshotStore, StoredSnapshot } from './snapshot-store.js'

/** Each part is synced before the next one is written, so a vote waits for at most this much. */
const PART_BYTES = 8_388_608

/** Returns the number of the record, and resolves `synced` when it is on disk. */
type Append = (part: SnapshotPart) => { readonly number: number; readonly synced: Promise<void> }

interface Place {
  /** The number of the first record. Undefined until it is written. */
  first: number | undefined
  readonly baseVersion: number
  readonly written: Promise<void>
}

/** Keeps the snapshots that a member has promised to hold in its log, until a checkpoint has them. */
export class SnapshotLog {
  readonly #store: SnapshotStore
  readonly #append: Append
  readonly #places = new WeakMap<StoredSnapshot, Place>()
  /** One snapshot is written at a time, so its parts are not mixed with those of another. */
  #writing: Promise<unknown> = Promise.resolve()
  #reading: { readonly first: number; readonly bytes: Uint8Array; received: number } | undefined

  constructor(store: SnapshotStore, append: Append) {
    this.#store = store
    this.#append = append
  }

  /**
   * Resolves when the snapshot is on disk, or the store has dropped it. Rejects if the log has failed.
   * @param baseVersion  the state's snapshots before this version are obsolete
   */
  write(snapshot: StoredSnapshot, baseVersion: number): Promise<void> {
    return this.#places.get(snapshot)?.written ?? this.#enqueue(snapshot, baseVersion)
  }

  /** B33: rewrites the snapshots that the checkpoint lacks, before it makes the records up to `upTo` obsolete. */
  async carryOver(upTo: number, checkpoint: LedgerCheckpoint): Promise<void> {
    const saved = new Set(checkpoint.bytes.chunks)
    for (const snapshot of this.#store.all) {
      const place = this.#places.get(snapshot)
      if (place?.first !== undefined && place.first <= upTo && !saved.has(snapshot.bytes))
        await this.#enqueue(snapshot, place.baseVersion)
    }
  }

  /** Writes the snapshots to a new log, unless its checkpoint has them. */
  async rewrite(checkpoint: LedgerCheckpoint | undefined): Promise<void> {
    const saved = new Set(checkpoint?.bytes.chunks)
    const writes = this.#store.all.flatMap(snapshot => {
      const place = this.#places.get(snapshot)
      return place === undefined || saved.has(snapshot.bytes) ? [] : this.#enqueue(snapshot, place.baseVersion)
    })
    await Promise.all(writes)
  }

  /** Takes a record of the log. A snapshot whose first or last parts are missing is ignored. */
  recover(part: SnapshotPart, number: number): void {
    const { name, baseVersion, length, offset } = part
    if (offset === 0) this.#reading = { first: number, bytes: allocate(length), received: 0 }
    const reading = this.#reading
    if (reading?.received !== offset) return
    reading.bytes.set(part.bytes, offset)
    reading.received += part.bytes.length
    if (reading.received < length) return
    this.#reading = undefined
    this.#store.retain(name, ({ version }) => version >= baseVersion)
    const place = { first: reading.first, baseVersion, written: Promise.resolve() }
    this.#places.set(this.#store.add(part, reading.bytes), place)
  }

  #enqueue(snapshot: StoredSnapshot, baseVersion: number): Promise<void> {
    const written = this.#writing.then(() => this.#write(snapshot, place))
    const place: Place = { first: undefined, baseVersion, written }
    this.#places.set(snapshot, place)
    this.#writing = Promise.allSettled([written])
    return written
  }

  async #write(snapshot: StoredSnapshot, place: Place): Promise<void> {
    for (let offset = 0; offset < snapshot.length && this.#store.find(snapshot) === snapshot; offset += PART_BYTES) {
      const bytes = snapshot.bytes.subarray(offset, offset + PART_BYTES)
      const { number, synced } = this.#append({ ...snapshot, baseVersion: place.baseVersion, offset, bytes })
      place.first ??= number
      await synced
    }
  }
}
