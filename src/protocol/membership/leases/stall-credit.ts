import { FAILURE_TIMEOUT_MS } from '../../../wire/limits.js'
import { CLOCK_MARGIN, LEASE_MS } from '../../../wire/timing.js'
import type { Pauses } from '../failure/pauses.js'

/** By how much a timeout exceeds the default. */
export const excessTimeoutMs = (failureTimeoutMs: number): number => Math.max(0, failureTimeoutMs - FAILURE_TIMEOUT_MS)

/**
 * For how long after the end of its lease a member keeps the locks that it holds, because it has stalled and could not
 * renew the lease. Each millisecond by which the group's timeout exceeds the default delays the exclusion of a silent
 * member, and so the next holder.
 *
 * The lease itself stays short. A long one would not be exclusive: 1. a is cut off, with a lease of 30 s. 2. b and c
 * restart with the default timeout, and know nothing of it. 3. They grant the lock after their probation.
 */
export function stallCreditMs(leaseEndMs: number, pauses: Pauses, failureTimeoutMs: number): number {
  const creditMsMax = excessTimeoutMs(failureTimeoutMs) * (1 - CLOCK_MARGIN)
  return Math.min(pauses.msSince(leaseEndMs - LEASE_MS), creditMsMax)
}
