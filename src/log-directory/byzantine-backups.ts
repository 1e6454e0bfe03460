// The part of `tutti/log` for Byzantine groups.

import { optionError, type TuttiError } from '../base/errors.js'
import type { SignaturePort } from '../base/ports.js'
import type { BackupSummary } from '../log/backup/reader.js'
import type { Disk } from '../log/disk.js'
import { openVerifier } from '../node/crypto/signatures.js'
import { createLogDirectory, readBackupFile, writeBackupFile } from '../node/files/backup-files.js'
import { openFileLog } from '../node/files/file-log.js'
import { NodeClock } from '../node/process/node-clock.js'
import { checkFingerprints } from '../protocol/byzantine/keys.js'
import { Roster } from '../protocol/byzantine/roster.js'
import {
  type ByzantineBackupOptions,
  type ByzantineInspectOptions,
  checkBackupOptions,
  checkInspectOptions,
  checkNewGroup,
} from '../runtime/byzantine-backup-options.js'
import type { RestoreOptions } from '../runtime/restore-options.js'
import { decodeArchive, encodeArchive } from '../services/byzantine/backup/archive.js'
import { type Audited, audit } from '../services/byzantine/backup/audit.js'
import { checkTrust, restoreArchive } from '../services/byzantine/backup/restore.js'
import { archiveLog } from '../services/byzantine/backup/stopped-log.js'

export async function backupByzantineLog(
  disk: Disk,
  file: string,
  options: ByzantineBackupOptions,
): Promise<BackupSummary> {
  const known = { ...checkBackupOptions(options), signatures: openVerifier('members', options.members) }
  const bytes = encodeArchive(await archiveLog(disk, known, new NodeClock().timeOfDay()))
  return writeBackupFile(file, bytes, async written => summaryOf(await read(written, file, known.signatures)))
}

export async function inspectByzantineBackup(
  file: string,
  options: ByzantineInspectOptions | undefined,
): Promise<BackupSummary> {
  if (options === undefined)
    throw misused(file, 'To check its signatures, pass the public keys of the members with --members.')
  checkInspectOptions(options)
  return summaryOf(await readTrusted(file, openVerifier('members', options.members), options.trustCheckpoint))
}

export async function restoreByzantineLog(
  file: string,
  dir: string,
  { byzantine, group: renamed, ...others }: RestoreOptions,
): Promise<BackupSummary & { quorumMin: number; lineage: string }> {
  const remedy =
    'Restore it at each new member, with --name and --members, and with --old-members if the keys have changed.'
  const [unfit] = Object.entries(others).find(([, value]) => value !== undefined) ?? []
  if (unfit !== undefined) throw misused(file, `The option ${unfit} does not apply to it. ${remedy}`)
  if (byzantine === undefined) throw misused(file, remedy)
  checkNewGroup(renamed, byzantine)
  const { name, members, oldMembers = members, label = '', trustCheckpoint } = byzantine
  const signatures = openVerifier('members', members)
  checkFingerprints(name, signatures.fingerprints.get(name)!, signatures.fingerprints)
  const archive = await readTrusted(file, openVerifier('oldMembers', oldMembers), trustCheckpoint)
  const group = renamed ?? archive.header.group
  const roster = new Roster(signatures, archive.ledger.roster.settings)
  let lineage = ''
  await createLogDirectory(dir, async draft => {
    const log = await openFileLog({ dir: draft, group, isByzantine: true, sync: 'never' })
    lineage = await restoreArchive(archive, log, { group, members: roster.members, label }, name)
  })
  return { ...summaryOf(archive), group, quorumMin: roster.quorum, lineage }
}

async function read(bytes: AsyncIterable<Uint8Array>, file: string, signatures: SignaturePort): Promise<Audited> {
  return audit(await decodeArchive(bytes, file), signatures, `The backup ${file}`)
}

async function readTrusted(file: string, signatures: SignaturePort, checkpoint: string | undefined): Promise<Audited> {
  const archive = await read(readBackupFile(file), file, signatures)
  checkTrust(archive, checkpoint, `The backup ${file}`)
  return archive
}

function summaryOf({ header: { group, takenAtMs }, ledger, unprovenCheckpoint }: Audited): BackupSummary {
  return { group, takenAtMs, index: ledger.position.index, ...(unprovenCheckpoint && { unprovenCheckpoint }) }
}

const misused = (file: string, remedy: string): TuttiError =>
  optionError(`${file} is the backup of a Byzantine group. ${remedy}`)
