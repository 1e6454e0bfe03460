import type { LogPort } from '../ports.js'
import { lastState } from './checkpoint-state.js'
import { Standing } from './standing.js'

/**
 * Returns the knowledge of a member whose log was just opened.
 * @param visited  has taken all records while the log was opened. Without it, the log is read again
 */
export async function readStanding(port: LogPort, visited?: Standing): Promise<Standing> {
  const standing = visited ?? new Standing()
  if (visited === undefined) for await (const records of port.read(1)) standing.takeAll(records)
  const state = await lastState(port, standing)
  if (state !== undefined) standing.begin(state.header, state.number)
  return standing
}
