import type { SeededRandom } from '../../../src/sim/random.js'
import { THIS_RELEASE } from '../../../src/sim/release.js'
import { SimCluster } from '../../cluster/cluster.js'
import { FaultInjector } from '../../cluster/faults.js'
import { WorkloadHistory } from '../../cluster/history.js'
import { type LineageStage, StoreUser } from '../lineages/application.js'
import type { ReplicaHistory, ReplicaObservation, ReplicaRecord } from './history.js'
import type { ReplicaPlan } from './plan.js'

/** A member that was excluded several times waits for up to 30 s. */
const RECOVERY_MS = 45_000
/** How long the operator lets a replica wait beside a working group. After 5 s, it would no longer found another. */
export const PATIENCE_MS = 7_000
const LOOK_MS = 200
const CALL_MS = 400
const HOLDS_MS = [20, 300, 1_500]

const nameOf = (ordinal: number): string => `r${ordinal}`

/** Replicas with the same program and options, and the operator who starts, watches and stops them. */
export class ReplicaSet {
  readonly cluster: SimCluster<StoreUser>
  readonly plan: ReplicaPlan
  readonly random: SeededRandom
  readonly #faults: FaultInjector
  readonly #entries: ReplicaRecord[] = []
  #names = 0
  #writes = 0

  constructor(seed: number, plan: ReplicaPlan, random: SeededRandom) {
    const stage: LineageStage = {
      stores: ['map'],
      witness: undefined,
      record: (process, observation) => this.#record(process, observation),
    }
    this.plan = plan
    this.random = random
    this.cluster = new SimCluster(seed, plan.cluster, {
      group: 'orders',
      hosts: this.newNames(plan.replicas),
      network: { reusesPorts: true },
      run: process => new StoreUser(process, stage),
    })
    this.#faults = new FaultInjector(this.cluster, random, { durationsMs: [], work: ms => this.work(ms) })
    this.cluster.configure({ failureTimeoutMs: plan.failureTimeoutMs })
    if (plan.isListed) this.list(this.replicas.slice(0, plan.cluster.servers))
  }

  get history(): ReplicaHistory {
    return new WorkloadHistory<ReplicaObservation>([...this.#entries])
  }

  /** The names, the oldest first. */
  get replicas(): string[] {
    return this.cluster.hosts
  }

  /** The names in `servers`, or undefined if it is a number. */
  get roster(): readonly string[] | undefined {
    return this.cluster.options.roster
  }

  get servers(): number {
    return this.cluster.options.servers!
  }

  /** The replicas that vote in their own views. */
  get voters(): string[] {
    return this.cluster.processes
      .filter(({ host, group }) => group?.view.members.some(({ name, voter }) => voter && name === host))
      .map(({ host }) => host)
  }

  /** Gives these names as `servers` to the processes that start from now on. */
  list(roster: readonly string[]): void {
    this.cluster.configure({ roster, servers: roster.length })
  }

  newNames(count: number): string[] {
    return Array.from({ length: count }, () => nameOf(this.#names++))
  }

  /** Starts these replicas, with the current release unless the run has no upgrade. */
  start(names: readonly string[]): void {
    this.cluster.note(`the operator starts ${names.join(' ')}`)
    this.cluster.start(names, this.plan.cluster.upgrade === false ? undefined : THIS_RELEASE)
  }

  stop(names: readonly string[]): Promise<void> {
    this.cluster.note(`the operator stops ${names.join(' ')}`)
    return this.#faults.stop(names)
  }

  /** Stops these replicas for good. */
  async remove(names: readonly string[]): Promise<void> {
    await this.stop(names)
    for (const name of names) this.cluster.remove(name)
  }

  /** Nothing answers at the addresses of these stopped replicas any more. They get new ones when they start. */
  vacate(names: readonly string[]): void {
    const { sim } = this.cluster
    for (const name of names) {
      sim.dns.unlist(name)
      sim.addresses.release(name)
    }
  }

  /** Lets time pass, while the replicas write and compete for the lock. */
  work(ms: number): Promise<void> {
    const { cluster, random } = this
    return cluster.work(random, ms, Math.ceil(ms / CALL_MS), () => {
      for (const replica of cluster.applications.filter(({ mayCall }) => mayCall && random.chance(0.5))) {
        replica.write('map', ++this.#writes)
        replica.lock(random.pick(HOLDS_MS))
      }
    })
  }

  /** Lets time pass until the condition holds. */
  async until(failure: string, isMet: () => boolean, msMax = RECOVERY_MS): Promise<void> {
    for (let ms = 0; !isMet(); ms += LOOK_MS) {
      if (ms >= msMax) throw new Error(`the operator has waited for ${ms} ms, and ${failure}`)
      await this.work(LOOK_MS)
    }
  }

  /** Whether that replica has been told to wait, because the group has as many servers as their number. */
  isKeptOut(name: string): boolean {
    return this.roster === undefined && this.cluster.application(name)?.waitsFor === 'members'
  }

  /**
   * Repairs the network, and waits until all replicas write in one view, and the lock has been granted. It removes the
   * replicas that a working group keeps out.
   */
  async recover(): Promise<void> {
    const { cluster, servers } = this
    cluster.heal()
    const from = this.#record('sim', { type: 'calm', replicas: cluster.processes.map(({ id }) => id), servers })
    const isIdle = (name: string): boolean =>
      !this.#entries.slice(from).some(each => each.type === 'confirmed' && each.process === cluster.process(name)?.id)
    const hasGranted = (): boolean => this.#entries.slice(from).some(({ type }) => type === 'grant')
    const works = (): boolean => hasGranted() && this.replicas.filter(name => !isIdle(name)).length >= servers
    const isWhole = (): boolean => cluster.isInOneView && !this.replicas.some(isIdle)
    const keptOut = (): string[] => this.replicas.filter(name => this.isKeptOut(name))
    try {
      await this.until('the group does not work', works)
      const patientUntilMs = cluster.sim.nowMs + PATIENCE_MS
      while (!isWhole()) {
        const mayDismiss = (): boolean => cluster.sim.nowMs >= patientUntilMs && keptOut().length > 0
        await this.until('the replicas are not in one view', () => isWhole() || mayDismiss())
        if (!isWhole()) await this.#dismiss(keptOut())
      }
    } finally {
      this.#record('sim', { type: 'deadline' })
    }
  }

  /** Ends the calls, and notes what each replica has. */
  async read(): Promise<void> {
    await this.cluster.mustSettle({ calmMs: 300 })
    for (const { process, writes } of this.cluster.applications) this.#record(process.id, { type: 'final', writes })
  }

  #dismiss(names: readonly string[]): Promise<void> {
    for (const name of names) this.#record(this.cluster.process(name)!.id, { type: 'dismissed' })
    return this.remove(names)
  }

  /** Returns the number of entries. */
  #record(process: string, observation: ReplicaObservation): number {
    return this.#entries.push(this.cluster.observe(process, observation))
  }
}
