// Rules such as B29 are defined in docs/internals/byzantine.md.

import { createHash } from 'node:crypto'
import { TuttiError } from '../../../base/errors.js'
import type { DamagedLogOutcome, LogEntry, LogHandler, LogPort } from '../../../base/ports.js'
import { isDamage } from '../../../log/disk.js'
import { RECORD_TYPES } from '../../../log/record.js'
import {
  type Certified,
  type CheckpointPosition,
  type CheckpointProof,
  type ClaimBatch,
  JOURNAL_RECORD,
  type JournalRecord,
  type VoterRecord,
} from '../messages.js'
import { digestOf, type Roster } from '../roster.js'
import { lineagesIn } from './damaged-log.js'
import { Ledger, type LedgerCheckpoint, type LedgerEntry, readCheckpoint } from './ledger.js'
import { foreign, LogOwner } from './log-owner.js'
import type { Rope } from './rope.js'
import { SnapshotLog } from './snapshot-log.js'
import { SnapshotStore } from './snapshot-store.js'

const CHUNK_BYTES = 1_048_576
/** A member that does not vote never waits for a sync, and could outrun its disk. */
const UNWRITTEN_RECORDS_MAX = 64

export interface JournalSink extends Required<Pick<LogHandler, 'full' | 'stalled' | 'failed'>> {
  /** Something that the engine may wait for has happened. */
  onProgress(): void
  /** A checkpoint could not be written. The log keeps the records that it would have replaced. */
  onCheckpointFailed(error: TuttiError, bytes: number): void
  onCheckpointSucceeded(): void
  /** The damaged log is now in that folder. */
  onReplaced(aside: string): void
  /** Another program has removed a file. `onRewritten` or `failed` follows. */
  onLost(error: TuttiError): void
  onRewritten(): void
  /** See `DamagedLogHandler.report`. */
  onDamagedLogInTheWay(outcome: DamagedLogOutcome): void
}

/**
 * The log of a Byzantine member: its votes, the decisions, the blocks of both, large snapshots, and two checkpoints.
 */
export class ByzantineJournal {
  readonly ledger: Ledger
  /** The last voter record. Null if the log does not show that this member may vote. */
  voter: VoterRecord | null = null
  /** By digest: the blocks that were written since the last decision. */
  readonly blocks = new Map<string, Uint8Array>()
  /** The last batch of an epoch is not on disk yet, so this member must not relieve a removed one. */
  isEndingEpoch = false
  readonly snapshots = new SnapshotStore()
  readonly snapshotLog = new SnapshotLog(this.snapshots, snapshot =>
    this.#appendSynced(this.#record(null, null, { snapshot })),
  )
  /** Why the log could not be read. The journal is empty, and takes no records until `replace` has ended. */
  damage: TuttiError | undefined
  /** Why the older checkpoint could not be read. The member needs only the newer one. */
  spareDamage: TuttiError | undefined
  #port: LogPort
  #replacing: Promise<void> | undefined
  /** After the loss of a file, the log is first `renewing`, when it takes no records, and then `rewriting`. */
  #phase: 'whole' | 'renewing' | 'rewriting' = 'whole'
  /** B53: what waits for a sync, and must wait until the log is whole again. */
  readonly #withheld: (() => void)[] = []
  /** The height of the newest checkpoint that belongs in the log, and the newest proof there. */
  #savedHeight = 0
  #proof: CheckpointProof | undefined
  readonly #owner: LogOwner
  #sink!: JournalSink
  /** By height at which a checkpoint is due: the number of the decision's record. */
  readonly #boundaries = new Map<number, number>()
  #unsynced: { readonly number: number; readonly stored: () => void; failed?(error: TuttiError): void }[] = []
  #failure: TuttiError | undefined
  #written: number
  #isFull = false
  #isClosed = false
  #isInstalling = false
  /** The next record lists the genesis members, so that the log opens with a later list in the options. */
  #isGenesisDue = true
  #saves = 0
  #saving = Promise.resolve()
  /** Writes the newest checkpoint again, if that has failed. */
  #saveAgain: (() => void) | undefined
  /** B52: the lineage, once the log has the whole history and a vote on disk. */
  #suppliedLineage: string | undefined

  /**
   * @throws TuttiError if the log belongs to another member, a group with other settings, or to a crash-tolerant group
   */
  static async open(port: LogPort, roster: Roster, name: string): Promise<ByzantineJournal> {
    const journal = new ByzantineJournal(port, await LogOwner.of(port, firstRecordOf(port), roster, name))
    await journal.#recover()
    if (journal.voter !== null) journal.#suppliedLineage = journal.#wholeLineage
    return journal
  }

  static damaged(port: LogPort, damage: TuttiError, roster: Roster, name: string): ByzantineJournal {
    const journal = new ByzantineJournal(port, new LogOwner(roster, roster, name))
    journal.damage = damage
    return journal
  }

  private constructor(port: LogPort, owner: LogOwner) {
    this.#owner = owner
    this.#port = port
    this.#written = port.last
    this.ledger = new Ledger(owner.genesis)
  }

  get cutBytes(): number {
    return this.#port.cutBytes
  }

  /** Whether the member must wait for its disk. */
  get isBehind(): boolean {
    const unwritten = this.#port.last - this.#written
    if (this.#phase !== 'whole') return true
    return this.#isFull || this.#isInstalling || this.#saves > 1 || unwritten > UNWRITTEN_RECORDS_MAX
  }

  get isReplacing(): boolean {
    return this.damage !== undefined && this.#replacing !== undefined
  }

  /** Resolves when no checkpoint is being written. A log that has replaced the first one is closed by then. */
  async close(): Promise<void> {
    this.#isClosed = true
    await this.#replacing
    await this.#saving
    if (this.#replacing === undefined) return
    if (this.damage === undefined) await this.#port.close()
  }

  /** Sets the damaged log aside, and continues with an empty one. */
  replace(): void {
    this.#replacing ??= this.#port.renew!().then(({ log, aside }) => {
      this.#port = log
      this.#written = log.last
      this.damage = undefined
      this.start(this.#sink)
      this.#sink.onReplaced(aside)
      this.#sink.onProgress()
    }, this.#sink.failed)
  }

  start(sink: JournalSink): void {
    this.#sink = sink
    if (this.damage !== undefined) return
    this.#port.start({
      written: upTo => {
        if (this.isBehind) sink.onProgress()
        this.#written = upTo
      },
      synced: upTo => {
        while (this.#unsynced.length > 0 && this.#unsynced[0].number <= upTo) this.#unsynced.shift()!.stored()
        sink.onProgress()
      },
      full: isFull => {
        this.#isFull = isFull
        sink.full(isFull)
        sink.onProgress()
      },
      stalled: ms => sink.stalled(ms),
      lost: error => this.#onLost(error),
      failed: error => {
        this.#failure = error
        for (const { failed } of this.#unsynced) failed?.(error)
        sink.failed(error)
      },
      damagedLogs: { suppliedLineage: () => this.#suppliedLineage, lineagesIn, report: sink.onDamagedLogInTheWay },
    })
  }

  /** @param blocks  the blocks of the record's batch */
  vote(voter: VoterRecord, blocks: readonly Uint8Array[], stored: () => void): void {
    this.voter = voter
    const number = this.#append([...this.#newBlocks(voter.batch, blocks), this.#record(voter, null)], true)
    const lineage = this.#wholeLineage
    if (lineage !== undefined && lineage !== this.#suppliedLineage)
      this.#whenStored(number, () => (this.#suppliedLineage = lineage))
    this.#whenStored(number, stored)
  }

  #whenStored(number: number, act: () => void): void {
    const stored = (): void => (this.#phase === 'whole' ? act() : void this.#withheld.push(act))
    if (this.#phase === 'renewing') stored()
    else this.#unsynced.push({ number, stored })
  }

  /** While the log is being renewed, the ledger keeps what the new one must get. */
  #append(entries: readonly LogEntry[], sync: boolean): number {
    return this.#phase === 'renewing' ? 0 : this.#port.append(entries, sync)
  }

  #onLost(error: TuttiError): void {
    if (this.#phase !== 'whole' || this.#isClosed) return
    this.#phase = 'renewing'
    this.#sink.onLost(error)
    this.#replacing = this.#rewrite(error).catch(this.#sink.failed)
  }

  /** B53: writes a new log with a checkpoint, the decisions after it, the snapshots and the votes. */
  async #rewrite(loss: TuttiError): Promise<void> {
    await this.#saving
    // The next start replaces the log by that of the others.
    if (this.#base === undefined) throw loss
    this.#port = (await this.#port.renew!()).log
    this.#written = 0
    this.#phase = 'rewriting'
    this.start(this.#sink)
    const base = this.#base
    if (base === undefined) throw loss
    this.#appendHistory(base)
    await this.#saving
    await this.snapshotLog.rewrite(base ?? undefined)
    await this.#appendSynced(this.#record(this.voter, null, { proof: this.#proof })).synced
    if (this.#isClosed) return
    this.#phase = 'whole'
    this.#sink.onRewritten()
    for (const act of this.#withheld.splice(0)) act()
    this.#sink.onProgress()
  }

  /** The checkpoint with which a new log can begin. Null: it begins at the first batch. Undefined: there is none. */
  get #base(): LedgerCheckpoint | null | undefined {
    const { checkpoints, oldest, position } = this.ledger
    const saved = checkpoints.find(({ height }) => height === this.#savedHeight)
    const isFromOrigin = oldest === 1 && !position.successions.some(({ restoration }) => restoration)
    return saved ?? (isFromOrigin ? null : checkpoints.at(-1))
  }

  #appendHistory(base: LedgerCheckpoint | null): void {
    const { ledger } = this
    const undecided = [...this.blocks]
    this.#saveAgain = undefined
    this.#isGenesisDue = true
    this.#boundaries.clear()
    this.blocks.clear()
    const first = this.#append(
      [this.#record(null, null, {}, ledger.rosterAfter(base?.position ?? ledger.origin))],
      false,
    )
    if (base !== null) this.#write(base, first, this.#sink.failed)
    for (let height = (base?.height ?? 0) + 1; height < ledger.height; height++)
      this.#appendDecision(ledger.at(height)!)
    for (const [digest, block] of undecided) this.blocks.set(digest, block)
    this.#append(
      undecided.map(([, block]) => ({ type: RECORD_TYPES.block, body: [block] })),
      false,
    )
  }

  /** Undefined while the log lacks the state from which its records continue. */
  get #wholeLineage(): string | undefined {
    const { lacksState, position } = this.ledger
    return lacksState || this.#isInstalling || position.lineage === '' ? undefined : position.lineage
  }

  /**
   * Needs no sync: a quorum has the lock on disk, so the height can only be decided in the same way again. The last
   * batch of an epoch does need one, because that quorum is about to lose members.
   */
  decide(entry: LedgerEntry): void {
    const number = this.#appendDecision(entry)
    if (entry.decision.batch.succession === undefined) return
    this.isEndingEpoch = true
    this.#whenStored(number, () => this.#endEpoch())
  }

  #appendDecision({ decision, blocks, position }: LedgerEntry): number {
    const { ledger } = this
    const roster =
      position.successions.length === ledger.position.successions.length ? ledger.roster : ledger.rosterAfter(position)
    const entries = [...this.#newBlocks(decision.batch, blocks), this.#record(null, decision, {}, roster)]
    const number = this.#append(entries, decision.batch.succession !== undefined)
    this.blocks.clear()
    if (position.weight === 0) this.#boundaries.set(position.height, number)
    return number
  }

  /** Saves a checkpoint that this member has made. */
  save(checkpoint: LedgerCheckpoint): void {
    const upTo = this.#boundaries.get(checkpoint.height)!
    const failed = (error: TuttiError): void => {
      // A later checkpoint may be waiting already.
      if (this.#saves === 1) this.#saveAgain = () => this.#write(checkpoint, upTo, failed)
      this.#sink.onCheckpointFailed(error, checkpoint.length)
    }
    this.#save(checkpoint, upTo, failed)
  }

  /** Tries again to save the checkpoint that has failed, unless a later one has taken its place. */
  retrySave(): void {
    if (!this.#isClosed && this.#phase === 'whole') this.#saveAgain?.()
  }

  /** Saves a checkpoint that came from other members. Later records are useless without it, so the member waits. */
  install(checkpoint: LedgerCheckpoint): void {
    this.#isInstalling = true
    this.blocks.clear()
    this.#save(checkpoint, this.#append([this.#record(null, null)], false), error => this.#sink.failed(error))
  }

  /** B36: notes the position from which the member votes. Without it, a restart would not find those votes. */
  open(opening: CheckpointPosition): void {
    this.blocks.clear()
    this.#boundaries.set(opening.height, this.#append([this.#record(null, null, { opening })], false))
  }

  /** Saves a checkpoint that came from other members, at a height that this log has reached since its opening. */
  adopt(checkpoint: LedgerCheckpoint): void {
    this.#isInstalling = true
    this.#save(checkpoint, this.#boundaries.get(checkpoint.height)!, error => this.#sink.failed(error))
  }

  /** Keeps the proof of a checkpoint for backups. */
  prove(proof: CheckpointProof): void {
    this.#proof = proof
    if (this.#failure === undefined && !this.#isClosed) this.#append([this.#record(null, null, { proof })], false)
  }

  #endEpoch(): void {
    this.isEndingEpoch = false
  }

  #save(checkpoint: LedgerCheckpoint, upTo: number, failed: (error: TuttiError) => void): void {
    for (const due of this.#boundaries.keys()) if (due <= checkpoint.height) this.#boundaries.delete(due)
    this.#savedHeight = checkpoint.height
    if (this.#phase === 'renewing') return
    this.#isGenesisDue = true
    // The voter's last record may be among those that the checkpoint replaces.
    this.#append([this.#record(this.voter, null)], false)
    this.#write(checkpoint, upTo, failed)
  }

  #write(checkpoint: LedgerCheckpoint, upTo: number, failed: (error: TuttiError) => void): void {
    this.#saveAgain = undefined
    this.#saves++
    const isNeeded = this.#isInstalling ? () => !this.#isClosed : undefined
    this.#saving = this.#saving
      .then(() => this.snapshotLog.carryOver(this.#port.checkpoints.at(-1) ?? 0, checkpoint))
      .then(() => this.#port.save(upTo, chunksOf(checkpoint.bytes), isNeeded))
      .then(() => this.#sink.onCheckpointSucceeded())
      .then(() => this.#port.release(this.#port.checkpoints.at(-2) ?? 0), failed)
      .then(() => {
        if (--this.#saves === 0) this.#isInstalling = false
        this.#sink.onProgress()
      })
  }

  #appendSynced(entry: LogEntry): { number: number; synced: Promise<void> } {
    if (this.#failure !== undefined) throw this.#failure
    const number = this.#append([entry], true)
    if (this.#phase === 'renewing') return { number, synced: Promise.resolve() }
    return { number, synced: new Promise((stored, failed) => this.#unsynced.push({ number, stored, failed })) }
  }

  #newBlocks(batch: ClaimBatch | null, blocks: readonly Uint8Array[]): LogEntry[] {
    return (batch?.claims ?? []).flatMap(({ digest }, i) => {
      if (this.blocks.has(digest)) return []
      this.blocks.set(digest, blocks[i])
      return { type: RECORD_TYPES.block, body: [blocks[i]] }
    })
  }

  #record(
    voter: VoterRecord | null,
    decision: Certified | null,
    rest?: Partial<Pick<JournalRecord, 'snapshot' | 'proof' | 'opening'>>,
    roster = this.ledger.roster,
  ): LogEntry {
    const genesisMembers = this.#isGenesisDue ? this.#owner.genesis.members : []
    this.#isGenesisDue = false
    const body = JOURNAL_RECORD.encode({
      ...this.#owner.markIn(roster),
      voter,
      decision,
      genesisMembers,
      snapshot: null,
      ...rest,
    })
    return { type: RECORD_TYPES.byzantine, body: [body] }
  }

  async #recover(): Promise<void> {
    const saved = this.#port.checkpoints.slice(-2)
    for await (const records of this.#port.read(firstRecordOf(this.#port))) {
      for (const { number, type, body } of records) {
        if (type === RECORD_TYPES.block) this.blocks.set(digestOf(body), new Uint8Array(body))
        else {
          const { decision, opening } = this.#read(type, body, number)
          while (saved[0] < number) await this.#load(saved.shift()!).catch(error => this.#skipSpare(error, saved))
          if (decision !== null) this.#replay(decision, number)
          if (opening !== undefined) this.#reopen(opening, number)
        }
      }
    }
    if (saved.length > 0) throw foreign('a crash-tolerant group')
  }

  /** @param later  the checkpoints after the one that has failed */
  #skipSpare(error: unknown, later: readonly number[]): void {
    if (!isDamage(error) || later.length === 0) throw error
    this.spareDamage = error
  }

  #read(type: number, body: Uint8Array, number: number): JournalRecord {
    if (type === RECORD_TYPES.lost)
      throw new TuttiError('ERR_TUTTI_LOG_CORRUPT', 'a salvaged log may lack votes: start with an empty directory')
    const record = type === RECORD_TYPES.byzantine ? JOURNAL_RECORD.decode(body) : null
    if (record === null) throw foreign('a crash-tolerant group')
    const isOwn = this.#owner.recognize(record)
    this.#proof = record.proof ?? this.#proof
    if (record.snapshot !== null) this.snapshotLog.recover(record.snapshot, number)
    // An empty record marks the place of an installed checkpoint, or of an opening.
    else if (record.voter === null && record.decision === null && record.proof === undefined) this.blocks.clear()
    // B29: the votes of an earlier key say nothing about those of this one.
    if (isOwn) this.voter = record.voter ?? this.voter
    return record
  }

  #reopen(opening: CheckpointPosition, number: number): void {
    this.ledger.open(opening)
    this.#boundaries.set(opening.height, number)
  }

  #replay(decision: Certified, number: number): void {
    if (decision.batch.height === this.ledger.height) {
      const blocks = decision.batch.claims.map(({ digest }) => this.blocks.get(digest)!)
      const { position } = this.ledger.append(decision, blocks)
      if (position.weight === 0) this.#boundaries.set(position.height, number)
    }
    this.blocks.clear()
  }

  async #load(number: number): Promise<void> {
    const chunks: Uint8Array[] = []
    const hash = createHash('sha256')
    for await (const chunk of this.#port.load(number)) {
      chunks.push(new Uint8Array(chunk))
      hash.update(chunk)
    }
    const checkpoint = readCheckpoint(Buffer.concat(chunks), hash.digest('hex'))
    this.#savedHeight = checkpoint.height
    if (checkpoint.height < this.ledger.height) this.ledger.addCheckpoint(checkpoint.height, checkpoint)
    else this.ledger.install(checkpoint)
  }
}

const firstRecordOf = ({ checkpoints }: LogPort): number => checkpoints.at(-2) ?? 1

export async function* chunksOf(bytes: Rope): AsyncGenerator<Uint8Array> {
  for (let at = 0; at < bytes.length; at += CHUNK_BYTES) yield bytes.subarray(at, at + CHUNK_BYTES)
}
