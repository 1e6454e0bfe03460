import { HEADER_BYTES, lengthOf, seqOf, signedViewTagOf, stableOf } from '../../../wire/header.js'
import { type Counters, countDrop } from '../../contract/counters.js'
import type { FetchRequest } from '../messages.js'
import { digestOf } from '../roster.js'
import { type ContentId, Download } from './download.js'

/** A download that receives nothing for this long has stalled. */
const ADVANCE_MS = 4_000
const EMPTY = new Uint8Array(0)
const EMPTY_DIGEST = digestOf(EMPTY)

const isSame = (a: ContentId, b: ContentId): boolean => a.digest === b.digest && a.length === b.length

export interface Providers {
  /** The next reachable member after that rank. */
  after(rank: number): number
  request(rank: number, fetch: FetchRequest): void
}

/** The undecided blocks that a member holds or downloads, by digest. */
export class ContentStore {
  /** Rises whenever content is added. */
  revision = 0
  readonly #counters: Counters
  readonly #complete = new Map<string, Uint8Array>()
  #downloads: Download[] = []

  constructor(counters: Counters) {
    this.#counters = counters
  }

  get deadlineMs(): number {
    return this.#downloads.reduce((atMs, { timer }) => Math.min(atMs, timer.atMs), Number.POSITIVE_INFINITY)
  }

  /** The other members that are multicasting a block. */
  get pushers(): Set<number> {
    return new Set(this.#downloads.flatMap(({ pusher }) => pusher ?? []))
  }

  get(digest: string): Uint8Array | undefined {
    return digest === EMPTY_DIGEST ? EMPTY : this.#complete.get(digest)
  }

  has({ digest, length }: ContentId): boolean {
    return this.get(digest)?.length === length
  }

  put(digest: string, bytes: Uint8Array): void {
    this.#complete.set(digest, bytes)
    this.revision++
  }

  /** Returns whether all of the content is here, and downloads the rest. */
  want(ids: readonly ContentId[], provider: number): boolean {
    const missing = ids.filter(id => !this.has(id))
    for (const id of missing) if (id.length > 0) this.#downloadOf(id, provider, 0).want()
    return missing.length === 0
  }

  /** Keeps what a sender multicasts of its block, but requests nothing until the block is wanted. */
  expect(id: ContentId, sender: number, pushedBytes: number): void {
    if (id.length > 0 && !this.has(id)) this.#downloadOf(id, sender, pushedBytes)
  }

  /** Whether the content is here, or its download advances. */
  isArriving(id: ContentId, nowMs: number): boolean {
    return this.has(id) || this.#downloads.some(each => isSame(each.id, id) && nowMs - each.advancedAtMs < ADVANCE_MS)
  }

  /** Forgets all content but that with these ids. */
  retain(ids: readonly ContentId[]): void {
    this.#downloads = this.#downloads.filter(download => ids.some(id => isSame(download.id, id)))
    for (const digest of this.#complete.keys()) if (!ids.some(id => id.digest === digest)) this.#complete.delete(digest)
  }

  /** Takes the DATA packet at `at`. Returns whether it has completed some content. */
  receive(from: number, bytes: Uint8Array, at: number): boolean {
    const high = signedViewTagOf(bytes, at)
    const low = stableOf(bytes, at)
    let isUsed = false
    let hasCompleted = false
    // A faulty member can announce a digest that begins like another one, so every match gets the packet.
    for (const download of this.#downloads) {
      if (download.high !== high || download.low !== low) continue
      if (!download.add(from, seqOf(bytes, at), bytes.subarray(at + HEADER_BYTES, at + lengthOf(bytes, at)))) continue
      isUsed = true
      if (download.isComplete && this.#finish(download)) hasCompleted = true
    }
    if (!isUsed) this.#counters.duplicates++
    return hasCompleted
  }

  /** Sends the requests that are due, each for at most `bytesMax`. */
  poll(nowMs: number, bytesMax: number, providers: Providers): void {
    for (const download of this.#downloads) {
      const { id, provider, hasRequested } = download
      const ranges = download.poll(nowMs, bytesMax, providers.after)
      if (ranges === null) continue
      this.#counters.nacksSent++
      if (hasRequested && provider !== download.provider) providers.request(provider, { digest: id.digest, ranges: [] })
      providers.request(download.provider, { digest: id.digest, ranges })
    }
  }

  #downloadOf(id: ContentId, provider: number, pushedBytes: number): Download {
    const known = this.#downloads.find(download => isSame(download.id, id))
    if (known !== undefined) return known
    const download = new Download(id, provider, pushedBytes)
    this.#downloads.push(download)
    return download
  }

  #finish(download: Download): boolean {
    const content = download.verify()
    if (content === null) {
      countDrop(this.#counters, 'digest')
      return false
    }
    this.put(download.id.digest, content)
    this.#downloads = this.#downloads.filter(each => each !== download)
    return true
  }
}
