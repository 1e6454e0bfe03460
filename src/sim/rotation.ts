import { pino } from 'pino'
import type { Group } from '../group/group.js'
import { openChecked, type openGroup } from '../group/open-group.js'
import type { JoinOptions } from '../runtime/join-options.js'
import { checkOptions } from '../runtime/options.js'
import type { Simulation } from './simulation.js'

/** Time between two steps of a rotation. Each member takes its steps at its own moments, at most one step behind the others. */
const STEP_MS = 1_000

export const secretOf = (generation: number): string => `simulated secret ${generation}`

/** The secrets of a member that takes its step at this time: it adds the next secret, seals with it, removes the old one. */
function secretsAt(nowMs: number): string[] {
  const step = Math.floor(nowMs / STEP_MS)
  const generation = Math.floor(step / 3)
  const [old, next] = [secretOf(generation), secretOf(generation + 1)]
  return [[old], [old, next], [next, old]][step % 3]
}

/** Like `sim.join`, for a member that keeps rotating its secret, even while it joins. */
export function joinRotating(sim: Simulation, name: string, options: JoinOptions & { name: string }): Promise<Group> {
  const rotate = (group: Group): void =>
    sim.at(sim.nowMs + STEP_MS, () => {
      group.rekey(secretsAt(sim.nowMs))
      rotate(group)
    })
  const open: typeof openGroup = (group, given, ports) => openChecked(checkOptions(group, given), ports, rotate)
  // Late and corrupted packets cause warnings about a different secret.
  const logger = pino({ enabled: false }, { write() {} })
  return sim.until(sim.launch(options.name, name, { ...options, logger, secret: secretsAt(sim.nowMs) }, open))
}
