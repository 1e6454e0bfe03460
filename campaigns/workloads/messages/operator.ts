import type { TuttiError } from '../../../src/base/errors.js'
import type { Violation } from '../../../src/sim/checkers/index.js'
import { unblocking } from '../../../src/sim/checkers/unblocking.js'
import type { Simulation } from '../../../src/sim/simulation.js'
import type { SimCluster } from '../../cluster/cluster.js'
import type { Actor } from './actor.js'

const LOOK_MS = 1_000
/** How long all members must be unable to continue before the operator acts. */
const LOST_MS = 4_000

/**
 * Plays the person who operates the group, and calls `reform` on a survivor when the rules would make the group wait
 * forever. In all other cases the group has to recover by itself, or the run fails.
 */
export class SimOperator {
  reforms = 0
  /** Groups that the operator had to reform although a quorum was alive. */
  readonly violations: Violation[] = []
  readonly #cluster: SimCluster
  readonly #sim: Simulation
  readonly #actors: readonly Actor[]
  readonly #isHealed: () => boolean
  #lostSinceMs = Number.POSITIVE_INFINITY

  constructor(cluster: SimCluster, actors: readonly Actor[], isHealed: () => boolean) {
    this.#cluster = cluster
    this.#sim = cluster.sim
    this.#actors = actors
    this.#isHealed = isHealed
    this.#look()
  }

  #look(): void {
    this.#sim.at(this.#sim.nowMs + LOOK_MS, () => {
      this.#judge()
      this.#look()
    })
  }

  /**
   * Whether the rules make the group wait. Every failed host is back by now, so only members that have left for good
   * can be missing.
   */
  get #mustWait(): boolean {
    const { options, processes } = this.#cluster
    // A schedule keeps as many servers as the group needs to start again.
    if (options.servers !== undefined) return false
    const gone = this.#actors
      .filter(({ name, stays }) => !stays && !this.#cluster.process(name))
      .map(({ name }) => name)
    // Logs need their own voters. Without logs, a survivor waits for as many processes as its view had.
    return processes.some(({ group }) => {
      const members = group?.view.members ?? []
      return options.logs
        ? members.some(({ name, voter }) => voter && gone.includes(name))
        : members.length > processes.length
    })
  }

  #judge(): void {
    const isLost = !this.#actors.some(({ presence }) => presence === 'in')
    if (!isLost || !this.#isHealed() || !this.#mustWait) this.#lostSinceMs = Number.POSITIVE_INFINITY
    else this.#lostSinceMs = Math.min(this.#lostSinceMs, this.#sim.nowMs)
    if (this.#sim.nowMs - this.#lostSinceMs < LOST_MS) return
    // Members that stay come first: a member that leaves soon would end the new lineage.
    const actors = [...this.#actors].sort((a, b) => Number(b.stays) - Number(a.stays))
    const survivor =
      actors.find(({ presence }) => presence === 'blocked') ??
      actors.find(({ presence, group }) => presence === 'seeking' && group !== null)
    if (survivor === undefined) return
    this.#lostSinceMs = Number.POSITIVE_INFINITY
    const blocked = unblocking.check(this.#sim.trace)
    try {
      survivor.group!.reform()
    } catch (error) {
      // A quorum is back, and its messages are on the way: the group continues by itself.
      if ((error as TuttiError).code === 'ERR_TUTTI_QUORUM') return
      // The survivor is leaving. The operator looks again once it has gone.
      if ((error as TuttiError).code === 'ERR_TUTTI_LEFT') return
      throw error
    }
    this.reforms++
    this.violations.push(...blocked)
    survivor.presence = 'in'
  }
}
