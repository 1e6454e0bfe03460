import type { TransactionsOptions } from '../../../src/recipes/transactions.js'
import type { JoinOptions } from '../../../src/runtime/join-options.js'
import type { SimulationOptions } from '../../../src/sim/simulation.js'
import { SimCluster } from '../../cluster/cluster.js'
import type { ClusterOptions } from '../../cluster/options.js'
import type { Event } from './history.js'
import { ResourceHost } from './host.js'

export interface BankPlan {
  readonly names: readonly string[]
  readonly join: JoinOptions
  readonly options: TransactionsOptions
  readonly network?: SimulationOptions
}

/** A cluster whose hosts have resources, and the history of their transactions. */
export class Bank {
  readonly cluster: SimCluster<ResourceHost>
  readonly hosts: readonly ResourceHost[]
  readonly history: Event[] = []

  constructor(seed: number, deployment: ClusterOptions, { names, join, options, network }: BankPlan) {
    this.cluster = new SimCluster(seed, deployment, {
      group: 'bank',
      hosts: names,
      network,
      run: process => this.#host(process.host).run(process),
    })
    const stage = { sim: this.cluster.sim, timeline: this.cluster.timeline, history: this.history, join, options }
    this.hosts = names.map(name => new ResourceHost(name, stage))
  }

  /**
   * Starts all hosts, and lets time pass until each is a participant and has finished everything. Returns whether they
   * did.
   */
  async settle(msMax?: number): Promise<boolean> {
    const lacking = (): ResourceHost[] => this.hosts.filter(({ participants }) => participants !== this.hosts.length)
    if (await this.cluster.settle({ msMax, also: () => lacking().length === 0 })) return true
    const { unsettled } = this.cluster
    for (const { process, what } of unsettled) this.#host(process).note({ type: 'stuck', text: what })
    if (unsettled.length === 0) for (const host of lacking()) host.note({ type: 'stuck', text: 'lacks participants' })
    return false
  }

  #host(name: string): ResourceHost {
    return this.hosts.find(host => host.name === name)!
  }
}
