import { optionError, TuttiError } from '../../base/errors.js'
import type { Disk } from '../disk.js'
import { corrupt } from '../disk-log.js'
import { readerOf } from '../log-reader.js'
import { PersistentState } from '../persistent-state.js'
import { readPersistentState } from '../read-persistent-state.js'
import { scanLog } from '../scan.js'
import { copyLog } from './copy.js'

/** The bytes of a backup of a log that no member uses. The log does not change. */
export async function* copyStoppedLog(disk: Disk, timeOfDayMs: number): AsyncGenerator<Uint8Array> {
  const persisted = new PersistentState()
  const scan = await scanLog(disk, ({ records }) => persisted.takeAll(records))
  if (scan.fault?.isTorn === false) throw corrupt(disk, scan.fault)
  if (persisted.isByzantine)
    throw optionError(
      `${disk.path} has the log of a Byzantine group, whose signatures must be checked: pass the public keys of its members with --members.`,
    )
  if (persisted.isSalvaged) {
    const remedy = `To accept that, run \`tutti log ${disk.path} --reform\` first.`
    throw new TuttiError(
      'ERR_TUTTI_LOG_CORRUPT',
      `The log in ${disk.path} was salvaged, and may lack messages. ${remedy}`,
    )
  }
  const log = readerOf(disk, scan)
  await readPersistentState(log, disk.path, persisted)
  yield* copyLog({ group: scan.header?.group ?? disk.path, log, persisted, timeOfDayMs })
}
