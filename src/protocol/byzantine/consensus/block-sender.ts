/**
 * The group orders blocks, not messages, because each place in the order costs a round of signed votes. A member
 * therefore collects its messages in a block, and signs a *claim*: the block's number, digest and length. Each block
 * must be decided once and in order, although claims get lost, epochs end, and an earlier process with the same key may
 * have claims under way.
 *
 * A sender has at most two blocks. The *open* block is claimed, and waits for its decision. Meanwhile, the *filling*
 * block takes new messages. A block goes through these stages:
 *
 *     filling ──claim──▶ pushing ──onPushed──▶ pushed ──settle──▶ decided
 *                           ▲                    │
 *                           └────claim again─────┘
 *
 * The open block is claimed again in two cases, whether or not it has been pushed:
 * - The epoch has ended. A claim counts only in the epoch in which it was signed (B23), so the old one is *void*.
 * - The group has decided a claim of another session with the same number. The block then takes the next number.
 *
 * Blocks are counted in two ways. The *number* in a claim counts the blocks of the member, across all its sessions and
 * epochs. The *ordinal* counts the blocks of this session, from 1. It stays the same when a block is claimed again, so
 * the application's sends are tracked by ordinal.
 *
 * The following must always hold:
 * - The filling block is claimed only when no block is open. So blocks are decided in the order of their ordinals.
 * - A block keeps its bytes until it is decided.
 * - Only the first block of a session may be empty. It is claimed even without a message, because its decision shows
 *   that the session has caught up and may vote (B17).
 * - Every message is in the filling block, in the open block, or in a decided one.
 *
 * docs/internals/byzantine.md defines the other terms, and the numbered rules such as B17.
 */

import { invariant } from '../../../base/errors.js'
import { newBackoff } from '../backoff.js'
import { BlockWriter } from '../block.js'
import type { CheckpointPosition, Claim } from '../messages.js'
import { digestOf } from '../roster.js'
import type { StatementSigner } from '../statements.js'
import { BlockSizer } from './block-sizer.js'
import { BlockPauses, type Surroundings } from './pauses.js'

/** A block is large if it has more than this share of the full size. Smaller blocks never pause. */
const LARGE_SHARE = 1 / 8

interface OpenBlock {
  readonly claim: Claim
  readonly bytes: Uint8Array
  readonly claimedAtMs: number
  /** When the block's last packet left. Undefined until then. */
  pushedAtMs?: number
  /** The epoch of the claim has ended, so the block needs a new claim. */
  readonly isVoid?: boolean
}

/** Turns this member's messages into claimed blocks, and follows each block until it is decided. */
export class BlockSender {
  /** The ordinal of the last decided block, or 0. */
  decided = 0
  readonly sizer: BlockSizer
  readonly #session: string
  readonly #fillingBlock = new BlockWriter()
  readonly #resend = newBackoff()
  readonly #pauses = new BlockPauses()
  #open: OpenBlock | null = null
  /** The ordinal of the last block that has an awaited message, or 0. */
  #lastAwaited = 0
  /** Until when the filling block waits for other members. Infinite if it does not wait. */
  #pauseEndMs = Number.POSITIVE_INFINITY

  /** @param members  the size of the roster */
  constructor(session: string, members: number) {
    this.sizer = new BlockSizer(members)
    this.#session = session
  }

  get deadlineMs(): number {
    return Math.min(this.#pauseEndMs, this.#resend.atMs)
  }

  /** The ordinal of the filling block. */
  get filling(): number {
    return this.decided + (this.#open === null ? 1 : 2)
  }

  get open(): Readonly<OpenBlock> | null {
    return this.#open
  }

  /** The open block, if its claim is valid and `onPushed` is still to come. Otherwise null. */
  get pushing(): Readonly<OpenBlock> | null {
    const open = this.#open
    return open === null || open.isVoid || open.pushedAtMs !== undefined ? null : open
  }

  /** Whether an awaited message is still undecided. */
  get hasAwaitedMessages(): boolean {
    return this.decided < this.#lastAwaited
  }

  /**
   * Copies a message into the filling block. Returns false if that block is full.
   * @param isAwaited  whether this member waits for the message before it leaves. It does not wait for the messages of
   *   tutti's own protocols: if all members left at once, none of them could finish
   */
  add(data: Uint8Array, channel: number, bytesMax: number, isAwaited: boolean, check = 0): boolean {
    if (!this.#fillingBlock.add(data, channel, bytesMax, check)) return false
    if (isAwaited) this.#lastAwaited = this.filling
    return true
  }

  /** Whether the filling block is large, and next to be claimed. @param blockBytes  the size of a full block */
  isLargeBlockDue(blockBytes: number): boolean {
    return this.#open === null && this.#fillingBlock.length > LARGE_SHARE * blockBytes
  }

  /** Ends the pause until `pollPause` renews it, so that a member that no longer claims does not wake up for it. */
  clearPause(): void {
    this.#pauseEndMs = Number.POSITIVE_INFINITY
  }

  /**
   * Returns whether the filling block must wait for other members. `BlockPauses` explains why.
   * @param surroundings  null unless a large block is due
   */
  pollPause(surroundings: Surroundings | null, nowMs: number): boolean {
    const endMs = surroundings === null ? nowMs : this.#pauses.endMs(surroundings, nowMs)
    const isPausing = nowMs < endMs
    this.#pauseEndMs = isPausing ? endMs : Number.POSITIVE_INFINITY
    return isPausing
  }

  /**
   * Signs the claim that is due, and returns its block for the caller to multicast. Returns null if no claim is due.
   * @param position  the end of the ledger, which must be in the epoch of `signing`
   */
  claim(position: CheckpointPosition, signing: StatementSigner, nowMs: number): Readonly<OpenBlock> | null {
    const sender = signing.rank
    const number = position.numbers[sender] + 1
    if (!this.#isClaimDue(number)) return null
    const bytes = this.#open?.bytes ?? this.#fillingBlock.take()
    invariant(bytes.length > 0 || this.decided === 0, 'only the first block of a session is empty')
    const unsigned = { sender, session: this.#session, number, digest: digestOf(bytes), length: bytes.length }
    const claim = { ...unsigned, signature: signing.sign(signing.claimText(unsigned)) }
    this.#open = { claim, bytes, claimedAtMs: nowMs }
    this.#resend.onSent(nowMs)
    return this.#open
  }

  /** The last packet of the open block has left. */
  onPushed(nowMs: number): void {
    invariant(this.pushing !== null, 'a block is pushed once for each claim')
    this.#open!.pushedAtMs = nowMs
  }

  /**
   * Returns the open block's claim if it is time to send it again. Otherwise returns null.
   * @param isEpochOpen  whether the ledger is in this member's epoch. Otherwise no claim can be decided
   */
  pollResend(isEpochOpen: boolean, nowMs: number): Claim | null {
    const open = this.#open
    return this.#resend.pollResend(open !== null && !open.isVoid && isEpochOpen, nowMs) ? open!.claim : null
  }

  /** Counts the open block as decided if the history up to that position contains it. */
  settle({ numbers, sessions }: CheckpointPosition, nowMs: number): void {
    if (this.#open === null) return
    // The others may have the bytes from an earlier claim, so the decision can come before the push has ended.
    const { claim, claimedAtMs, pushedAtMs = nowMs } = this.#open
    // The number alone does not tell, because another session may have claimed it too.
    if (numbers[claim.sender] < claim.number || sessions[claim.sender] !== this.#session) return
    this.#open = null
    this.decided++
    invariant(!this.hasAwaitedMessages || this.#fillingBlock.length > 0, 'every undecided message is in a block')
    this.sizer.onDecided(claim.length, pushedAtMs - claimedAtMs, nowMs - pushedAtMs)
    this.#pauses.onBlockDecided(nowMs - claimedAtMs, nowMs)
  }

  /** A batch is decided, with or without a block of this member. */
  onBatchDecided(surroundings: Surroundings, nowMs: number): void {
    this.#pauses.onBatchDecided(surroundings, nowMs)
  }

  /**
   * This member has entered a new epoch, in which it has that rank. The open block may have been decided in batches
   * that the member has missed. Numbers continue across epochs (B24), so `settle` can tell by the new rank.
   */
  onEpoch(rank: number): void {
    if (this.#open !== null) this.#open = { ...this.#open, claim: { ...this.#open.claim, sender: rank }, isVoid: true }
  }

  /** @param number  the next number that the group will decide for this member */
  #isClaimDue(number: number): boolean {
    const open = this.#open
    if (open === null) return this.#fillingBlock.length > 0 || this.decided === 0
    return open.isVoid === true || open.claim.number < number
  }
}
