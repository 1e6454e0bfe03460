import type { GroupTerms } from '../log/backup/restore.js'
import type { ByzantineRestoreOptions } from './byzantine-backup-options.js'
import type { JoinOptions } from './join-options.js'
import { checkKeys, checkOptions } from './options.js'
import { rosterIn } from './server-list.js'

/**
 * The options of a restored group, with the meanings that they have for `join`. Default: those of the group in the
 * backup.
 */
export interface RestoreOptions
  extends Pick<JoinOptions, 'servers' | 'quorumMin' | 'votersMax' | 'failureTimeoutMs' | 'slowMember'> {
  /** Name of the group. */
  readonly group?: string
  readonly messageBytesMax?: number
  /** For the backup of a Byzantine group. Of the other options, only `group` applies to such a backup. */
  readonly byzantine?: ByzantineRestoreOptions | undefined
}

const KNOWN = new Set([
  'group',
  'servers',
  'quorumMin',
  'votersMax',
  'failureTimeoutMs',
  'slowMember',
  'messageBytesMax',
  'byzantine',
])

/**
 * @param group  its name in the backup
 * @param kept  its terms there
 * @throws TuttiError that names the invalid option
 */
export function checkRestoreOptions(
  options: RestoreOptions,
  group: string,
  kept: GroupTerms,
): { group: string; terms: GroupTerms } {
  checkKeys('options', options, KNOWN)
  // Each follows from the other, so a new one replaces both.
  const size = { servers: kept.roster ?? kept.servers, quorumMin: kept.quorumMin }
  const { servers, quorumMin } = (options.servers ?? options.quorumMin) === undefined ? size : options
  const checked = checkOptions(options.group ?? group, {
    name: rosterIn(servers)?.[0],
    servers,
    quorumMin,
    votersMax: options.votersMax ?? kept.votersMax,
    failureTimeoutMs: options.failureTimeoutMs ?? kept.failureTimeoutMs,
    slowMember: options.slowMember,
    limits: { messageBytesMax: options.messageBytesMax ?? kept.messageBytesMax },
  })
  return {
    group: checked.group,
    terms: {
      servers: checked.servers,
      roster: checked.roster,
      quorumMin: checked.quorumMin ?? 1,
      votersMax: checked.votersMax,
      failureTimeoutMs: checked.rules.failureTimeoutMs,
      slowMs: options.slowMember === undefined ? kept.slowMs : checked.rules.slowMs,
      messageBytesMax: checked.messageBytesMax,
    },
  }
}
