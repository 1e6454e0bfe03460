// A block holds consecutive messages of one sender, in runs: the channel's tag, the size of the rest, and each message
// after its length. All three are 32-bit integers in network order.
//
// The check of a channel is a message of its own, on a reserved channel, before the channel's first run in the block.
// It takes an index like any other message.
import { PREFIX_BYTES } from '../../base/message.js'
import { CHECK_BYTES, readCheck, writeCheck } from '../../wire/channel-id.js'
import { channelTag, type ReservedChannel, TAG_BYTES } from '../../wire/channel-tags.js'
import { readU32, writeU32 } from '../../wire/header.js'

const RUN_HEADER_BYTES = 8
/** Each run costs every member an object. */
const RUNS_MAX = 4_096
/** A span is copied as a whole when the application reads its messages as objects. */
const SPAN_BYTES = 4_096
/** Only a block with a single message is larger. */
export const BLOCK_BYTES = 1_024_000

export const CHECKS = channelTag('tutti:checks' satisfies ReservedChannel)
/** A message of that channel has a tag and its check. */
const CHECK_MESSAGE_BYTES = TAG_BYTES + CHECK_BYTES
export const CHECK_RUN_BYTES = RUN_HEADER_BYTES + PREFIX_BYTES + CHECK_MESSAGE_BYTES

export const blockBytesMax = (messageBytesMax: number): number =>
  Math.max(BLOCK_BYTES, RUN_HEADER_BYTES + PREFIX_BYTES + messageBytesMax)

/** Memory that is not zeroed, as a plain Uint8Array: V8 compiles slower code for functions that also see Buffers. */
export const allocate = (length: number): Uint8Array => new Uint8Array(Buffer.allocUnsafeSlow(length).buffer, 0, length)

export class BlockWriter {
  length = 0
  #bytes = allocate(0)
  #runAt = 0
  #runs = 0
  #channel = -1
  /** The checks that the block has so far, by tag. */
  #checks: Map<number, number> | undefined

  /** Copies a message. Returns false if the block would exceed `bytesMax`; the first message always fits. */
  add(data: Uint8Array, channel: number, bytesMax: number, check = 0): boolean {
    const isNewCheck = check !== 0 && check !== this.#checks?.get(channel)
    const runs = isNewCheck ? 2 : Number(channel !== this.#channel)
    const before = isNewCheck ? CHECK_RUN_BYTES + RUN_HEADER_BYTES : runs * RUN_HEADER_BYTES
    const end = this.length + before + PREFIX_BYTES + data.length
    if (this.length > 0 && (end > bytesMax || this.#runs + runs > RUNS_MAX)) return false
    if (end > this.#bytes.length) this.#grow(Math.max(end, Math.min(2 * end, BLOCK_BYTES)))
    if (isNewCheck) this.#writeCheck(channel, check)
    this.#write(data, channel)
    return true
  }

  #writeCheck(channel: number, check: number): void {
    const message = new Uint8Array(CHECK_MESSAGE_BYTES)
    writeU32(message, 0, channel)
    writeCheck(message, TAG_BYTES, check)
    this.#write(message, CHECKS)
    this.#checks ??= new Map()
    this.#checks.set(channel, check)
  }

  #write(data: Uint8Array, channel: number): void {
    const isNewRun = channel !== this.#channel
    const at = this.length + (isNewRun ? RUN_HEADER_BYTES : 0)
    const end = at + PREFIX_BYTES + data.length
    const bytes = this.#bytes
    if (isNewRun) {
      this.#runAt = this.length
      this.#runs++
      this.#channel = channel
      writeU32(bytes, this.#runAt, channel)
    }
    writeU32(bytes, this.#runAt + 4, end - this.#runAt - RUN_HEADER_BYTES)
    writeU32(bytes, at, data.length)
    bytes.set(data, at + PREFIX_BYTES)
    this.length = end
  }

  /** Returns the block, and begins the next one. */
  take(): Uint8Array {
    const { length } = this
    const bytes = this.#bytes
    this.length = this.#runs = 0
    this.#channel = -1
    this.#checks = undefined
    if (length < 0.9 * bytes.length) return bytes.slice(0, length)
    this.#bytes = allocate(Math.min(bytes.length, BLOCK_BYTES))
    return bytes.subarray(0, length)
  }

  #grow(length: number): void {
    const bytes = allocate(length)
    bytes.set(this.#bytes.subarray(0, this.length))
    this.#bytes = bytes
  }
}

export interface ChannelRun {
  readonly channel: number
  /** 0: none. */
  readonly check: number
  readonly count: number
  /** The start, the end and the number of messages of each span. */
  readonly spans: readonly number[]
}

/** Returns null if the block is malformed. It then has no messages, at any member. */
export function readBlock(block: Uint8Array, messageBytesMax: number): ChannelRun[] | null {
  const runs: ChannelRun[] = []
  const checks = new Map<number, number>()
  for (let at = 0; at < block.length;) {
    const begin = at + RUN_HEADER_BYTES
    if (begin > block.length || runs.length === RUNS_MAX) return null
    const end = begin + readU32(block, at + 4)
    const run = end > begin && end <= block.length ? readRun(block, begin, end, messageBytesMax, checks) : null
    if (run === null) return null
    runs.push(run)
    at = end
  }
  return runs
}

/** @param checks  the checks that the block has so far, by tag. A run of checks adds to them */
function readRun(
  block: Uint8Array,
  begin: number,
  end: number,
  messageBytesMax: number,
  checks: Map<number, number>,
): ChannelRun | null {
  const channel = readU32(block, begin - RUN_HEADER_BYTES)
  const spans: number[] = []
  let count = 0
  for (let at = begin; at < end;) {
    const spanAt = at
    const before = count
    while (at < end && at - spanAt < SPAN_BYTES) {
      const length = readU32(block, at)
      at += PREFIX_BYTES + length
      if (at > end || length > messageBytesMax) return null
      if (channel === CHECKS && length === CHECK_MESSAGE_BYTES)
        checks.set(readU32(block, at - length), readCheck(block, at - CHECK_BYTES))
      count++
    }
    spans.push(spanAt, at, count - before)
  }
  return { channel, check: checks.get(channel) ?? 0, count, spans }
}
