// Rules such as B12 are defined in docs/internals/byzantine.md.

import { newBackoff } from '../backoff.js'
import type { ByzantineStatus, Certified, CheckpointId } from '../messages.js'
import { type ByzantinePeer, nextAfter } from '../peers.js'
import type { StatementSigner } from '../statements.js'

/** The most decisions in one answer, and the most that a member keeps ahead of its height. */
export const SYNC_HEIGHTS_MAX = 32
/** How long a member keeps trying to get a batch if at most k members say that they have dropped it. */
const PATIENCE_MS = 1_000

/** The initial limit on how long a member continues to download a checkpoint that the others no longer list. */
const UNLISTED_MS = 10_000

export interface Offered<T> {
  readonly value: T
  readonly provider: number
}

/** The decisions whose blocks a member still awaits, and its requests for those that it has missed. */
export class CatchUp {
  readonly timer = newBackoff()
  /** By height. */
  readonly decisions = new Map<number, Offered<Certified>>()
  #asked = -1
  #wasAnswered = false
  #doubtedMs = Number.POSITIVE_INFINITY
  #unlisted: { readonly digest: string; readonly untilMs: number } | undefined
  #unlistedMs = UNLISTED_MS

  /** Takes a decision from another member. Returns false if it is forged. */
  add(decision: Certified, provider: number, height: number, signing: StatementSigner): boolean {
    const ahead = decision.batch.height - height
    // Later heights are signed with the lineage, which height 1 decides.
    if (ahead < 0 || ahead >= (height === 1 ? 1 : SYNC_HEIGHTS_MAX) || this.decisions.has(height + ahead)) return true
    // B12
    if (!signing.certifies(decision, true)) return false
    this.decisions.set(height + ahead, { value: decision, provider })
    this.#wasAnswered = true
    return true
  }

  enter(height: number): void {
    for (const decided of this.decisions.keys()) if (decided < height) this.decisions.delete(decided)
    this.timer.stop()
    this.#doubtedMs = Number.POSITIVE_INFINITY
  }

  /** Skipping costs the application messages, so the word of k members is not enough while batches still arrive. */
  pollCheckpointNeed(height: number, peers: readonly ByzantinePeer[], faultsMax: number, nowMs: number): boolean {
    const dropped = peers.filter(({ status }) => status!.oldest > height).length
    const isBehind = dropped > 0 && peers.filter(peer => peer.height > height).length > faultsMax
    this.#doubtedMs = isBehind ? Math.min(this.#doubtedMs, nowMs) : Number.POSITIVE_INFINITY
    return dropped > faultsMax || nowMs - this.#doubtedMs >= PATIENCE_MS
  }

  /**
   * Whether to continue with a checkpoint that still arrives, although it is no longer listed. A faulty provider may
   * be slow on purpose, so the time is bounded. The link may be slow instead, so the bound doubles when it is reached.
   */
  persistWith({ digest }: CheckpointId, nowMs: number): boolean {
    if (this.#unlisted?.digest !== digest) this.#unlisted = { digest, untilMs: nowMs + this.#unlistedMs }
    if (nowMs < this.#unlisted.untilMs) return true
    this.#unlistedMs *= 2
    return false
  }

  /**
   * The member to ask for the decisions from `height` on, if a request is due.
   * @param isWaiting  whether this member is waiting for a decision
   */
  poll(
    height: number,
    isWaiting: boolean,
    peers: readonly ByzantinePeer[],
    faultsMax: number,
    nowMs: number,
  ): ByzantinePeer | undefined {
    const ahead = peers.filter(peer => peer.height > height)
    const isNeeded = !this.decisions.has(height) && (isWaiting || ahead.length > 0)
    const isBehind = ahead.length > faultsMax
    const isDue = this.timer.pollResend(isNeeded, nowMs) || (isNeeded && isBehind && this.#wasAnswered)
    if (!this.decisions.has(height)) this.#wasAnswered = false
    if (!isDue) return undefined
    const peer = nextAfter(isBehind ? ahead : peers, this.#asked)
    this.#asked = peer?.rank ?? -1
    return peer
  }
}

type Signer = Pick<ByzantinePeer, 'rank' | 'status'>

/** B13: the checkpoints that k + 1 members have signed and that would bring this member forward, newest first. */
export const certifiedCheckpoints = (
  peers: readonly Signer[],
  height: number,
  faultsMax: number,
): Offered<CheckpointId>[] => certified(peers, height, faultsMax, ({ checkpoints }) => checkpoints)

/** B35: the same for the first position of an epoch. */
export const certifiedOpenings = (
  peers: readonly Signer[],
  height: number,
  faultsMax: number,
): Offered<CheckpointId>[] =>
  certified(peers, height, faultsMax, ({ opening }) => (opening === undefined ? [] : [opening]))

function certified(
  peers: readonly Signer[],
  height: number,
  faultsMax: number,
  listedIn: (status: ByzantineStatus) => readonly CheckpointId[],
): Offered<CheckpointId>[] {
  const listedBy = ({ status }: Signer): readonly CheckpointId[] => (status === undefined ? [] : listedIn(status))
  const signers = ({ height, digest, length }: CheckpointId): number =>
    peers.filter(peer =>
      listedBy(peer).some(each => each.height === height && each.digest === digest && each.length === length),
    ).length
  return peers
    .flatMap(peer => listedBy(peer).map(value => ({ value, provider: peer.rank })))
    .filter(({ value }) => value.height >= height && signers(value) > faultsMax)
    .sort((a, b) => b.value.height - a.value.height)
}
