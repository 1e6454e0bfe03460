import { BLOCK_BYTES } from '../block.js'

export const BLOCK_BYTES_MIN = 8_192
const FIRST_BYTES = 65_536
/** Sending a block takes this many times as long as deciding it, because a lone sender is idle during the votes. */
const VOTES_PER_BLOCK = 4
/** Bounds on the time that a block takes to send. The sender's next message waits that long. */
const BLOCK_MS_MIN = 40
const BLOCK_MS_MAX = 400
/** The bytes that the claim, the proposal and the votes of a batch take on each link, for each member. */
const MEMBER_BYTES = 600
const DATA_PER_VOTE_BYTE = 16

/** With this much data in each batch, the votes take only a small share of a link. */
export const batchBytesMin = (members: number): number => DATA_PER_VOTE_BYTE * MEMBER_BYTES * members

/** Adapts the size of this member's blocks to the rate at which they leave. */
export class BlockSizer {
  bytes = FIRST_BYTES
  readonly #batchBytesMin: number
  #lastVoteMs = 0

  constructor(members: number) {
    this.#batchBytesMin = batchBytesMin(members)
  }

  /** A block is decided. It took `sendMs` to leave, and the votes took another `voteMs`. */
  onDecided(length: number, sendMs: number, voteMs: number): void {
    // One slow decision may have waited for a repair, or for a queue.
    const usualMs = Math.min(voteMs, this.#lastVoteMs)
    this.#lastVoteMs = voteMs
    const worthwhileMs = Math.max(VOTES_PER_BLOCK * usualMs, (sendMs * this.#batchBytesMin) / Math.max(length, 1))
    const blockMs = Math.max(BLOCK_MS_MIN, Math.min(worthwhileMs, BLOCK_MS_MAX))
    const fitting = (length * blockMs) / Math.max(sendMs, 1)
    // A short block that leaves at once says nothing about the rate.
    const [low, high] = sendMs > blockMs ? [this.bytes / 2, this.bytes] : [this.bytes, Math.max(this.bytes, 2 * length)]
    const bytes = Math.max(low, Math.min(fitting, high))
    this.bytes = Math.floor(Math.max(BLOCK_BYTES_MIN, Math.min(bytes, BLOCK_BYTES)))
  }
}
