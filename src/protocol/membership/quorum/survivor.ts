import { CLOCK_MARGIN } from '../../../wire/timing.js'
import { type FailureDetector, NEVER } from '../failure/failure-detector.js'
import { VALID_MS } from '../failure/suspicions.js'

/** How long a survivor waits for a sign of life after a host has refused a member's port. */
const CONFIRM_MS = 600

/** What member `self` knows about the other voters after the quorum is lost. */
export interface VoterContacts {
  readonly self: number
  /** Ranks, in order of seniority. */
  readonly voters: readonly number[]
  readonly detector: Pick<FailureDetector, 'suspects' | 'refusedAtMs' | 'clearedAtMs' | 'resumedAtMs'>
  /** How long a member must be silent before another one suspects it. */
  readonly silenceMs: number
  /** By rank: the member has received a packet of this one that was sent at this time or later. */
  reachedAtMs(rank: number): number
}

/**
 * Whether the missing voters are dead, and cannot have excluded this member before.
 *
 * A refused port shows that a process is dead, but not what it did before. Two runs look the same to b, the junior of
 * two:
 * 1. a is killed right after its last status message.
 * 2. Both links fail after that message. a excludes b, admits c, delivers messages and is killed. The links recover.
 *
 * So the rule needs time. a excludes b only after a silence of `silenceMs`; an echo of b's status message shows when
 * that began at the earliest.
 */
export function haveDiedFirst({ voters, detector, silenceMs, reachedAtMs }: VoterContacts, nowMs: number): boolean {
  const { suspects, refusedAtMs, clearedAtMs, resumedAtMs } = detector
  return voters.every(rank => {
    if (!suspects.has(rank)) return true
    if (refusedAtMs[rank] === NEVER || nowMs - refusedAtMs[rank] < CONFIRM_MS) return false
    // 1. b suspects a by mistake and reports it. 2. b clears a, but that report is lost. 3. a may exclude b for its
    // lack of a quorum.
    if (reachedAtMs(rank) < clearedAtMs + VALID_MS) return false
    // The clock stood still while the host was suspended, so earlier times prove nothing.
    if (reachedAtMs(rank) < resumedAtMs) return false
    return refusedAtMs[rank] - reachedAtMs(rank) < (1 - CLOCK_MARGIN) * silenceMs
  })
}
