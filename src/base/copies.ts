import { markAsUntransferable } from 'node:worker_threads'

/*
 * The application may keep a message, so the message is copied out of its packet. Allocating a block of memory costs
 * more than filling it, so copies share blocks. A kept message keeps its whole block alive, which limits their size.
 */

/** Size of the block that small copies share: twice that of Node's own pool. */
const BLOCK_BYTES_MIN = 16_384
/** Only a single message that is larger than this gets a larger block. */
const BLOCK_BYTES_MAX = 65_536
/** Between these two sizes, a block holds at most this many messages. */
const BLOCK_MESSAGES = 64

/** Node's class for a view of existing memory. `Buffer.from` and `subarray` take three times as long. */
export const FastBuffer: new (memory: ArrayBufferLike, offset: number, length: number) => Buffer =
  Buffer[Symbol.species as never]

/** A block of memory for messages that the application may keep. */
export class MessageMemory {
  readonly buffer: ArrayBuffer
  readonly bytes: Buffer
  used = 0

  constructor(length: number) {
    this.bytes = Buffer.allocUnsafeSlow(length)
    this.buffer = this.bytes.buffer as ArrayBuffer
    // Transferring one message to a worker would detach the other messages in the block.
    markAsUntransferable(this.buffer)
  }
}

export const NO_MEMORY = new MessageMemory(0)
let shared = NO_MEMORY
const scratch = new Uint8Array(BLOCK_BYTES_MAX)

/** Returns a block whose last `length` used bytes are the caller's. */
export function reserve(length: number): MessageMemory {
  if (length > shared.bytes.length - shared.used) shared = new MessageMemory(Math.max(length, BLOCK_BYTES_MIN))
  shared.used += length
  return shared
}

/**
 * Copies spans of a slab into blocks, side by side and a run of spans at a time. The spans are usually the bodies of
 * the packets of a train, with a header and some padding between each two.
 */
export class SpanCopier {
  /** The block with the copy of the last run, and the offset of that copy. */
  memory = NO_MEMORY
  offset = 0
  /** Index in `spans` at which the next run begins. */
  next = 0
  readonly #bytes: Uint8Array
  readonly #spans: readonly number[]
  readonly #spansEnd: number
  readonly #blockBytes: number

  /**
   * @param spans  the start and the end of each span in `bytes`, up to index `spansEnd`
   * @param messageBytes  average size of the messages in the spans
   */
  constructor(bytes: Uint8Array, spans: readonly number[], spansEnd: number, messageBytes: number) {
    this.#bytes = bytes
    this.#spans = spans
    this.#spansEnd = spansEnd
    this.#blockBytes = Math.min(Math.max(BLOCK_MESSAGES * messageBytes, BLOCK_BYTES_MIN), BLOCK_BYTES_MAX) | 0
  }

  /** Copies the next span, and as many of the following ones as lie close behind it and fit into its block. */
  copyRun(): void {
    const spans = this.#spans
    const first = this.next
    const from = spans[first]
    let to = spans[first + 1]
    let length = to - from
    const room = shared.bytes.length - shared.used
    const lengthMax = length <= room ? room : this.#blockBytes
    let next = first + 2
    for (; next < this.#spansEnd; next += 2) {
      // A repaired packet can lie before its predecessor, and the packets of other senders in between.
      const gap = spans[next] - to
      const end = spans[next + 1]
      const more = end - spans[next]
      if (gap < 0 || gap > more || length + more > lengthMax || end - from > scratch.length) break
      length += more
      to = end
    }
    const run = this.#bytes.subarray(from, to)
    this.next = next
    this.memory = reserve(length)
    this.offset = this.memory.used - length
    this.memory.bytes.set(length === run.length ? run : withoutGaps(run, spans, first, next), this.offset)
  }
}

/**
 * Closes the gaps of a run in `scratch`, which stays in the processor's cache. A new block is not in the cache, and one
 * long copy into it takes much less time than a short one for each span. Copying the gaps along would be faster still,
 * but V8 collects garbage in proportion to the bytes that blocks take.
 */
function withoutGaps(run: Uint8Array, spans: readonly number[], first: number, end: number): Uint8Array {
  const from = spans[first]
  scratch.set(run)
  let length = spans[first + 1] - from
  for (let i = first + 2; i < end; i += 2) {
    scratch.copyWithin(length, spans[i] - from, spans[i + 1] - from)
    length += spans[i + 1] - spans[i]
  }
  return scratch.subarray(0, length)
}
