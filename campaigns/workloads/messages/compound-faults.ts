import type { SeededRandom } from '../../../src/sim/random.js'
import { FAULTS_FROM_MS, type Fault } from './faults.js'

/** How often a flapping link fails, and a process pauses. */
const REPEATS = 4

/** One fault that consists of several simple ones: a deaf host, a flapping link, repeated pauses or a long delay. */
export function compoundFaultOf(names: readonly string[], durationMs: number, random: SeededRandom): Fault[] {
  const member = random.pick(names)
  const others = names.filter(name => name !== member)
  const lastMs = durationMs * 0.8
  const atMs = random.between(FAULTS_FROM_MS, lastMs - 1_000)
  const untilMs = Math.min(atMs + random.between(2_000, 12_000), lastMs)
  const periodMs = (untilMs - atMs) / REPEATS
  const gapMs = random.pick([5, 200])
  const spells = Array.from({ length: REPEATS }, (_, i) => ({
    atMs: atMs + i * periodMs,
    untilMs: atMs + (i + 1) * periodMs - gapMs,
  }))
  const delayMs = random.pick([300, 1_000])
  return random.pick<Fault[]>([
    others.map(from => ({ kind: 'cut', atMs, untilMs, from, to: member })),
    spells.map(during => ({ kind: 'partition', ...during, sides: [[member], others] })),
    spells.map(during => ({ kind: 'pause', ...during, member })),
    [{ kind: 'delay', atMs, untilMs, delayMs: [delayMs, 1.2 * delayMs], to: random.pick([member, undefined]) }],
  ])
}
