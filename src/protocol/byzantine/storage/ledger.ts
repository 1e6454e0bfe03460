/**
 * The ledger is a member's copy of the decided history: one batch at each height. Members that lag, restart or join
 * fetch that history from the others, but nobody can keep all of it, and no single member can be trusted to sum it up.
 * So all members make checkpoints at the same heights, and k + 1 equal digests prove one (B13). A ledger keeps the last
 * two checkpoints and the batches since the older one. Members finish a checkpoint at different times, and can still
 * vouch for the older one meanwhile.
 *
 * A position sums up the history to a height: the last batch, each member's last claim, and the changes of members.
 * Such a change, a succession, ends an epoch. The opening is the position at which the next epoch begins. Unlike a
 * checkpoint it needs nothing from the application, so a newcomer can vote from there before it has the state (B35).
 *
 * The following must always hold:
 *
 * - A position depends only on the decided batches and the group's settings. It is part of each checkpoint, so any
 *   local influence would give honest members different digests. The same goes for the height at which one is due.
 * - The entries have consecutive heights, and end at `position`.
 * - `roster` lists the members that decide the next height.
 * - There are at most two checkpoints, and the ledger has every batch after each of them.
 *
 * The ledger verifies no signature. Its callers check a decision or a checkpoint before they add it.
 *
 * The order of the steps in `append` matters. The old roster has decided the last batch of an epoch, so the claims of
 * that batch are recorded under the old ranks. Only then does the succession renumber the members. The entry is stored
 * last, so that its position, and the checkpoint that is made from it, belong to the new epoch. The application fills
 * that checkpoint later, and further batches may be appended before `addCheckpoint` gets it.
 *
 * docs/internals/byzantine.md defines the terms, and the numbered rules such as B13.
 */

import { invariant } from '../../../base/errors.js'
import { readU32 } from '../../../wire/header.js'
import { type ChannelRun, readBlock } from '../block.js'
import {
  type Certified,
  type CheckpointId,
  type CheckpointPosition,
  type ClaimBatch,
  POSITION,
  type Succession,
} from '../messages.js'
import { digestOf, epochOf, type Roster } from '../roster.js'
import { batchDigest } from '../statements.js'
import { type PacketContent, Rope } from './rope.js'

/**
 * A checkpoint is due when the batches since the last one weigh `checkpointBytes`. Each batch weighs this much besides
 * its blocks, so that small batches bring a checkpoint too. That bounds the certificates that a joiner must verify.
 */
const HEIGHT_BYTES = 16_384
/** The primary changes this often, which bounds the harm of one that is slow on purpose. */
const TERM_HEIGHTS = 1_024

export const weightOf = ({ claims }: ClaimBatch): number =>
  claims.reduce((sum, { length }) => sum + length, HEIGHT_BYTES)

/** The lineage that begins with the batch of that digest. */
export const lineageOf = (digest: string): string => digest.slice(0, 16)

const incarnationOf = ({ scope }: Roster, rank: number): string => digestOf(`${scope} ${rank}`).slice(0, 16)

export interface LedgerEntry {
  readonly decision: Certified
  /** The block of each claim. */
  readonly blocks: readonly Uint8Array[]
  /** The position after the batch. A checkpoint is due if its weight is 0. */
  readonly position: CheckpointPosition
}

/** An entry with the runs of each block; null for a malformed block. */
export interface ParsedEntry extends LedgerEntry {
  readonly runs: readonly (readonly ChannelRun[] | null)[]
}

/** Its bytes are the length of the encoded position, that position, and the state of services and application. */
export interface LedgerCheckpoint extends CheckpointId {
  readonly bytes: Rope
  readonly position: CheckpointPosition
  /** The bytes after the position. A checkpoint that this member has made is in chunks, so each access copies them. */
  readonly state: Uint8Array
}

/** The bytes of a checkpoint before its state. */
export function checkpointHead(position: CheckpointPosition): Uint8Array {
  const head = POSITION.encode(position)
  const size = Buffer.alloc(4)
  size.writeUInt32BE(head.length)
  return Buffer.concat([size, head])
}

export function checkpointOf(chunks: readonly Uint8Array[], digest: string): LedgerCheckpoint {
  const bytes = new Rope(chunks)
  const end = 4 + readU32(bytes.subarray(0, 4), 0)
  const position = POSITION.decode(bytes.subarray(4, end))
  invariant(position !== null, 'a checkpoint comes from an honest member')
  return {
    height: position.height,
    digest,
    length: bytes.length,
    bytes,
    position,
    get state() {
      return bytes.subarray(end)
    },
  }
}

export const readCheckpoint = (bytes: Uint8Array, digest = digestOf(bytes)): LedgerCheckpoint =>
  checkpointOf([bytes], digest)

/** The first position of an epoch, as a checkpoint without a state. */
export const openingAt = (position: CheckpointPosition): LedgerCheckpoint => readCheckpoint(checkpointHead(position))

/** Whether `tutti restore` has created that position, so the new group has decided nothing yet. */
export const isJustRestored = ({ height, epoch, successions }: CheckpointPosition): boolean =>
  height === epoch?.base && successions.at(-1)!.restoration !== undefined

/** The decided history that a member keeps for others: two checkpoints, and the batches since the older one. */
export class Ledger {
  /** The position after the last decided batch. */
  position: CheckpointPosition
  /** The position before the first batch. */
  readonly origin: CheckpointPosition
  /** Oldest first. */
  checkpoints: LedgerCheckpoint[] = []
  /** The total weight of the entries. */
  weight = 0
  /** The roster of the first epoch. A member that has joined in a later one has the list from its options here. */
  readonly genesis: Roster
  /** The roster of the next height. */
  roster: Roster
  /** The roster of the previous epoch, if this ledger has passed through it. */
  previous: Roster | undefined
  /**
   * The opening of this epoch, which this member offers to newcomers. They need every batch after it, so it is dropped
   * together with the first of those batches. The first epoch has no opening.
   */
  opening: LedgerCheckpoint | undefined
  /**
   * The ledger has skipped to an opening, and has got no checkpoint since. The member can vote, but cannot join yet:
   * its application has no state to which it could apply the batches.
   */
  lacksState = false
  #entries: LedgerEntry[] = []
  /** The blocks of the entries, by digest. */
  readonly #blocks = new Map<string, Uint8Array>()
  /** The height of the latest checkpoint, even if it could not be made. Only later ones are accepted. */
  #lastCheckpoint = 0

  constructor(roster: Roster) {
    const [numbers, sessions] = [roster.names.map(() => 0), roster.names.map(() => '')]
    const start = { height: 0, digest: '', lineage: '', author: 0, index: 0, weight: 0 }
    this.genesis = this.roster = roster
    this.position = this.origin = { ...start, numbers, sessions, successions: [], incarnations: [] }
  }

  /** The first undecided height. */
  get height(): number {
    return this.position.height + 1
  }

  /** The height of the first entry. */
  get oldest(): number {
    return this.height - this.#entries.length
  }

  /** The rank of the primary in round 0: the author of the last batch, or the next member when a term ends. */
  get primary(): number {
    return (this.position.author + (this.height % TERM_HEIGHTS === 0 ? 1 : 0)) % this.roster.size
  }

  at(height: number): LedgerEntry | undefined {
    return this.#entries[height - this.oldest]
  }

  /** The digest of the roster that decides that height, or '' if this member must not supply the decision. */
  rosterAt(height: number): string {
    if (height > this.roster.epoch.base) return this.roster.digest
    const { successions } = this.position
    const ending = successions.findLastIndex(({ epoch }) => epoch.base < height)
    // B41: a decision from before a restore would lead a newcomer with the same keys into the old group.
    return ending > successions.findLastIndex(({ restoration }) => restoration) ? successions[ending].roster : ''
  }

  rosterAfter(position: CheckpointPosition): Roster {
    const { successions } = position
    if (successions.length === 0) return this.genesis
    const group = successions.findLast(({ restoration }) => restoration)?.restoration?.group
    return this.genesis.with(successions.at(-1)!.members, epochOf(position), group)
  }

  /** The members after a position, by rank. A member keeps its incarnation for as long as it keeps its key. */
  membersAfter({ successions, incarnations }: CheckpointPosition): { name: string; incarnation: string }[] {
    const names = successions.at(-1)?.members.map(({ name }) => name) ?? this.genesis.names
    return names.map((name, rank) => ({ name, incarnation: incarnations[rank] ?? incarnationOf(this.genesis, rank) }))
  }

  /**
   * The bytes of the blocks from that height on. Infinite if the height is more than `heightsMax` back, or was dropped.
   */
  bytesFrom(first: number, heightsMax: number): number {
    if (first < Math.max(this.oldest, this.height - heightsMax)) return Number.POSITIVE_INFINITY
    const entries = this.#entries.slice(first - this.oldest)
    return entries.reduce((sum, { decision }) => sum + weightOf(decision.batch) - HEIGHT_BYTES, 0)
  }

  /** The block, checkpoint or opening with that digest, for a member that fetches it. */
  content(digest: string): PacketContent | undefined {
    return this.#blocks.get(digest) ?? [...this.checkpoints, this.opening].find(each => each?.digest === digest)?.bytes
  }

  runsOf(blocks: readonly Uint8Array[]): ParsedEntry['runs'] {
    return blocks.map(block => readBlock(block, this.roster.settings.messageBytesMax))
  }

  append(decision: Certified, blocks: readonly Uint8Array[]): ParsedEntry {
    const { batch } = decision
    const before = this.position
    invariant(batch.height === this.height, 'batches are appended in order')
    const digest = batchDigest(batch)
    const runs = this.runsOf(blocks)
    const weight = before.weight + weightOf(batch)
    const [numbers, sessions] = [[...before.numbers], [...before.sessions]]
    for (const { sender, number, session } of batch.claims) {
      numbers[sender] = number
      sessions[sender] = session
    }
    this.position = {
      ...before,
      height: batch.height,
      digest,
      lineage: before.lineage || lineageOf(digest),
      author: batch.author,
      index: runs.flat().reduce((index, run) => index + (run?.count ?? 0), before.index),
      weight: weight < this.roster.settings.checkpointBytes ? weight : 0,
      numbers,
      sessions,
    }
    if (batch.succession !== undefined) this.#succeed(batch.succession)
    const entry = { decision, blocks, position: this.position }
    this.#keep(entry)
    return { ...entry, runs }
  }

  /**
   * Adds the checkpoint of a height, and forgets the history before the previous checkpoint. Returns false, and does
   * nothing, if that height or a later one has had its checkpoint.
   * @param checkpoint  null if it could not be made. The history is trimmed anyway, so that it stays bounded
   */
  addCheckpoint(height: number, checkpoint: LedgerCheckpoint | null): boolean {
    invariant(checkpoint === null || checkpoint.height === height, 'a checkpoint is added at its own height')
    const previous = this.#lastCheckpoint
    if (height <= previous) return false
    this.#lastCheckpoint = height
    this.#trim(previous)
    if (checkpoint !== null) this.checkpoints.push(checkpoint)
    invariant(this.checkpoints.length <= 2, 'a ledger keeps at most two checkpoints')
    this.lacksState &&= checkpoint === null
    return true
  }

  /** Skips to a checkpoint. */
  install(checkpoint: LedgerCheckpoint): void {
    this.open(checkpoint.position)
    this.addCheckpoint(checkpoint.height, checkpoint)
  }

  /** Skips to a position, without the state at it. */
  open(position: CheckpointPosition): void {
    const { height } = position
    const epoch = epochOf(position)
    this.#trim(height)
    // The checkpoint of this very height must still be accepted.
    this.#lastCheckpoint = height - 1
    this.checkpoints = []
    this.lacksState = true
    this.position = position
    this.opening = height === epoch.base ? openingAt(position) : undefined
    if (epoch.number === this.roster.epoch.number) return
    this.previous = undefined
    this.roster = this.rosterAfter(position)
  }

  /** Enters the next epoch after the last batch of this one. A weight of 0 makes a checkpoint due (B24). */
  #succeed(succession: Succession): void {
    const { position, roster: previous } = this
    const epoch = { number: previous.epoch.number + 1, id: position.digest, base: position.height }
    const { restoration } = succession
    const roster = previous.with(succession.members, epoch, restoration?.group)
    const members = this.membersAfter(position)
    const stays = (name: string): boolean => restoration === undefined && roster.keeps(previous, name)
    // By new rank: the member's old rank, or -1 for a newcomer. After a restore, all members are newcomers.
    const ranks = roster.names.map(name => (stays(name) ? previous.names.indexOf(name) : -1))
    this.previous = restoration === undefined ? previous : undefined
    this.roster = roster
    this.position = {
      ...position,
      // A newcomer may not run yet, so a member that stays is the first primary.
      author: ranks.includes(position.author) ? ranks.indexOf(position.author) : ranks.findIndex(rank => rank >= 0),
      weight: 0,
      numbers: ranks.map(rank => position.numbers[rank] ?? 0),
      sessions: ranks.map(rank => position.sessions[rank] ?? ''),
      epoch,
      successions: [...position.successions, succession],
      incarnations: ranks.map((rank, next) => members[rank]?.incarnation ?? incarnationOf(roster, next)),
    }
    // B42: a restored group has its own lineage, and so never follows the old one or another restored one.
    if (restoration !== undefined) this.position = { ...this.position, author: 0, lineage: epoch.id.slice(0, 16) }
    this.opening = openingAt(this.position)
  }

  /** Forgets the batches up to that height, and the checkpoints and the opening that would need them. */
  #trim(height: number): void {
    const kept = this.#entries.filter(({ position }) => position.height > height)
    this.checkpoints = this.checkpoints.filter(checkpoint => checkpoint.height >= height)
    if (this.opening !== undefined && this.opening.height < height) this.opening = undefined
    this.#entries = []
    this.#blocks.clear()
    this.weight = 0
    for (const entry of kept) this.#keep(entry)
  }

  #keep(entry: LedgerEntry): void {
    const { batch } = entry.decision
    this.#entries.push(entry)
    this.weight += weightOf(batch)
    for (const [i, { digest }] of batch.claims.entries()) this.#blocks.set(digest, entry.blocks[i])
  }
}
