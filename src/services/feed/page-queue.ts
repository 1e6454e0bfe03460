import type { Position } from '../../base/archive.js'
import { bytesOf, ENTRY_BYTES, memoryOf } from './entries.js'
import type { Entry } from './messages.js'

/** The next page travels while the reader takes this one. */
export const PAGES_AHEAD = 2
const BYTES_MAX = 32 << 20
/** A full store shrinks to this size, so that it seldom has to compare its queues. */
const SHRUNK_BYTES = 24 << 20
/** The queues divide this much among them for copies. */
const SHARES_BYTES = 16 << 20

/** What stays alive as long as any of its entries does. */
export interface Memory {
  readonly bytes: number
}

/** The part of a page that one reader has yet to take: all of its messages up to `end`. */
export interface Slice {
  readonly memory: Memory
  /** Other slices share this list. */
  readonly entries: readonly (Entry | undefined)[]
  at: number
  readonly to: number
  end: Position
}

export interface PageHolder {
  /** Whether its reader is about to take a message. */
  readonly isAsking: boolean
  /** The reader has finished a page. @param isWhole  false if the store has cut it */
  onPageTaken(isWhole: boolean): void
  /** The store has cut messages off the end of the queue. */
  onPagesCut(): void
}

/** The position of one reader, and the pages that follow it. */
export class PageQueue {
  /** The value of the store's `arrivals` when the reader last took a message. */
  tookAt = 0
  readonly holder: PageHolder
  readonly #store: PageStore
  /** None of them is empty. */
  #slices: Slice[] = []
  /** Of the slice that `cutTo` has made last. */
  #copy: Memory | undefined
  // The position is no entry, which would keep its page alive.
  #tag = 0
  #index = -1

  constructor(store: PageStore, holder: PageHolder) {
    this.#store = store
    this.holder = holder
  }

  /** The number of pages. */
  get size(): number {
    return this.#slices.length
  }

  /** The memory that it keeps alive, with or without others. */
  get bytes(): number {
    return this.#slices.reduce((sum, { memory }) => sum + memory.bytes, 0)
  }

  /** The selected messages up to here have been taken. Undefined before the first move. */
  get position(): Position | undefined {
    return this.#index < 0 ? undefined : { tag: this.#tag, index: this.#index }
  }

  /** The end of the last page, or else the position. */
  get readTo(): Position | undefined {
    return this.#slices.at(-1)?.end ?? this.position
  }

  /** Goes on to that position, before which it needs no further message. */
  pass(position: Position): void {
    if (this.#slices.length > 0) this.#slices.at(-1)!.end = position
    else {
      this.#tag = position.tag
      this.#index = position.index
    }
  }

  push(slice: Slice): void {
    if (slice.at === slice.to) this.pass(slice.end)
    else {
      this.#slices.push(slice)
      this.#store.hold(this, slice.memory)
    }
  }

  /** It must have a page. */
  shift(): Entry {
    const slice = this.#slices[0]
    const entry = slice.entries[slice.at++]!
    const isLast = slice.at === slice.to
    const position = isLast ? slice.end : entry
    this.#tag = position.tag
    this.#index = position.index
    this.tookAt = this.#store.arrivals
    if (isLast) {
      this.#slices.shift()
      this.#store.release(this, slice.memory)
      this.holder.onPageTaken(slice.memory !== this.#copy)
    }
    return entry
  }

  /** Keeps only the first `count` pages. Returns whether it had more. */
  truncate(count: number): boolean {
    const cut = this.#slices.splice(count)
    for (const { memory } of cut) this.#store.release(this, memory)
    return cut.length > 0
  }

  /** Replaces its pages by a copy of the first messages that fit into that memory. Returns whether it had more. */
  cutTo(bytesMax: number): boolean {
    if (this.bytes <= bytesMax) return false
    const kept: Entry[] = []
    let bytes = 0
    let end = this.readTo!
    let isCut = false
    for (const { entries, at, to } of this.#slices)
      for (let i = at; i < to && !isCut; i++) {
        bytes += bytesOf(entries[i]!)
        isCut = bytes > bytesMax
        if (!isCut) kept.push(entries[i]!)
      }
    this.truncate(0)
    if (kept.length === 0) return true
    if (isCut) end = { tag: kept.at(-1)!.tag, index: kept.at(-1)!.index }
    this.#copy = { bytes: memoryOf(kept) }
    this.push({ memory: this.#copy, entries: copyOf(kept), at: 0, to: kept.length, end })
    return isCut
  }
}

function copyOf(entries: readonly Entry[]): Entry[] {
  const block = Buffer.allocUnsafeSlow(memoryOf(entries) - entries.length * ENTRY_BYTES)
  let used = 0
  return entries.map(({ tag, index, source, bytes, start, end }) => {
    block.set(bytes.subarray(start, end), used)
    used += end - start
    return { tag, index, source, bytes: block, start: used - (end - start), end: used }
  })
}

/** Limits the memory of the pages that the readers of a bus hold. A page counts once, however many hold it. */
export class PageStore {
  bytes = 0
  /** The number of pages that have come from servers. */
  arrivals = 0
  readonly #held = new Map<Memory, { readonly bytes: number; holders: number }>()
  /** The queues that have a page. */
  readonly #queues = new Set<PageQueue>()

  hold(queue: PageQueue, memory: Memory): void {
    const held = this.#held.getOrInsertComputed(memory, ({ bytes }) => ({ bytes, holders: 0 }))
    if (held.holders++ === 0) this.bytes += held.bytes
    this.#queues.add(queue)
  }

  release(queue: PageQueue, memory: Memory): void {
    const held = this.#held.get(memory)!
    if (queue.size === 0) this.#queues.delete(queue)
    if (--held.holders > 0) return
    this.#held.delete(memory)
    this.bytes -= held.bytes
  }

  /**
   * The queues have got a page. If the store is full, those that have been idle longest give way. They first lose the
   * pages that they have not asked for. If that is not enough, they keep only their share: without one, slow readers
   * at many places would each fetch a page for every message.
   */
  onArrival(): void {
    this.arrivals++
    if (this.bytes <= BYTES_MAX) return
    const share = SHARES_BYTES / this.#queues.size
    const queues = [...this.#queues].filter(({ holder }) => !holder.isAsking)
    queues.sort((a, b) => a.tookAt - b.tookAt || b.bytes - a.bytes)
    for (const queue of queues) if (this.bytes > SHRUNK_BYTES && queue.truncate(PAGES_AHEAD)) queue.holder.onPagesCut()
    // One reader keeps its pages, because a single message may be larger than the limit.
    for (const queue of queues.slice(0, this.#queues.size - 1))
      if (this.bytes > SHRUNK_BYTES && queue.cutTo(share)) queue.holder.onPagesCut()
  }
}
