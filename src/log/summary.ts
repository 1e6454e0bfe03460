import { attempt } from '../base/errors.js'
import type { LogRecord } from '../base/ports.js'
import { toHex } from '../wire/bytes.js'
import { tutti } from '../wire/generated/control.js'
import { isKeptName, listKeptFolder } from './archive/kept-file.js'
import { loadCheckpoint } from './checkpoint.js'
import { lastState } from './checkpoint-state.js'
import type { Disk } from './disk.js'
import type { LogReader } from './log-reader.js'
import { readerOf } from './log-reader.js'
import { messagesHead } from './messages-record.js'
import { lastIndexIn, PersistentState } from './persistent-state.js'
import { decodeRecord, type RecordType, typeOf } from './record.js'
import { type RemovalSummary, summarizeRemovals } from './removed-messages.js'
import { type LogFault, type LogScan, numbered, scanLog } from './scan.js'
import { DIRECTORY_VERSION, decodeFileHeader, FILE_HEADER_BYTES, fileName } from './segment.js'

/** The messages of one sender in one view. */
export interface SenderSummary {
  readonly name: string
  messages: number
  bytes: number
}

export interface ViewSummary {
  /** The number of the view's record. Undefined for messages that precede the first view in the log. */
  readonly record: number | undefined
  readonly lineage: string
  readonly id: number
  readonly members: readonly string[]
  /** In order of seniority. */
  readonly senders: readonly SenderSummary[]
}

interface CheckpointSummary {
  /** Number of the last record that the checkpoint replaces. Its state may include messages of later records. */
  readonly upTo: number
  /** Index of the last message in its state; undefined if there is none, or it is unreadable. */
  readonly index: number | undefined
  readonly bytes: number
  readonly isIntact: boolean
}

export interface LogSummary {
  /** Undefined if no file has a readable header. */
  readonly group: string | undefined
  /** A release that does not know this format refuses the log. Undefined if no file has a readable header. */
  readonly format: number | undefined
  readonly last: number
  /** Index of the last message, even if a checkpoint has replaced it. */
  readonly index: number
  /** The log may have gaps, and a member can use it only after `reformLog`. */
  readonly isSalvaged: boolean
  /** Present for the log of a Byzantine group. */
  readonly isByzantine?: true
  readonly segments: readonly { readonly file: string; readonly first: number; readonly bytes: number }[]
  readonly checkpoints: readonly CheckpointSummary[]
  /** The files that stay only for subscriptions with `from`. They are not checked. Absent if there are none. */
  readonly kept?: { readonly files: number; readonly bytes: number }
  /** Number of records by type. */
  readonly records: Readonly<Partial<Record<RecordType | 'unknown', number>>>
  readonly views: readonly ViewSummary[]
  readonly fault: LogFault | undefined
  /** The first and the last message that the log lacks, although each of its files is intact. */
  readonly gap: readonly [first: number, last: number] | undefined
  /** The files with messages that the member has removed, because the group did not have them. */
  readonly removals: readonly RemovalSummary[]
}

/** Reads a whole log, and counts what is in it. It changes nothing. */
export async function summarize(disk: Disk): Promise<LogSummary> {
  const records: Partial<Record<RecordType | 'unknown', number>> = {}
  const views: ViewSummary[] = []
  const persisted = new PersistentState()
  const scan = await scanLog(disk, block => {
    persisted.takeAll(block.records)
    for (const record of block.records) {
      const type = typeOf(record) ?? 'unknown'
      records[type] = (records[type] ?? 0) + 1
      if (type === 'view') views.push(viewIn(record))
      if (type !== 'messages') continue
      if (views.length === 0) views.push({ record: undefined, lineage: '', id: 0, members: [], senders: [] })
      count(record, views.at(-1)!.senders as SenderSummary[])
    }
  })
  persisted.undo()
  const entries = await disk.list()
  const checkpoints = []
  for (const { first: upTo, bytes } of numbered(entries, 'checkpoint')) {
    checkpoints.push({ upTo, bytes, ...(await readCheckpoint(disk, scan.header?.salt ?? 0, upTo)) })
  }
  const segments = numbered(entries, 'segment').map(({ name, first, bytes }) => ({ file: name, first, bytes }))
  const { header, last, fault } = scan
  // A rank without a name and without messages is a hole.
  const named = views.map(view => ({ ...view, senders: view.senders.filter(Boolean) }))
  const { index, isSalvaged } = persisted
  const isReadable = fault?.isTorn !== false && checkpoints.every(({ isIntact }) => isIntact) && !persisted.isByzantine
  const gap = isReadable && index > 0 ? await gapIn(readerOf(disk, scan), persisted) : undefined
  const removals = await summarizeRemovals(disk)
  return {
    group: header?.group,
    format: await formatOf(disk, scan),
    last,
    index,
    isSalvaged,
    ...(persisted.isByzantine && { isByzantine: true }),
    segments,
    checkpoints,
    ...(await keptIn(disk)),
    records,
    views: named,
    fault,
    gap,
    removals,
  }
}

async function keptIn(disk: Disk): Promise<Pick<LogSummary, 'kept'>> {
  const files = (await listKeptFolder(disk)).filter(({ name }) => isKeptName(name))
  const bytes = files.reduce((sum, file) => sum + file.bytes, 0)
  return files.length > 0 ? { kept: { files: files.length, bytes } } : {}
}

/** A checkpoint can have a newer format than the last segment, which changes only with the next record. */
async function formatOf(disk: Disk, { header, checkpoints, isMigrated }: LogScan): Promise<number | undefined> {
  if (isMigrated && header !== undefined) return DIRECTORY_VERSION
  const newest = checkpoints.at(-1)
  if (newest === undefined) return header?.version
  // The summary reports an unreadable checkpoint as damaged.
  const checkpoint = await disk
    .read(fileName('checkpoint', newest), 0, FILE_HEADER_BYTES)
    .then(decodeFileHeader, () => undefined)
  return checkpoint === undefined ? header?.version : Math.max(checkpoint.version, header?.version ?? 0)
}

async function gapIn(log: LogReader, persisted: PersistentState): Promise<LogSummary['gap']> {
  const state = await lastState(log, persisted)
  if (state !== undefined) persisted.begin(state.header, state.number)
  return persisted.gapBeside(state?.header)
}

function viewIn(record: LogRecord): ViewSummary {
  const decoded = decodeRecord(record)
  const view = decoded?.type === 'view' ? decoded.body.view : undefined
  const members = (view?.members ?? []).map(({ name }) => name ?? '')
  const senders = members.map(name => ({ name, messages: 0, bytes: 0 }))
  return {
    record: record.number,
    lineage: toHex(view?.lineage ?? new Uint8Array(0)),
    id: view?.id ?? 0,
    members,
    senders,
  }
}

function count(record: LogRecord, senders: SenderSummary[]): void {
  const { rank, count } = messagesHead(record)
  senders[rank] ??= { name: `rank ${rank}`, messages: 0, bytes: 0 }
  senders[rank].messages += count
  senders[rank].bytes += record.body.length
}

async function readCheckpoint(
  disk: Disk,
  salt: number,
  upTo: number,
): Promise<Pick<CheckpointSummary, 'index' | 'isIntact'>> {
  try {
    let header: Uint8Array | undefined
    for await (const chunk of loadCheckpoint(disk, salt, upTo)) header ??= Uint8Array.from(chunk)
    return { index: header && indexIn(header), isIntact: true }
  } catch {
    return { index: undefined, isIntact: false }
  }
}

const indexIn = (header: Uint8Array): number | undefined =>
  attempt(() => lastIndexIn(tutti.CheckpointHeader.decode(header))) || undefined
