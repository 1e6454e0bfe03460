import { newBackoff } from '../backoff.js'
import { BlockWriter } from '../block.js'
import type { CheckpointPosition, Claim } from '../messages.js'
import { digestOf } from '../roster.js'
import type { StatementSigner } from '../statements.js'
import { BlockSizer } from './block-sizer.js'
import { BlockPauses, type Surroundings } from './pauses.js'

interface OpenBlock {
  readonly claim: Claim
  readonly bytes: Uint8Array
  readonly sinceMs: number
  /** When the block's last packet left. */
  sentAtMs?: number
  /** The epoch has ended, so the block needs a new claim. */
  readonly isVoid?: boolean
}

/**
 * This member as a sender. One block awaits its decision while the next one fills. The first block is empty: its
 * decision shows that the member has caught up.
 */
export class BlockSender {
  /** Number of this session's blocks that are decided. */
  decided = 0
  readonly sizer: BlockSizer
  readonly #session: string
  readonly #writer = new BlockWriter()
  readonly #timer = newBackoff()
  readonly #pauses = new BlockPauses()
  #open: OpenBlock | null = null
  /** Until when the next block waits for other members. Infinite if it does not wait. */
  #pauseEndMs = Number.POSITIVE_INFINITY
  /** The ordinal of the last block with a message that somebody waits for. */
  #awaited = 0

  constructor(session: string, members: number) {
    this.sizer = new BlockSizer(members)
    this.#session = session
  }

  /** The ordinal of the block that is being filled. */
  get filling(): number {
    return this.decided + (this.#open === null ? 1 : 2)
  }

  /**
   * Whether a block with awaited messages is undecided. A leaving member waits for those, but not for the messages of
   * protocols: if all members left at once, none of them could finish.
   */
  get hasMessages(): boolean {
    return this.decided < this.#awaited
  }

  get deadlineMs(): number {
    return Math.min(this.#pauseEndMs, this.#timer.atMs)
  }

  get open(): Readonly<OpenBlock> | null {
    return this.#open
  }

  /** The open block, from its claim until `onPushed`. */
  get pushing(): Readonly<OpenBlock> | null {
    const open = this.#open
    return open === null || open.isVoid || open.sentAtMs !== undefined ? null : open
  }

  /** Copies a message into the block that is being filled. Returns false if that block is full. */
  add(data: Uint8Array, channel: number, bytesMax: number, isAwaited: boolean): boolean {
    if (!this.#writer.add(data, channel, bytesMax)) return false
    if (isAwaited) this.#awaited = this.filling
    return true
  }

  /** Whether the next block could be claimed now, and is large enough to be worth a pause. */
  isLargeBlockDue(blockBytes: number): boolean {
    return this.#open === null && this.#writer.length > blockBytes / 8
  }

  /** Returns whether the next block must wait. @param surroundings  null unless a large block is due */
  pollPause(surroundings: Surroundings | null, nowMs: number): boolean {
    const endMs = surroundings === null ? nowMs : this.#pauses.endMs(surroundings, nowMs)
    this.#pauseEndMs = nowMs < endMs ? endMs : Number.POSITIVE_INFINITY
    return nowMs < endMs
  }

  /** The last packet of the open block has left. */
  onPushed(nowMs: number): void {
    this.#open!.sentAtMs = nowMs
  }

  /** Returns the claim that is due to be sent again, or null. */
  pollResend(isEpochOpen: boolean, nowMs: number): Claim | null {
    const open = this.#open
    return this.#timer.pollResend(open !== null && !open.isVoid && isEpochOpen, nowMs) ? open!.claim : null
  }

  onBatchDecided(surroundings: Surroundings, nowMs: number): void {
    this.#pauses.onBatchDecided(surroundings, nowMs)
  }

  /** Returns whether the open block is decided at that position. */
  settle({ numbers, sessions }: CheckpointPosition, nowMs: number): boolean {
    if (this.#open === null) return false
    const { claim, sinceMs, sentAtMs = nowMs } = this.#open
    if (numbers[claim.sender] < claim.number || sessions[claim.sender] !== this.#session) return false
    this.#open = null
    this.decided++
    this.sizer.onDecided(claim.length, sentAtMs - sinceMs, nowMs - sentAtMs)
    this.#pauses.onBlockDecided(nowMs - sinceMs, nowMs)
    return true
  }

  /** This member has that rank in a new epoch. Its block numbers continue, so the open block is decided only once. */
  reopen(sender: number): void {
    if (this.#open !== null) this.#open = { ...this.#open, claim: { ...this.#open.claim, sender }, isVoid: true }
    this.#pauseEndMs = Number.POSITIVE_INFINITY
  }

  /**
   * Claims the next block, or the open one again if it is void or an earlier session has taken its number. Returns null
   * if nothing is due.
   */
  claim({ numbers }: CheckpointPosition, signing: StatementSigner, nowMs: number): OpenBlock | null {
    const number = numbers[signing.rank] + 1
    const open = this.#open
    const isDue =
      open === null ? this.#writer.length > 0 || this.decided === 0 : open.isVoid || open.claim.number < number
    if (!isDue) return null
    const bytes = this.#open?.bytes ?? this.#writer.take()
    const claim = {
      sender: signing.rank,
      session: this.#session,
      number,
      digest: digestOf(bytes),
      length: bytes.length,
    }
    this.#open = { claim: { ...claim, signature: signing.sign(signing.claimText(claim)) }, bytes, sinceMs: nowMs }
    this.#timer.onSent(nowMs)
    return this.#open
  }
}
