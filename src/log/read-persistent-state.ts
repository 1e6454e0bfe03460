import { optionError, TuttiError } from '../base/errors.js'
import { lastState } from './checkpoint-state.js'
import { damageRemedy } from './disk.js'
import type { LogReader } from './log-reader.js'
import { PersistentState } from './persistent-state.js'

/**
 * Returns what a member knows from a log that was just opened.
 * @param visited  a state that has taken all records while the log was opened. Without it, the log is read again
 * @throws TuttiError  ERR_TUTTI_LOG_CORRUPT unless the log has an unbroken history from its checkpoint to its end
 */
export async function readPersistentState(
  port: LogReader,
  dir: string,
  visited?: PersistentState,
): Promise<PersistentState> {
  if (port.damage !== undefined) throw port.damage
  const persisted = visited ?? new PersistentState()
  if (visited === undefined) for await (const records of port.read(1)) persisted.takeAll(records)
  if (persisted.isByzantine) throw optionError('the log belongs to a Byzantine group, and needs the option `byzantine`')
  persisted.undo()
  const state = await lastState(port, persisted)
  if (state !== undefined) persisted.begin(state.header, state.number)
  const gap = persisted.gapBeside(state?.header)
  if (gap !== undefined) {
    const problem = `The log in ${dir} lacks the messages ${gap.join(' to ')}: a .state file or a segment is missing or outdated.`
    throw new TuttiError('ERR_TUTTI_LOG_CORRUPT', `${problem} ${damageRemedy(dir)}`)
  }
  // Reading a block checks it.
  for await (const _ of state?.chunks ?? []);
  return persisted
}
