import { SeededRandom } from '../../../src/sim/random.js'
import type { Simulation } from '../../../src/sim/simulation.js'
import { SimCluster } from '../../cluster/cluster.js'
import { FaultInjector } from '../../cluster/faults.js'
import type { ClusterOptions } from '../../cluster/options.js'
import { clusterWorkload } from '../../cluster/workload.js'
import { ORDERS } from '../../order-mix.js'
import type { Verdict, Workload } from '../../workload.js'
import { type StateStage, StateUser } from './application.js'
import { checkHistory, STATE_CHECKERS } from './checkers/index.js'
import { STATES, StateHistory, type StateRecord } from './history.js'
import type { StatePlan } from './plan.js'
import { hostPlanOf, planOf } from './plan.js'

/** A member that was excluded several times waits for up to 30 s. */
const SETTLE_MS = 40_000
const DURATIONS_MS = [300, 1_200, 2_500, 2_500, 4_000, 7_000]

/**
 * A workload in which applications use a map, a custom replicated state, a lock, a leader and `runOnce`, while hosts
 * and the network fail.
 */
export function stateWorkload(options: ClusterOptions = {}): Workload {
  const guarantees = Object.keys(STATE_CHECKERS)
  return clusterWorkload(options, { name: 'state', guarantees, Run: StateRun })
}

class StateRun {
  readonly #random: SeededRandom
  readonly #sim: Simulation
  readonly #stage: StateStage
  readonly #entries: StateRecord[] = []
  readonly #cluster: SimCluster<StateUser>
  readonly #faults: FaultInjector<'holders cut off' | 'close and reopen'>

  constructor(seed: number, options: ClusterOptions) {
    this.#random = new SeededRandom(seed).fork().fork()
    const plan = planOf(this.#random, options)
    this.#cluster = new SimCluster(seed, options, {
      group: 'app',
      hosts: plan.members.map(({ name }) => name),
      network: { latencyMs: plan.latencyMs },
      run: process => new StateUser(process, hostPlanOf(plan, process.host), this.#stage),
    })
    this.#sim = this.#cluster.sim
    this.#stage = {
      sim: this.#sim,
      plan,
      calls: 0,
      record: (process, observation) => this.#entries.push(this.#cluster.observe(process, observation)),
    }
    this.#faults = new FaultInjector(this.#cluster, this.#random, {
      durationsMs: DURATIONS_MS,
      work: ms => this.#work(ms),
      own: {
        'holders cut off': { weight: 3, inflict: host => this.#cutOffHolders(host) },
        'close and reopen': { weight: 3, inflict: () => this.#reopen() },
      },
    })
  }

  play(): Promise<Verdict> {
    const { plan } = this.#stage
    const { members, ...settings } = plan
    for (const part of [settings, ...members]) this.#cluster.note(JSON.stringify(part))
    return this.#cluster.verdict(this.#schedule(), () => {
      for (const application of this.#cluster.applications) application.end()
      const history = new StateHistory(plan, this.#entries)
      return { ...checkHistory(history), figures: figuresOf(plan, history) }
    })
  }

  async #schedule(): Promise<void> {
    const random = this.#random
    const { hasLogs, faults } = this.#stage.plan
    // Logs of groups that were founded apart never merge.
    if (!hasLogs && random.chance(0.15)) {
      this.#cluster.partition(this.#cluster.some(random))
      this.#cluster.start()
      await this.#work(2_500)
      this.#cluster.heal()
    } else if (!(await this.#settle())) return
    await this.#work(100)
    for (let i = 0; i < faults; i++) {
      this.#cluster.congest()
      await this.#faults.inflict()
      if (random.chance(0.8)) this.#cluster.heal()
      await this.#work(random.pick([5, 50, 500, 1_500]))
    }
    this.#cluster.heal()
    await this.#faults.drill()
    if (!(await this.#settle())) return
    // A write through each copy shows that it is still attached.
    for (const application of this.#users) for (const state of application.host.mayOpen) application.open(state)
    if (!(await this.#settle())) return
    for (const application of this.#users) {
      application.update()
      application.append(true)
    }
    await this.#settle()
  }

  /** The only holder of a state is cut off, and the others open it. */
  async #cutOffHolders(host: string): Promise<void> {
    const random = this.#random
    const state = random.pick(STATES)
    const holders = this.#users.filter(application => application.has(state))
    for (const holder of holders.slice(1)) holder.close(state)
    await this.#work(50)
    this.#cluster.partition([holders[0]?.host.name ?? host])
    await this.#work(random.pick([1, 1_000]))
    for (const other of this.#users) if (other.host.mayOpen.includes(state)) other.open(state)
    await this.#work(random.pick(DURATIONS_MS))
  }

  async #reopen(): Promise<void> {
    const random = this.#random
    const state = random.pick(STATES)
    for (const holder of this.#users.filter(application => application.has(state))) {
      if (!holder.process.isActive) continue
      holder.close(state)
      if (random.chance(0.7)) holder.open(state)
      await this.#sim.run(random.pick([0, 1, 30]))
    }
  }

  /**
   * Lets time pass, with a few calls at random moments. Some periods are idle, so that not every side of a partition
   * makes changes.
   */
  #work(ms: number): Promise<void> {
    const random = this.#random
    return this.#cluster.work(random, ms, random.pick([0, 2, 4, 8]), () => {
      const act = this.#action()
      for (const application of this.#users) {
        if (random.chance(0.5)) act(application)
        else application.send(random.pick(ORDERS))
      }
    })
  }

  /** Draws a call, which several members then make at the same time. */
  #action(): (application: StateUser) => void {
    const random = this.#random
    const key = `slot-${random.below(2 + this.#stage.calls / 15)}`
    return random.pick<(application: StateUser) => void>([
      application => application.set(),
      application => application.add(key),
      application => application.update(),
      application => application.append(true),
      application => application.append(random.chance(0.5)),
      application => application.runOnce(key),
      application => application.lock(random.pick([1, 1, 20, 20, 200, 1_500])),
      application => {
        for (const state of application.host.mayOpen) application.open(state)
        application.acceptLoss()
      },
    ])
  }

  /**
   * Keeps all hosts running until they are in one view, with a leader and without pending calls. Returns whether that
   * happened.
   */
  async #settle(): Promise<boolean> {
    const cluster = this.#cluster
    for (const application of this.#users) for (const state of this.#stage.plan.needed) application.open(state)
    const isLed = (): boolean =>
      cluster.applications.some(({ isLeader }) => isLeader) ||
      !cluster.applications.some(({ host }) => host.isCandidate)
    if (await cluster.settle({ calmMs: 300, msMax: SETTLE_MS, also: isLed })) return true
    this.#stage.record('sim', { type: 'unsettled' })
    return false
  }

  /** The processes that can make a call now. */
  get #users(): StateUser[] {
    return this.#cluster.applications.filter(({ process, host }) => process.isActive && !host.isWitness)
  }
}

/** Counts the situations of a run. A campaign proves nothing about a situation that it never reached. */
function figuresOf(plan: StatePlan, history: StateHistory): Record<string, number> {
  const lineagesOf = (process: string) => new Set(history.all('view', process).map(view => view.lineage)).size
  return {
    'runs with logs': Number(plan.hasLogs),
    'runs with frequent checkpoints': Number(plan.checkpointBytes !== undefined),
    'runs with a witness': Number(plan.members.some(host => host.isWitness)),
    'runs with quorumMin': Number(plan.quorumMin > 1),
    'runs with small limits': Number(plan.options.limits !== undefined),
    processes: history.all('start').length,
    'processes that changed lineage': history.all('start').filter(({ process }) => lineagesOf(process) > 1).length,
    calls: history.calls.size,
    'rejected calls': history.all('reject').length,
    'confirmed writes': [...history.calls.keys()].filter(call => history.isConfirmed(call)).length,
    winners: history.all('return').filter(({ won }) => won).length,
    leases: history.all('grant').length,
    'copies replaced': history.all('copy').filter(({ why }) => why === 'replaced').length,
    'copies discarded': history.all('discarded').length,
    'waits for a state': history.all('waiting').filter(({ reason }) => reason === 'state').length,
  }
}
