import type { Group } from '../group/group.js'
import type { openGroup } from '../group/open-group.js'
import type { Release } from './release.js'
import type { Simulation } from './simulation.js'

/** Time between two steps of a rotation. Each member takes its steps at its own moments, at most one step behind the others. */
const STEP_MS = 1_000

const secretOf = (generation: number): string => `simulated secret ${generation}`

/** The secrets of a member that takes its step at this time: it adds the next secret, seals with it, removes the old one. */
function secretsAt(nowMs: number): string[] {
  const step = Math.floor(nowMs / STEP_MS)
  const generation = Math.floor(step / 3)
  const [old, next] = [secretOf(generation), secretOf(generation + 1)]
  return [[old], [old, next], [next, old]][step % 3]
}

/** Like the release's `openGroup`, for a member that has a secret and keeps rotating it, even while it joins. */
export function rotating(sim: Simulation, release: Release, isRunning: () => boolean): typeof openGroup {
  const rotate = (group: Group): void =>
    sim.at(sim.nowMs + STEP_MS, () => {
      if (!isRunning()) return
      group.rekey(secretsAt(sim.nowMs))
      rotate(group)
    })
  return (name, options, ports) =>
    release.openChecked!(release.checkOptions!(name, { ...options, secret: secretsAt(sim.nowMs) }), ports, rotate)
}
