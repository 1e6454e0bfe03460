import { setImmediate as nextTurn } from 'node:timers/promises'
import { vi } from 'vitest'
import { SimWorld } from '../../src/sim/sim-world.js'

/**
 * Files share a worker, and a simulation with a pending wait outlives its test. Await this before counting the calls
 * of a prototype's method.
 */
export async function otherSimulationsEnd(): Promise<void> {
  const step = vi.spyOn(SimWorld.prototype, 'step')
  do {
    step.mockClear()
    await nextTurn()
  } while (step.mock.calls.length > 0)
  step.mockRestore()
}
