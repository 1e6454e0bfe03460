/** The bounds of docs/internals/flow-control.md, computed from the limits without the code that enforces them. */
import { DIRECT_WINDOW_BYTES, type Plan } from './plan.js'

const PACKET_BYTES = 1_400
/** In a view with followers, the active senders share so much. */
const SHARED_WINDOW_BYTES = 2_097_152

/** The least that a member reads ahead before a wait fails. */
export const readAheadBytes = ({ limits }: Plan): number => 4 * limits.windowBytesMax

/** How much that member may hold unread, in views of up to `members`. */
export function unreadBytesMax(plan: Plan, name: string, members: number): number {
  const { limits, floods, founders, readers, passive } = plan
  // Such a joiner reads most of what it lacks from its log.
  if (!founders.includes(name) && plan.hasLogs) return Infinity
  // A window ends with a whole packet, and the packets of an incomplete message do not count.
  const excessBytes = floods.reduce((sum, { messageBytes }) => sum + messageBytes, members * PACKET_BYTES)
  const windowsBytes = members * limits.windowBytesMax
  const tellers = floods.filter(({ to }) => to === name).length
  const sharedBytes = plan.votersMax === undefined ? windowsBytes : SHARED_WINDOW_BYTES
  const readsAhead = readers.some(reader => reader.name === name) && !passive.includes(name)
  // Its own messages may fill the allowance once more.
  const aheadBytes = readsAhead ? 2 * Math.max(readAheadBytes(plan), 2 * sharedBytes) + excessBytes : 0
  // A joiner keeps so much while it waits for the state, and any member of the messages of former members.
  const heldBytes = limits.heldBytesMax + windowsBytes
  return windowsBytes + excessBytes + tellers * DIRECT_WINDOW_BYTES + aheadBytes + heldBytes
}
