import type { Finding } from '../../../cluster/checker.js'

/** The cases that the guarantees exclude. */
export const EXCEPTIONS = [
  'write lost with its last holder',
  'write lost in a merge',
  'write lost by acceptLoss',
  'write lost behind a rejecting firewall',
  'second winner in another lineage',
  'second winner after a loss',
  'lease in another lineage',
  'lease of a paused process',
] as const
export type StateException = (typeof EXCEPTIONS)[number]

export type StateFinding = Finding<StateException>
