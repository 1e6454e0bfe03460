import { LRUCache } from 'lru-cache'
import { type Disk, isGone, removeIfPresent } from '../disk.js'
import type { Segment } from '../scan.js'
import {
  KEPT_FOLDER,
  type KeptFile,
  type KeptIndex,
  keep,
  keptName,
  keptPath,
  listKept,
  readKeptIndex,
} from './kept-file.js'

/** Enough for the steps of a few binary searches. */
const CACHED_INDEXES = 64

/** The folder of the kept files. One change at a time. */
export class KeptFiles {
  /** From the oldest to the newest. A change replaces the array. */
  files: readonly KeptFile[] = []
  readonly #disk: Disk
  readonly #salt: number
  readonly #indexes = new LRUCache<number, KeptIndex>({ max: CACHED_INDEXES })
  /** Files that belong to no history, and have yet to be deleted. */
  #dropped: KeptFile[] = []

  constructor(disk: Disk, salt: number) {
    this.#disk = disk
    this.#salt = salt
  }

  get bytes(): number {
    return this.files.reduce((sum, { bytes }) => sum + bytes, 0)
  }

  async list(): Promise<void> {
    try {
      this.files = await listKept(this.#disk)
    } catch (error) {
      if (!isGone(error)) throw error
    }
  }

  async indexOf(file: KeptFile): Promise<KeptIndex> {
    const index = this.#indexes.get(file.upTo) ?? (await readKeptIndex(this.#disk, file, this.#salt))
    this.#indexes.set(file.upTo, index)
    return index
  }

  /** @param onMoved  called in the turn in which `files` changes */
  async add(segment: Segment, upTo: number, index: KeptIndex, onMoved: () => void): Promise<void> {
    // After a crash, the next start would take such a file for a part of the history.
    await this.deleteDropped()
    const file = await keep(this.#disk, segment, upTo, index, this.#salt)
    this.files = [...this.files, file]
    onMoved()
  }

  /** Takes the oldest files out of the history. */
  drop(count: number): void {
    for (const { upTo } of this.files.slice(0, count)) this.#indexes.delete(upTo)
    this.#dropped.push(...this.files.slice(0, count))
    this.files = this.files.slice(count)
  }

  /** From the oldest to the newest, so that a crash meanwhile leaves no gap. */
  async deleteDropped(): Promise<void> {
    while (this.#dropped.length > 0) {
      await removeIfPresent(this.#disk, keptPath(this.#dropped[0].upTo))
      this.#dropped.shift()
    }
  }

  /** Deletes the older half of the files, and waits until their room is free. Resolves to false if there are none. */
  async makeRoom(): Promise<boolean> {
    this.drop(Math.ceil(this.files.length / 2))
    const dropped = this.#dropped.splice(0)
    for (const { upTo } of dropped) {
      await this.#disk.removeFolder(KEPT_FOLDER, [keptName(upTo)]).catch(error => {
        if (!isGone(error)) throw error
      })
    }
    return dropped.length > 0
  }
}
