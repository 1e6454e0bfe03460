import type { Group } from '../../../src/group/group.js'
import type { ChangeOrigin } from '../../../src/services/machines/contract.js'
import { reliesOnServers } from '../../../src/services/replica/directory/kept-maps.js'
import type { Replica } from '../../../src/services/replica/replica.js'
import type { Simulation } from '../../../src/sim/simulation.js'
import type { ScheduledReplica } from './state-plan.js'
import { hashOf } from './tally.js'

const NAME = 'chain'

interface Chain {
  readonly changes: number
  readonly hash: number
}

/** Plays one member's part in a replicated state: it opens its copy, changes it, and notes each state in the trace. */
export class Replicator {
  readonly #sim: Simulation
  readonly #group: Group
  readonly #plan: ScheduledReplica
  #replica: Replica<Chain, string> | null = null

  constructor(sim: Simulation, group: Group, plan: ScheduledReplica) {
    this.#sim = sim
    this.#group = group
    this.#plan = plan
  }

  /** Resolves when all changes are made. Rejects if the member leaves before. */
  async run(): Promise<void> {
    const { atMs, changesMs, reopensAtMs } = this.#plan
    await this.#until(atMs)
    await this.#open()
    let isReopened = reopensAtMs === Infinity
    for (const changeMs of [...changesMs, Infinity]) {
      if (!isReopened && changeMs > reopensAtMs) {
        isReopened = true
        await this.#until(reopensAtMs)
        this.#replica!.close()
        await this.#open()
      }
      if (changeMs === Infinity) return
      await this.#until(changeMs)
      await this.#replica!.send(`${this.#group.self.name} ${changeMs}`)
    }
  }

  async #open(): Promise<void> {
    const apply = ({ changes, hash }: Chain, change: string, { index }: ChangeOrigin): Chain => {
      const next = { changes: changes + 1, hash: hashOf(`${hash} ${index} ${change}`) }
      return next
    }
    const { view } = this.#group.internals.replicas!.position
    const replica = await this.#group.replicate<Chain, string>(NAME, {
      initial: () => ({ changes: 0, hash: 0 }),
      apply,
      // The plan may open it at a minority of the servers, where its first change would wait.
      expendable: reliesOnServers(view),
    })
    this.#replica = replica
    replica.on('change', (_, { from, token }) => {
      const { changes, hash } = replica.state
      // The same message has the same token everywhere, and two lineages have different tokens or members.
      this.#sim.noteState(this.#group, `${NAME} ${from.incarnation} ${token}`, `${changes} ${hash}`)
    })
  }

  async #until(atMs: number): Promise<void> {
    const { nowMs } = this.#sim
    if (atMs > nowMs) await this.#sim.sleep(atMs - nowMs)
  }
}
