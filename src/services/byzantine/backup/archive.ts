// The backup of a Byzantine group has the container of log/backup/format.ts. Its records are a header, the parts of a
// checkpoint, the parts of large snapshots, and each decision after its blocks.

import type { LogEntry } from '../../../base/ports.js'
import { BYZANTINE_HEADER, CHECKPOINT_PART, damaged, decodeBackup, encodeBackup } from '../../../log/backup/format.js'
import { RECORD_TYPES } from '../../../log/record.js'
import {
  BACKUP_HEADER,
  type BackupHeader,
  CERTIFIED,
  type Certified,
  POSITION,
  SNAPSHOT_PART,
  type SnapshotPart,
} from '../../../protocol/byzantine/messages.js'
import { digestOf } from '../../../protocol/byzantine/roster.js'
import { type LedgerCheckpoint, readCheckpoint } from '../../../protocol/byzantine/storage/ledger.js'
import type { StoredSnapshot } from '../../../protocol/byzantine/storage/snapshot-store.js'

const DECISION = 131
const SNAPSHOT = 132
const PART_BYTES = 1_048_576

/** What a log or a backup says that a group has decided. None of it is trusted until `audit` has checked it. */
export interface Archive {
  readonly header: BackupHeader
  /** Undefined if the decisions begin with the group's first one. */
  readonly checkpoint: LedgerCheckpoint | undefined
  readonly decisions: readonly Certified[]
  /** By digest. */
  readonly blocks: ReadonlyMap<string, Uint8Array>
  readonly snapshots: readonly StoredSnapshot[]
}

export const encodeArchive = (archive: Archive): AsyncGenerator<Uint8Array> => encodeBackup(entriesOf(archive))

async function* entriesOf({ header, checkpoint, decisions, blocks, snapshots }: Archive): AsyncGenerator<LogEntry> {
  yield { type: BYZANTINE_HEADER, body: [BACKUP_HEADER.encode(header)] }
  for (let at = 0; checkpoint !== undefined && at < checkpoint.length; at += PART_BYTES)
    yield { type: CHECKPOINT_PART, body: [checkpoint.bytes.subarray(at, at + PART_BYTES)] }
  for (const part of snapshots.flatMap(partsOf)) yield { type: SNAPSHOT, body: [SNAPSHOT_PART.encode(part)] }
  for (const decision of decisions) {
    yield* blockEntries(decision, blocks)
    yield { type: DECISION, body: [CERTIFIED.encode(decision)] }
  }
}

export const blockEntries = ({ batch }: Certified, blocks: Archive['blocks']): LogEntry[] =>
  batch.claims.map(({ digest }) => ({ type: RECORD_TYPES.block, body: [blocks.get(digest)!] }))

export const partsOf = (snapshot: StoredSnapshot): SnapshotPart[] =>
  Array.from({ length: Math.ceil(snapshot.length / PART_BYTES) }, (_, i) => ({
    ...snapshot,
    baseVersion: 0,
    offset: i * PART_BYTES,
    bytes: snapshot.bytes.subarray(i * PART_BYTES, (i + 1) * PART_BYTES),
  }))

/** @param name  the file's name, for messages  @throws TuttiError  see `decodeBackup` */
export async function decodeArchive(bytes: AsyncIterable<Uint8Array>, name: string): Promise<Archive> {
  const refuse = (what: string): never => {
    throw damaged(name, `has ${what}`)
  }
  let header: BackupHeader | null = null
  const [chunks, decisions, parts]: [Uint8Array[], Certified[], SnapshotPart[]] = [[], [], []]
  const blocks = new Map<string, Uint8Array>()
  for await (const { type, body } of decodeBackup(bytes, name)) {
    if (type === BYZANTINE_HEADER) header = BACKUP_HEADER.decode(body)
    else if (type === CHECKPOINT_PART) chunks.push(body)
    else if (type === RECORD_TYPES.block) blocks.set(digestOf(body), new Uint8Array(body))
    else if (type === DECISION) decisions.push(CERTIFIED.decode(body) ?? refuse('a malformed decision'))
    else if (type === SNAPSHOT) parts.push(SNAPSHOT_PART.decode(body) ?? refuse('a malformed snapshot'))
    else refuse(`a record of the unknown type ${type}`)
  }
  return {
    header: header ?? refuse('no valid header'),
    checkpoint: chunks.length === 0 ? undefined : (checkpointIn(chunks) ?? refuse('a malformed checkpoint')),
    decisions,
    blocks,
    snapshots: snapshotsIn(parts),
  }
}

/** Undefined if it is malformed. */
export function checkpointIn(chunks: readonly Uint8Array[]): LedgerCheckpoint | undefined {
  const bytes = Buffer.concat(chunks)
  const position = bytes.length < 4 ? null : POSITION.decode(bytes.subarray(4, 4 + bytes.readUInt32BE()))
  return position?.successions.length === (position?.epoch?.number ?? 0) ? readCheckpoint(bytes) : undefined
}

/** The complete snapshots among these parts. */
export function snapshotsIn(parts: readonly SnapshotPart[]): StoredSnapshot[] {
  const snapshots: StoredSnapshot[] = []
  let pieces: Uint8Array[] = []
  for (const { name, version, digest, length, offset, bytes } of parts) {
    if (offset === 0) pieces = []
    pieces.push(bytes)
    if (offset + bytes.length === length)
      snapshots.push({ name, version, digest, length, bytes: Buffer.concat(pieces) })
  }
  return snapshots
}
