import { optionError } from '../errors.js'
import { lastState } from './checkpoint-state.js'
import type { LogReader } from './log-reader.js'
import { PersistentState } from './persistent-state.js'

/**
 * Returns what a member knows from a log that was just opened.
 * @param visited  a state that has taken all records while the log was opened. Without it, the log is read again
 */
export async function readPersistentState(port: LogReader, visited?: PersistentState): Promise<PersistentState> {
  const persisted = visited ?? new PersistentState()
  if (visited === undefined) for await (const records of port.read(1)) persisted.takeAll(records)
  if (persisted.isByzantine) throw optionError('the log belongs to a Byzantine group, and needs the option `byzantine`')
  persisted.undo()
  const state = await lastState(port, persisted)
  if (state !== undefined) persisted.begin(state.header, state.number)
  return persisted
}
