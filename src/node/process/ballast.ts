import type { MemoryPort } from '../../base/ports.js'

/*
 * V8 begins a major collection when the old generation nears a limit. It counts new array buffers towards that limit,
 * even those that die young, but it sets the limit only by how fast objects on the heap grow old. A member that copies
 * messages at full rate lets almost no object grow old. So it gets less room than its copies fill between two minor
 * collections, and it thrashes: it has a major collection for every 20 to 40 MB of messages.
 *
 * Ballast is garbage that grows old in place of the copies. The next major collection frees it, and sets a limit with
 * enough room. That limit holds until something else causes a major collection.
 */

const MIB = 2 ** 20
/** V8 leaves at least this much room, so fewer copies cannot have caused a major collection. */
const COPIED_BYTES_MIN = 8 * MIB
/** Major collections that lie further apart, in copies or in time, cost little. */
const COPIED_BYTES_MAX = 128 * MIB
const INTERVAL_MS_MAX = 2_000
/**
 * In each round of collections, these are followed by ballast. The one after each shows whether it has helped. The rest
 * of the round limits the cost where it does not help, as in an application that keeps all messages.
 */
const ATTEMPTS = [2, 4, 6]
const ROUND_COLLECTIONS = 64
/** Arrays of 1 MiB. Together they overflow the young generation of Node.js 20, which makes them old at once. */
const BALLAST_ARRAYS = 16
const ARRAY_ELEMENTS = MIB / 8
/** V8 may set the limit to four times the heap. So a process that uses more of its memory gets no ballast. */
const USED_SHARE_MAX = 1 / 8

/** Decides after which major collections to allocate ballast. */
export class ThrashDetector {
  readonly #memory: Pick<MemoryPort, 'usedShare'>
  /** The major collections since the thrashing began. */
  #collections = 0
  #lastMs = Number.NEGATIVE_INFINITY
  #lastBytes = 0

  constructor(memory: Pick<MemoryPort, 'usedShare'>) {
    this.#memory = memory
  }

  /** Returns whether ballast is due. @param totalBytes  all copies so far */
  onMajorCollection(nowMs: number, totalBytes: number): boolean {
    const copiedBytes = totalBytes - this.#lastBytes
    const intervalMs = nowMs - this.#lastMs
    this.#lastBytes = totalBytes
    this.#lastMs = nowMs
    if (copiedBytes > COPIED_BYTES_MAX) {
      this.#collections = 0
      return false
    }
    if (copiedBytes < COPIED_BYTES_MIN || intervalMs > INTERVAL_MS_MAX) return false
    return ATTEMPTS.includes(++this.#collections % ROUND_COLLECTIONS) && this.#memory.usedShare() <= USED_SHARE_MAX
  }
}

function allocateBallast(): void {
  Array.from({ length: BALLAST_ARRAYS }, () => new Array(ARRAY_ELEMENTS))
}

/** Only a major collection frees a registered object. A `PerformanceObserver` would also run for each minor one. */
let registry: FinalizationRegistry<void> | undefined

/**
 * From now on, allocates ballast whenever the copies of messages make this thread's garbage collector thrash.
 * @param totalBytes  returns the size of all copies so far
 */
export function watchForThrashing(memory: MemoryPort, totalBytes: () => number): void {
  if (registry !== undefined) return
  const detector = new ThrashDetector(memory)
  registry = new FinalizationRegistry(() => {
    if (detector.onMajorCollection(performance.now(), totalBytes())) allocateBallast()
    registry!.register({})
  })
  registry.register({})
}
