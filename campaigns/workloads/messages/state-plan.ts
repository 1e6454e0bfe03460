import type { SeededRandom } from '../../../src/sim/random.js'

/** The state that the members' applications have in a run. */
export interface ScheduledState {
  /** Size of the filler that joiners receive with the state. */
  readonly bytes: number
  /** How long the sender takes for each part. With 0, it has the whole state at once. */
  readonly partMs: number
  /** How long a joiner works on the state after it has arrived. */
  readonly restoreMs: number
  /** The option `limits.heldBytesMax` of `join`, or undefined for its default. */
  readonly heldBytesMax: number | undefined
}

/** A member opens its copy of a replicated state. */
export interface ScheduledReplica {
  readonly member: string
  readonly atMs: number
  /** Times of its changes. */
  readonly changesMs: readonly number[]
  /** When the member closes its copy and opens it again at once, or Infinity if it never does. */
  readonly reopensAtMs: number
}

/** Share of the seeds in which the members' applications have a state, and in which some members replicate one. */
const SHARE = 0.5
const CHANGES_MAX = 12

export function stateOf(random: SeededRandom): ScheduledState | undefined {
  const draw = random.fraction()
  const bytes = draw < 0.5 ? 0 : draw < 0.85 ? random.below(300_000) : random.below(1_500_000)
  const partMs = random.chance(0.3) ? random.between(1, 400) : 0
  const restoreMs = random.chance(0.4) ? random.between(1, 3_000) : 0
  const heldBytesMax = random.chance(0.3) ? random.below(100_000) : undefined
  return random.chance(SHARE) ? { bytes, partMs, restoreMs, heldBytesMax } : undefined
}

export function replicasOf(names: readonly string[], durationMs: number, random: SeededRandom): ScheduledReplica[] {
  if (!random.chance(SHARE)) return []
  const isTogether = random.chance(0.3)
  return names
    .filter(() => random.chance(0.6))
    .map(member => {
      const atMs = isTogether ? 5_000 : random.between(0, durationMs * 0.7)
      const changesMs = Array.from({ length: random.below(CHANGES_MAX) }, () => random.between(atMs, durationMs * 0.85))
      const reopensAtMs = random.chance(0.2) ? random.between(atMs, durationMs * 0.8) : Infinity
      return { member, atMs, changesMs: changesMs.sort((a, b) => a - b), reopensAtMs }
    })
}
