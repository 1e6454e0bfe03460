import { LRUCache } from 'lru-cache'
import { CAUSES, type Cause, type Position } from '../../base/archive.js'
import { type Disk, isDamage, isGone, isUnreadable, removeIfPresent } from '../disk.js'
import { KEPT_DRAFT } from '../segment.js'
import {
  isKeptName,
  KEPT_FOLDER,
  type KeptFile,
  type KeptIndex,
  keptPath,
  listKeptFolder,
  readKeptIndex,
} from './kept-file.js'
import { isSamePosition } from './span.js'

/** Enough for the steps of a few binary searches. */
const CACHED_INDEXES = 64

/** The name of an empty file that says why the history begins at a position. */
const markerName = ({ index, tag }: Position, cause: Cause): string => `begins-${index}-${tag}.${cause}`
const isMarkerName = (name: string): boolean => /^begins-\d+-\d+\.[a-z]+$/.test(name)

export const sizeOf = (files: readonly KeptFile[]): number => files.reduce((sum, { bytes }) => sum + bytes, 0)

/** Of the files that end with the same message, the longest comes last. Those with only later views follow it. */
function byPlace(a: KeptFile, b: KeptFile): number {
  const reach = ({ from, to }: KeptFile): number => to.index - from.index || Number.MAX_SAFE_INTEGER
  return a.to.index - b.to.index || reach(a) - reach(b) || (a.name < b.name ? -1 : 1)
}

/** The folder of the kept files. One change at a time. */
export class KeptFiles {
  /** The oldest first. They can have gaps, overlap, or be of another history. A change replaces the array. */
  all: readonly KeptFile[] = []
  readonly #disk: Disk
  readonly #indexes = new LRUCache<KeptFile, KeptIndex>({ max: CACHED_INDEXES })
  /** The names of the files that have yet to be deleted. */
  #dropped: string[] = []
  #marker: string | undefined
  #storedMarker: string | undefined
  #chain: { readonly all: readonly KeptFile[]; readonly end: Position; readonly files: KeptFile[] } | undefined

  constructor(disk: Disk) {
    this.#disk = disk
  }

  /** Resolves to the errors of the files that it has dropped. */
  async list(): Promise<unknown[]> {
    const entries = await listKeptFolder(this.#disk)
    const [marker, ...dropped] = entries.map(({ name }) => name).filter(isMarkerName)
    const files: KeptFile[] = []
    const errors: unknown[] = []
    for (const entry of entries.filter(({ name }) => isKeptName(name))) {
      try {
        files.push((await readKeptIndex(this.#disk, entry))[0])
      } catch (error) {
        if (!isDamage(error) && !isUnreadable(error)) throw error
        errors.push(error)
        dropped.push(entry.name)
      }
    }
    this.all = files.sort(byPlace)
    this.#dropped = dropped
    this.#marker = this.#storedMarker = marker
    return errors
  }

  /** The files that lead to that position without a gap, from the oldest to the newest. */
  leadingTo(end: Position): readonly KeptFile[] {
    const { all } = this
    if (this.#chain?.all !== all || !isSamePosition(this.#chain.end, end)) {
      const files: KeptFile[] = []
      for (const file of all.toReversed()) if (isSamePosition(file.to, files.at(-1)?.from ?? end)) files.push(file)
      this.#chain = { all, end, files: files.reverse() }
    }
    return this.#chain.files
  }

  async indexOf(file: KeptFile): Promise<KeptIndex> {
    const index = this.#indexes.get(file) ?? (await readKeptIndex(this.#disk, file))[1]
    this.#indexes.set(file, index)
    return index
  }

  /** The file is in the folder, where it may have replaced another one. */
  add(file: KeptFile): void {
    this.all = [...this.all.filter(({ name }) => name !== file.name), file].sort(byPlace)
    this.#dropped = this.#dropped.filter(name => name !== file.name)
  }

  /** `store` deletes them. */
  drop(files: readonly KeptFile[]): void {
    const dropped = new Set(files)
    this.#dropped.push(...this.all.filter(file => dropped.has(file)).map(({ name }) => name))
    this.all = this.all.filter(file => !dropped.has(file))
  }

  causeAt(position: Position): Cause | undefined {
    return CAUSES.find(cause => markerName(position, cause) === this.#marker)
  }

  /** `store` writes it. */
  setCause(position: Position, cause: Cause): void {
    this.#marker = markerName(position, cause)
  }

  async store(): Promise<void> {
    const disk = this.#disk
    for (; this.#dropped.length > 0; this.#dropped.shift()) await removeIfPresent(disk, keptPath(this.#dropped[0]))
    const [marker, stored] = [this.#marker, this.#storedMarker]
    if (marker === stored) return
    this.#storedMarker = undefined
    if (stored !== undefined) await removeIfPresent(disk, keptPath(stored))
    await (await disk.open(KEPT_DRAFT, 0)).close()
    await disk.rename(KEPT_DRAFT, keptPath(marker!))
    this.#storedMarker = marker
  }

  /** Deletes the dropped files, and waits until their room is free. Resolves to false if there are none. */
  async free(): Promise<boolean> {
    const dropped = this.#dropped.splice(0)
    for (const name of dropped) {
      await this.#disk.removeFolder(KEPT_FOLDER, [name]).catch(error => {
        if (!isGone(error)) throw error
      })
    }
    return dropped.length > 0
  }
}
