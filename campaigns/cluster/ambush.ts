import type { Simulation } from '../../src/sim/simulation.js'

/** The messages of a view change at which an ambush can strike. */
export const AMBUSH_STEPS = ['prepare', 'promise', 'fill', 'accept', 'accepted', 'decide'] as const
/** The steps of ordering a message at which it can. `Simulation.onStep` describes them. */
export const ORDER_STEPS = ['total', 'order', 'ordered', 'causal', 'safe'] as const

export type AmbushStep = (typeof AMBUSH_STEPS)[number]
export type OrderStep = (typeof ORDER_STEPS)[number]

/** Calls `kill` for the first member that takes the step. Returns a function that calls the ambush off. */
export function ambush(sim: Simulation, step: AmbushStep | OrderStep, kill: (name: string) => void): () => void {
  const noteEnd = sim.faults.begin('workload', `ambush at the step ${step}`)
  const end = (): void => {
    endWatch()
    noteEnd()
  }
  const endWatch = sim.onStep(step, name => {
    end()
    // The sequencer delivers by its order runs in the same turn, and must be killed before that.
    if (step === 'ordered') kill(name)
    // The process is killed after the call that sends, so that its packets are on the way.
    else sim.at(sim.nowMs, () => kill(name))
  })
  return end
}
