/** The bounds of docs/internals/flow-control.md, computed from the limits without the code that enforces them. */
import { type BackpressurePlan, DIRECT_WINDOW_BYTES } from './plan.js'

const PACKET_BYTES = 1_400
/** In a view with followers, the active senders share a window of this size. */
const SHARED_WINDOW_BYTES = 2_097_152

/** The least that a member reads ahead before a wait fails. */
export const readAheadBytes = ({ limits }: BackpressurePlan): number => 4 * limits.windowBytesMax

/** How much that member may hold unread, in views of up to `members`. */
export function unreadBytesMax(plan: BackpressurePlan, name: string, members: number): number {
  const { limits, floods, readers, passive } = plan
  // A window can be exceeded, because it ends with a whole message.
  const excessBytes = floods.reduce((sum, { messageBytes }) => sum + messageBytes, members * PACKET_BYTES)
  const windowsBytes = members * limits.windowBytesMax
  const directBytes = floods.filter(({ to }) => to === name).length * DIRECT_WINDOW_BYTES
  const sharedBytes = plan.votersMax === undefined ? windowsBytes : SHARED_WINDOW_BYTES
  const readsAhead = readers.some(reader => reader.name === name) && !passive.includes(name)
  // Its own messages, and those that are in the way of a call, may each fill the allowance once more.
  const allowancesBytes = 3 * Math.max(readAheadBytes(plan), 2 * sharedBytes) + excessBytes
  // A joiner keeps as much while the snapshot waits for a reader.
  const awaitsReader =
    plan.hasState && !plan.starters.includes(name) && readers.some(({ stream }) => stream === 'group')
  const aheadBytes = readsAhead || awaitsReader ? allowancesBytes : 0
  // Two windows of each sender: of this view, and of earlier ones. `heldBytesMax` is for a joiner, and for former
  // members.
  return 2 * (windowsBytes + excessBytes) + directBytes + aheadBytes + limits.heldBytesMax
}
