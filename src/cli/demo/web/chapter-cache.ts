import { LRUCache } from 'lru-cache'
import type { RunRequest } from './runs.js'

/** A chapter takes 40 to 250 kB as JSON. */
const BYTES_MAX = 32 * 2 ** 20

/**
 * The chapters that were requested last. The name and the seed determine a chapter, so all pages can share one
 * computation, even while it is still running. A failure is not kept: the next request tries again.
 */
export class ChapterCache {
  readonly #chapters: LRUCache<string, Buffer, RunRequest>

  /** @param compute  checks the request, and resolves with the chapter as JSON */
  constructor(compute: (request: RunRequest) => Promise<Buffer>, bytesMax = BYTES_MAX) {
    this.#chapters = new LRUCache<string, Buffer, RunRequest>({
      maxSize: bytesMax,
      sizeCalculation: json => json.length,
      fetchMethod: (_key, _stale, { context }) => compute(context),
      // The pages that wait for a chapter get it, even if other chapters have evicted its entry in the meantime.
      ignoreFetchAbort: true,
    })
  }

  get({ name, seed }: RunRequest): Promise<Buffer> {
    return this.#chapters.forceFetch(JSON.stringify([name, seed]), { context: { name, seed } })
  }
}
