export const PROTOCOLS = ['group', 'two-phase', 'three-phase'] as const
export type Protocol = (typeof PROTOCOLS)[number]

export const ABORT_REASONS = ['refused', 'left', 'cancelled'] as const
export type AbortReason = (typeof ABORT_REASONS)[number]

export type Outcome = 'committed' | 'aborted'

/** `by` is a member's name, and `detail` the error text of its `prepare`. */
export type Abort = readonly [reason: AbortReason, by: string, detail: string]

/** An outcome, with the cause if it is an abort. */
export type Decision = 'committed' | Abort

export const outcomeOf = (decision: Decision): Outcome => (decision === 'committed' ? decision : 'aborted')

export const departureOf = (name: string): Abort => ['left', name, '']
