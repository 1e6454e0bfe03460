import { Command } from 'commander'
import { TuttiError } from 'tutti'
import { type BackupSummary, inspectBackup, type Restored, type RestoreOptions, restoreLog } from 'tutti/log'
import { historyText } from './backup.js'
import { thousands, wrapped } from './columns.js'
import { exitOnInterruption } from './interruption.js'
import { readPublicKeys } from './key-files.js'
import { serverList, slowMemberPolicy, wholeNumber } from './member-options.js'
import { print, printable } from './terminal.js'

interface RestoreFlags extends Omit<RestoreOptions, 'byzantine'> {
  readonly members?: string
  readonly oldMembers?: string
  readonly name?: string
  readonly label?: string
  readonly trustCheckpoint?: string
  readonly verify?: boolean
  readonly json?: boolean
}

export function restoreCommand(): Command {
  return new Command('restore')
    .description('turn a backup into a log from which a member starts a new group')
    .argument('<file>', 'the backup')
    .argument('[dir]', 'the directory of the new log')
    .option('--group <name>', 'name of the new group')
    .option('--servers <voters>', 'the members that vote: NAME,... or their number', serverList)
    .option('--quorum-min <voters>', 'minimum number of voters for committed writes', wholeNumber)
    .option('--voters-max <voters>', 'maximum number of voters', wholeNumber)
    .option('--failure-timeout-ms <ms>', 'silence after which a member is suspected', wholeNumber)
    .option('--slow-member <ms>', 'exclude a slow reader after this time, or `wait`', slowMemberPolicy)
    .option('--message-bytes-max <bytes>', 'size of the largest message', wholeNumber)
    .option('--members <dir>', 'Byzantine mode: a directory with NAME.pub for each new member')
    .option('--name <member>', 'with --members: the member whose log this will be')
    .option('--old-members <dir>', 'with --members: the keys of the backup, if they differ')
    .option('--label <text>', 'with --members: distinguishes this from earlier restores of the backup')
    .option('--trust-checkpoint <digest>', 'with --members: accept a checkpoint without signatures')
    .option('--verify', 'only check the backup; needs no directory')
    .option('--json', 'print one JSON object')
    .addHelpText(
      'after',
      `
Options that are left out keep the values of the old group. Restore to one
server, and start the others with empty directories. No log is overwritten.
Restore a Byzantine group at each member, with the same options except --name.

Examples:
  tutti restore orders.backup ./orders-a
  tutti restore orders.backup ./staging --group staging --servers 1
  tutti restore orders.backup --verify
  tutti restore ledger.backup ./ledger-a --name a --members keys`,
    )
    .action(runRestore)
}

async function runRestore(file: string, dir: string | undefined, flags: RestoreFlags): Promise<void> {
  const { verify, json, members, oldMembers, name, label, trustCheckpoint, ...options } = flags
  if ((dir === undefined) !== (verify === true))
    throw new TuttiError('ERR_TUTTI_OPTION', 'pass either the directory of the new log, or --verify')
  if (members === undefined && (oldMembers ?? name ?? label ?? trustCheckpoint) !== undefined)
    throw new TuttiError('ERR_TUTTI_OPTION', 'the options for the backup of a Byzantine group need --members')
  const keys = members === undefined ? undefined : readPublicKeys('--members', members)
  const oldKeys = oldMembers === undefined ? keys : readPublicKeys('--old-members', oldMembers)
  const show = (result: object, text: string) => print(json ? [JSON.stringify(result)] : wrapped(printable(text)))
  if (dir === undefined) {
    const summary = await inspectBackup(file, oldKeys && { members: oldKeys, trustCheckpoint })
    return show(summary, `The backup is intact. It has ${summary.group} ${extentOf(summary)}.${historyText(summary)}`)
  }
  const byzantine = keys && { name: name ?? '', members: keys, oldMembers: oldKeys, label, trustCheckpoint }
  const restored = await exitOnInterruption(restoreLog(file, dir, { ...options, byzantine }))
  show(restored, restoredText(restored, dir))
}

const extentOf = ({ index, takenAtMs }: BackupSummary): string =>
  `up to message ${thousands(index)}, as of ${new Date(takenAtMs).toISOString()}`

function restoredText(restored: Restored, dir: string): string {
  const { group, quorumMin, lineage } = restored
  if (lineage !== undefined)
    return `Restored ${group} ${extentOf(restored)}. Restore it at the other members too: each must report the lineage ${lineage}. The group begins once ${quorumMin} of them run.`
  const needs = quorumMin > 1 ? ` It commits writes once ${quorumMin} servers run.` : ''
  return `Restored ${group} ${extentOf(restored)}.${historyText(restored)} Start one member with ${dir}, and then the others with empty directories.${needs}`
}
