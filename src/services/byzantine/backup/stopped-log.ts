import { optionError, TuttiError } from '../../../base/errors.js'
import type { SignaturePort } from '../../../base/ports.js'
import { type Disk, isDamage } from '../../../log/disk.js'
import { corrupt } from '../../../log/disk-log.js'
import { type LogReader, readerOf } from '../../../log/log-reader.js'
import { RECORD_TYPES } from '../../../log/record.js'
import { scanLog } from '../../../log/scan.js'
import { JOURNAL_RECORD, type JournalRecord } from '../../../protocol/byzantine/messages.js'
import { digestOf, FIRST_EPOCH, Roster } from '../../../protocol/byzantine/roster.js'
import type { LedgerCheckpoint } from '../../../protocol/byzantine/storage/ledger.js'
import { settingsDigest } from '../../../protocol/byzantine/storage/log-owner.js'
import { isSameSnapshot } from '../../../protocol/byzantine/storage/snapshot-store.js'
import { type Archive, checkpointIn, snapshotsIn } from './archive.js'
import { type Audited, altered, audit, settingsOf } from './audit.js'
import { tableIn } from './snapshot-holders.js'

/** What the operator knows of the group. A log has only digests of this. */
export interface KnownGroup {
  readonly signatures: SignaturePort
  readonly messageBytesMax: number
  readonly checkpointBytes: number
}

/**
 * Reads and checks the decisions in a log that no member uses. The log does not change.
 * @throws TuttiError  see `audit`
 */
export async function archiveLog(disk: Disk, known: KnownGroup, timeOfDayMs: number): Promise<Audited> {
  const source = `The log in ${disk.path}`
  const { group, records, blocks, checkpoints } = await readLog(disk, source)
  const decisions = records.flatMap(({ decision }) => decision ?? [])
  const end = Math.max(decisions.at(-1)?.batch.height ?? 0, checkpoints.at(-1)?.height ?? 0)
  const after = (checkpoint?: LedgerCheckpoint) =>
    decisions.filter(({ batch }) => batch.height > (checkpoint?.height ?? 0))
  const reachesEnd = (checkpoint?: LedgerCheckpoint): boolean =>
    (checkpoint?.height ?? 0) + after(checkpoint).length === end
  const proofOf = (checkpoint?: LedgerCheckpoint) =>
    records.findLast(({ proof }) => proof && proof.height === checkpoint?.height)?.proof
  const usable = checkpoints.filter(reachesEnd)
  const checkpoint = usable.findLast(proofOf) ?? (reachesEnd() ? undefined : usable.at(0))
  const snapshots = [
    ...snapshotsIn(records.flatMap(({ snapshot }) => snapshot ?? [])),
    ...checkpoints.flatMap(each => (each === checkpoint ? [] : (tableIn(each)?.snapshots ?? []))),
  ].filter((snapshot, i, all) => all.findIndex(each => isSameSnapshot(each, snapshot)) === i)
  const header = {
    ...identify(group, records, known, source),
    takenAtMs: Math.floor(timeOfDayMs),
    proof: proofOf(checkpoint),
  }
  return audit({ header, checkpoint, decisions: after(checkpoint), blocks, snapshots }, known.signatures, source)
}

async function readLog(disk: Disk, source: string) {
  const records: JournalRecord[] = []
  const blocks = new Map<string, Uint8Array>()
  const scan = await scanLog(disk, block => {
    for (const { type, body } of block.records) {
      if (type === RECORD_TYPES.block) blocks.set(digestOf(body), new Uint8Array(body))
      // A salvaged log may have what is needed: the certificates tell.
      const record = type === RECORD_TYPES.byzantine ? JOURNAL_RECORD.decode(body) : null
      if (record !== null) records.push(record)
    }
  })
  if (scan.fault?.isTorn === false) throw corrupt(disk, scan.fault)
  if (scan.header === undefined || records.length === 0) {
    const problem = `${source} has no records of a Byzantine group.`
    throw optionError(`${problem} For any other group, leave out --members.`)
  }
  const checkpoints: LedgerCheckpoint[] = []
  for (const number of scan.checkpoints.slice(-2)) {
    try {
      checkpoints.push(await load(readerOf(disk, scan), number, source))
    } catch (error) {
      if (!isDamage(error) || number === scan.checkpoints.at(-1)) throw error
    }
  }
  return { group: scan.header.group, records, blocks, checkpoints }
}

async function load(log: LogReader, number: number, source: string): Promise<LedgerCheckpoint> {
  const chunks: Uint8Array[] = []
  for await (const chunk of log.load(number)) chunks.push(new Uint8Array(chunk))
  const checkpoint = checkpointIn(chunks)
  if (checkpoint === undefined) throw altered(source, 'a checkpoint is malformed')
  return checkpoint
}

/** Finds the genesis members and the settings with which the records are marked. */
function identify(
  group: string,
  records: readonly JournalRecord[],
  { signatures, messageBytesMax, checkpointBytes }: KnownGroup,
  source: string,
): Omit<Archive['header'], 'takenAtMs' | 'proof'> {
  const [first] = records
  const genesisGroup = first.genesisGroup || group
  for (const hasState of [false, true]) {
    const sizes = { messageBytesMax, checkpointBytes, hasState }
    const listed = new Roster(signatures, settingsOf(sizes, group))
    const genesisMembers = records.find(record => record.genesisMembers.length > 0)?.genesisMembers ?? listed.members
    const mark =
      first.author === undefined ? listed.with(genesisMembers, FIRST_EPOCH).digest : settingsDigest(listed.settings)
    if (mark === first.roster) return { group, genesisGroup, genesisMembers, ...sizes }
  }
  const remedy =
    "Pass the group's public keys, and its --checkpoint-bytes and --message-bytes-max unless they are the defaults."
  throw new TuttiError(
    'ERR_TUTTI_MEMBERS',
    `${source} belongs to a group with other members, keys or settings. ${remedy}`,
  )
}
