import type { TuttiError } from '../errors.js'
import type { Actor } from './actor.js'
import type { Violation } from './checkers/index.js'
import { unblocking } from './checkers/unblocking.js'
import type { Simulation } from './simulation.js'

const LOOK_MS = 1_000
/** How long all members must be unable to continue before the operator acts. */
const LOST_MS = 4_000

/**
 * Plays the person who operates the group. If the quorum is lost for good, because too many members were killed, no
 * protocol can continue by itself. The operator knows that no other member is alive, and calls `reform` at a survivor.
 */
export class Operator {
  reforms = 0
  /** Groups that the operator had to reform although a quorum was alive. */
  readonly violations: Violation[] = []
  readonly #sim: Simulation
  readonly #actors: readonly Actor[]
  readonly #isHealed: () => boolean
  #lostSinceMs = Number.POSITIVE_INFINITY

  constructor(sim: Simulation, actors: readonly Actor[], isHealed: () => boolean) {
    this.#sim = sim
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

  #judge(): void {
    const isLost = !this.#actors.some(({ persisted }) => persisted === 'in')
    if (!isLost || !this.#isHealed()) this.#lostSinceMs = Number.POSITIVE_INFINITY
    else this.#lostSinceMs = Math.min(this.#lostSinceMs, this.#sim.nowMs)
    if (this.#sim.nowMs - this.#lostSinceMs < LOST_MS) return
    // Members that stay come first: a member that leaves soon would end the new lineage.
    const actors = [...this.#actors].sort((a, b) => Number(b.stays) - Number(a.stays))
    const survivor =
      actors.find(({ persisted }) => persisted === 'blocked') ??
      actors.find(({ persisted, group }) => persisted === 'seeking' && group !== null)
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
    survivor.persisted = 'in'
  }
}
