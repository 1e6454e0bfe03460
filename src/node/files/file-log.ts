import { randomBytes } from 'node:crypto'
import { optionError } from '../../base/errors.js'
import { readPath } from '../../base/input/paths.js'
import { asBytes, withSizeAdvice } from '../../base/input/quantities.js'
import { show } from '../../base/input/text.js'
import type { LogPort } from '../../base/ports.js'
import { rejectUnknownOptions } from '../../base/unknown-options.js'
import { naming } from '../../log/disk.js'
import { type LogSettings, openLog } from '../../log/disk-log.js'
import type { SyncLevel } from '../../log/log-writer.js'
import { openDirectory } from './file-disk.js'

const OPTIONS = new Set(['dir', 'group', 'isByzantine', 'sync', 'segmentBytes', 'visit', 'toleratesDamage'])

export interface FileLogOptions extends Pick<LogSettings, 'segmentBytes' | 'visit'> {
  /** The directory of the log, used by one member alone. It is created if necessary. */
  readonly dir: string
  /** Name of the group. */
  readonly group: string
  readonly isByzantine?: boolean
  /** @internal */
  readonly toleratesDamage?: boolean
  /** Default: 'interval'. */
  readonly sync?: SyncLevel
}

/**
 * Opens the log of a member, and creates it if there is none.
 *
 * @throws TuttiError  ERR_TUTTI_LOG_LOCKED, ERR_TUTTI_LOG_CORRUPT, ERR_TUTTI_OPTION for the log of another group,
 *   ERR_TUTTI_UNSUPPORTED for one of a later release, or ERR_TUTTI_LOG
 */
export async function openFileLog(options: FileLogOptions): Promise<LogPort> {
  rejectUnknownOptions('openFileLog', options, OPTIONS)
  const { dir: given, sync = 'interval', ...settings } = options
  const dir = readPath('dir', given)
  const segmentBytes = asBytes(settings.segmentBytes)
  if (typeof segmentBytes === 'string')
    throw optionError(withSizeAdvice(`segmentBytes must be a number of bytes, not ${show(segmentBytes)}`, segmentBytes))
  const disk = await naming({ path: dir }, '', () => openDirectory(dir, true))
  try {
    await naming(disk, '', () => disk.access.protect(disk.path))
    return await openLog(disk, timer, { ...settings, segmentBytes, sync, salt: randomBytes(4).readUInt32BE() })
  } catch (error) {
    await disk.release()
    throw error
  }
}

export function timer(ms: number, fire: () => void): () => void {
  const timeout = setTimeout(fire, ms)
  return () => clearTimeout(timeout)
}
