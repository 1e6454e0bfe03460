import { newBackoff } from '../backoff.js'
import { BlockWriter } from '../block.js'
import type { CheckpointPosition, Claim } from '../messages.js'
import { digestOf } from '../roster.js'
import type { StatementSigner } from '../statements.js'
import { BlockSizer } from './block-sizer.js'
import { BlockPauses } from './pauses.js'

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
  readonly writer = new BlockWriter()
  readonly timer = newBackoff()
  open: OpenBlock | null = null
  /** Number of this session's blocks that are decided. */
  decided = 0
  readonly sizer: BlockSizer
  readonly pauses = new BlockPauses()
  readonly #session: string
  /** The ordinal of the last block with a message that somebody waits for. */
  #awaited = 0

  constructor(session: string, members: number) {
    this.sizer = new BlockSizer(members)
    this.#session = session
  }

  /** The ordinal of the block that is being filled. */
  get filling(): number {
    return this.decided + (this.open === null ? 1 : 2)
  }

  /**
   * Whether a block with awaited messages is undecided. A leaving member waits for those, but not for the messages of
   * protocols: if all members left at once, none of them could finish.
   */
  get hasMessages(): boolean {
    return this.decided < this.#awaited
  }

  /** The block that is being filled has a message that somebody waits for. */
  noteMessage(): void {
    this.#awaited = this.filling
  }

  /** Returns whether the open block is decided at that position. */
  settle({ numbers, sessions }: CheckpointPosition, nowMs: number): boolean {
    if (this.open === null) return false
    const { claim, sinceMs, sentAtMs = nowMs } = this.open
    if (numbers[claim.sender] < claim.number || sessions[claim.sender] !== this.#session) return false
    this.open = null
    this.decided++
    this.sizer.onDecided(claim.length, sentAtMs - sinceMs, nowMs - sentAtMs)
    this.pauses.onBlockDecided(nowMs - sinceMs, nowMs)
    return true
  }

  /** This member has that rank in a new epoch. Its block numbers continue, so the open block is decided only once. */
  reopen(sender: number): void {
    if (this.open !== null) this.open = { ...this.open, claim: { ...this.open.claim, sender }, isVoid: true }
  }

  /**
   * Claims the next block, or the open one again if it is void or an earlier session has taken its number. Returns null
   * if nothing is due.
   */
  claim({ numbers }: CheckpointPosition, signing: StatementSigner, nowMs: number): OpenBlock | null {
    const number = numbers[signing.rank] + 1
    const { open } = this
    const isDue =
      open === null ? this.writer.length > 0 || this.decided === 0 : open.isVoid || open.claim.number < number
    if (!isDue) return null
    const bytes = this.open?.bytes ?? this.writer.take()
    const claim = {
      sender: signing.rank,
      session: this.#session,
      number,
      digest: digestOf(bytes),
      length: bytes.length,
    }
    this.open = { claim: { ...claim, signature: signing.sign(signing.claimText(claim)) }, bytes, sinceMs: nowMs }
    this.timer.onSent(nowMs)
    return this.open
  }
}
