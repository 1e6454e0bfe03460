import { LRUCache } from 'lru-cache'
import type { Endpoint } from '../../../base/types.js'
import { type Certified, FETCH_RANGES_MAX } from '../messages.js'
import type { Part } from './packets.js'
import type { PacketStream } from './stream.js'

/** With more parts than this, a backlog accepts no further request. */
const PARTS_MAX = 4 * FETCH_RANGES_MAX
const BULK_BYTES = 32_768
const DIGESTS_MAX = 64

/** What one member has requested and not been sent yet. Decisions leave first. */
export class RepairBacklog {
  readonly stream: PacketStream
  readonly decisions: Certified[] = []
  parts: Part[] = []
  to: Endpoint
  requestedAtMs = 0
  /** By digest: where its last request began, and whether the one before began there too. */
  readonly #requests = new LRUCache<string, { readonly first: number; readonly isRepeated: boolean }>({
    max: DIGESTS_MAX,
  })

  constructor(stream: PacketStream, to: Endpoint) {
    this.stream = stream
    this.to = to
  }

  get isEmpty(): boolean {
    return this.decisions.length + this.parts.length === 0
  }

  /** Whether the backlog holds more than the repair of a few losses, or of a few small batches. */
  get isBulk(): boolean {
    let bytes = 0
    for (const { begin, end } of this.parts) {
      bytes += end - begin
      if (bytes > BULK_BYTES) return true
    }
    return false
  }

  accepts(digest: string): boolean {
    return this.parts.length <= PARTS_MAX && !this.parts.some(part => part.digest === digest)
  }

  onRequest(digest: string, first: number): void {
    this.#requests.set(digest, { first, isRepeated: this.#requests.get(digest)?.first === first })
  }

  /** Whether the last answer for that digest seems to be lost. */
  isRepeated(digest: string): boolean {
    return this.#requests.peek(digest)?.isRepeated ?? false
  }

  cancel(digest: string): void {
    this.parts = this.parts.filter(part => part.digest !== digest)
  }

  clear(): void {
    this.decisions.length = this.parts.length = 0
  }
}
