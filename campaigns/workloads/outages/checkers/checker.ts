import type { Finding } from '../../../cluster/checker.js'

/** The cases that the guarantees exclude. Only the last one applies to a group with logs. */
export const EXCEPTIONS = [
  'write lost with its last holder',
  'write lost after a report of a possible loss',
  'write lost to a group that wrote behind a partition',
  'write kept by a member that waits for a silent host',
  'lease in another lineage',
  'lease of a paused process',
] as const
export type OutageException = (typeof EXCEPTIONS)[number]

export type OutageFinding = Finding<OutageException>

export { at } from '../../../cluster/checker.js'
