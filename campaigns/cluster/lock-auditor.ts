import type { Simulation } from '../../src/sim/simulation.js'
import { at, type WorkloadCheckers } from './checker.js'
import type { HostProcess } from './process.js'

/** One holder's time with the lock of the drills. */
export interface DrillTenure {
  readonly process: string
  readonly token: bigint
  readonly atMs: number
  /** Whether the lease ended while its holder was running and at work. */
  readonly isRevoked: boolean
}

export const LOCK_CHECKERS: WorkloadCheckers<readonly DrillTenure[]> = {
  /** A server that keeps running keeps its lock, and no restart lets the tokens fall. */
  *'lasting-lock'(tenures) {
    for (const [i, tenure] of tenures.entries()) {
      const { process, token, isRevoked } = tenure
      if (isRevoked) yield { process, what: `lost the lock that it took ${at(tenure)}` }
      if (i > 0 && token <= tenures[i - 1].token)
        yield {
          process,
          atMs: tenure.atMs,
          what: `got the token ${token} ${at(tenure)}, after ${tenures[i - 1].token}`,
        }
    }
  },
}

/** Takes a lock that the applications do not use. */
export class LockAuditor {
  readonly tenures: DrillTenure[] = []
  readonly #sim: Simulation

  constructor(sim: Simulation) {
    this.#sim = sim
  }

  /** Calls `act` at the moment of the grant, and holds the lock until it has finished. */
  async holding(process: HostProcess, act: () => Promise<void> | void = () => {}): Promise<void> {
    const sim = this.#sim
    const [granted, done] = [
      Promise.withResolvers<{ token: bigint; signal: AbortSignal }>(),
      Promise.withResolvers<void>(),
    ]
    const call = process.release.lock(process.group!, 'drill', lease => {
      granted.resolve(lease)
      return done.promise
    })
    let isReleased = false
    call.then(() => {
      isReleased = true
    }, granted.reject)
    const { token, signal } = await sim.until(granted.promise)
    const atMs = sim.nowMs
    await act()
    this.tenures.push({ process: process.id, token, atMs, isRevoked: process.isRunning && signal.aborted })
    if (!process.isRunning) return
    done.resolve()
    // The process may be killed before it learns of the release.
    await sim.runUntil(() => isReleased || !process.isRunning)
  }
}
