import { optionError } from '../base/errors.js'
import type { Key } from '../protocol/byzantine/keys.js'
import { checkKeys, checkMemberList, checkOptions } from './options.js'

type Members = Readonly<Record<string, Key>>

/** What the log of a Byzantine group is checked against. */
export interface ByzantineBackupOptions {
  /** The public keys of the members that have signed the log's last decision, by name. */
  readonly members: Members
  /** The value that the group's members passed to `join`. */
  readonly checkpointBytes?: number | undefined
  /** The value that the group's members passed to `join`. */
  readonly messageBytesMax?: number | undefined
}

/** What the backup of a Byzantine group is checked against. */
export interface ByzantineInspectOptions {
  /** The public keys with which the backup was made. */
  readonly members: Members
  /** The `unprovenCheckpoint` that `backupLog` has returned, if any. */
  readonly trustCheckpoint?: string | undefined
}

/** Every option except `name` must be the same at all members of the new group. */
export interface ByzantineRestoreOptions extends Pick<ByzantineInspectOptions, 'trustCheckpoint'> {
  /** The member whose log this will be. */
  readonly name: string
  /** The public keys of the new group's members, by name. */
  readonly members: Members
  /** The public keys with which the backup was made. Default: `members`. */
  readonly oldMembers?: Members | undefined
  /** Any text. Pass a new one whenever you restore a backup again for the same members, so that the groups differ. */
  readonly label?: string | undefined
}

const BACKUP = new Set(['members', 'checkpointBytes', 'messageBytesMax'])
const INSPECT = new Set(['members', 'trustCheckpoint'])
const RESTORE = new Set(['name', 'members', 'oldMembers', 'label', 'trustCheckpoint'])

/** @throws TuttiError that names the invalid option */
export function checkBackupOptions(options: ByzantineBackupOptions): {
  checkpointBytes: number
  messageBytesMax: number
} {
  checkKeys('byzantine', options, BACKUP)
  const { members, checkpointBytes, messageBytesMax } = options
  const [name] = checkMemberList('members', members)
  const checked = checkOptions('backup', {
    name,
    byzantine: { key: members[name], members, checkpointBytes },
    limits: { messageBytesMax },
  })
  return { checkpointBytes: checked.byzantine!.checkpointBytes, messageBytesMax: checked.messageBytesMax }
}

export function checkInspectOptions(options: ByzantineInspectOptions): void {
  checkKeys('byzantine', options, INSPECT)
  checkMemberList('members', options.members)
  checkText('trustCheckpoint', options.trustCheckpoint)
}

export function checkNewGroup(group: string | undefined, options: ByzantineRestoreOptions): void {
  checkKeys('byzantine', options, RESTORE)
  const { name, members, oldMembers = members, label, trustCheckpoint } = options
  const names = checkMemberList('members', members)
  checkMemberList('oldMembers', oldMembers)
  checkText('label', label)
  checkText('trustCheckpoint', trustCheckpoint)
  if (group !== undefined) checkOptions(group, {})
  if (!names.includes(name))
    throw optionError(`name (--name) must be the member whose log this will be: one of ${names.join(', ')}`)
}

function checkText(option: string, value: unknown): void {
  if (value !== undefined && typeof value !== 'string') throw optionError(`${option} must be a string`)
}
