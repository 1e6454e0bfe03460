import type { Group } from 'tutti'

/** The time for the view change that follows the failure timeout. */
const VIEW_CHANGE_MS = 1_000

/** How long a command's last messages may make no progress. They must outlast the crash of a receiver. */
export const sendStallMsOf = (group: Group, msMin: number): number =>
  Math.max(msMin, group.internals.failureTimeoutMs + VIEW_CHANGE_MS)
