import type { ExclusionReason } from '../types.js'
import type { ViewStreams } from '../view/view-streams.js'

/** How long after a pause of this process an exclusion counts as its consequence. */
const AFTERMATH_MS = 5_000

export interface Pause {
  readonly ms: number
  /** When it ended. */
  readonly atMs: number
}

/**
 * Why the group excluded this member, as far as the member knows. The decision does not contain the reason, because the others may have
 * different ones.
 * @param hasQuorum  whether this member hears from a quorum of its last view
 * @param isLagging  whether it has parked messages, or is busy reading
 */
export function reasonOfExclusion(
  { view, delivery, recovery }: ViewStreams,
  pause: Pause,
  hasQuorum: boolean,
  isLagging: boolean,
  nowMs: number,
): ExclusionReason {
  if (pause.ms >= view.failureTimeoutMs / 2 && nowMs - pause.atMs < AFTERMATH_MS) return 'paused'
  if (!hasQuorum) return 'silent'
  if (recovery.isStuck) return 'no-progress'
  return view.slowMs > 0 && (isLagging || delivery.hasUnread) ? 'slow' : 'silent'
}
