import type { SeededRandom } from './random.js'

/** A disk writes a sector completely or not at all. */
const SECTOR_BYTES = 512

interface Change {
  readonly at: number
  readonly bytes: Uint8Array
  readonly isCut: boolean
  /** The content that it replaced, and the length of the file before it. */
  readonly before: Uint8Array
  readonly lengthBefore: number
}

/** The content of a simulated file, with the changes that are not on disk yet. */
export class SimFile {
  #content = new Uint8Array(SECTOR_BYTES)
  #length = 0
  #changes: Change[] = []
  /** Number of changes that are on disk. */
  #synced = 0

  get length(): number {
    return this.#length
  }

  /** Number of all changes so far. */
  get changes(): number {
    return this.#synced + this.#changes.length
  }

  read(at: number, length: number): Uint8Array {
    return this.#content.slice(at, Math.min(at + length, this.#length))
  }

  /** Whether that range has only zeros, or lies beyond the end. */
  isBlank(at: number, length: number): boolean {
    return this.#content.subarray(at, at + length).every(byte => byte === 0)
  }

  write(bytes: Uint8Array, at: number): void {
    this.#change(bytes, at, false)
  }

  truncate(length: number): void {
    if (length < this.#length) this.#change(new Uint8Array(0), length, true)
  }

  /** Marks the first `changes` changes as being on disk. */
  sync(changes: number): void {
    this.#changes.splice(0, Math.max(0, changes - this.#synced))
    this.#synced = Math.max(this.#synced, changes)
  }

  /** A power cut: each sector of each change that is not on disk may be lost. */
  cut(random: SeededRandom): void {
    const changes = this.#changes
    this.#changes = []
    for (const { at, before, lengthBefore } of [...changes].reverse()) {
      this.#content.fill(0, lengthBefore, this.#length)
      this.#content.set(before, at)
      this.#length = lengthBefore
    }
    for (const { at, bytes, isCut } of changes) {
      const share = random.pick([0, 0.5, 1])
      if (isCut && random.chance(share)) this.truncate(at)
      for (let from = 0; from < bytes.length;) {
        const to = Math.min(bytes.length, from + SECTOR_BYTES - ((at + from) % SECTOR_BYTES))
        if (random.chance(share)) this.write(bytes.subarray(from, to), at + from)
        from = to
      }
    }
    this.#changes = []
  }

  #change(bytes: Uint8Array, at: number, isCut: boolean): void {
    const lengthBefore = this.#length
    const length = isCut ? at : Math.max(lengthBefore, at + bytes.length)
    const before = this.#content.slice(at, isCut ? lengthBefore : Math.min(lengthBefore, at + bytes.length))
    this.#changes.push({ at, bytes, isCut, before, lengthBefore })
    if (length > this.#content.length) {
      const larger = new Uint8Array(Math.max(length, 2 * this.#content.length))
      larger.set(this.#content)
      this.#content = larger
    }
    if (isCut) this.#content.fill(0, at, lengthBefore)
    this.#content.set(bytes, at)
    this.#length = length
  }
}
