import type { SeededRandom } from '../../../src/sim/random.js'
import type { SimCluster } from '../../cluster/cluster.js'
import type { PodApplication } from './application.js'
import type { PodHistory } from './history.js'
import { hasLogs, type PodPlan } from './plan.js'

export type PodKind = 'server' | 'client'

/** A member that was excluded several times waits for up to 30 s, and DNS may lag as long. */
const SETTLE_MS = 90_000
/** The time between SIGTERM and SIGKILL. */
const GRACE_MS = 30_000

export const kindOf = (pod: string): PodKind => (pod.startsWith('s') ? 'server' : 'client')

/** Creates and deletes the pods of a cluster. Each pod is a host, with a new address or that of a deleted pod. */
export class Orchestrator {
  readonly cluster: SimCluster<PodApplication>
  readonly plan: PodPlan
  readonly random: SeededRandom
  readonly history: PodHistory
  /** Whether a pod has ended in silence. Without logs, the group remembers it as an absent holder of the map. */
  hasAbsentHolder = false
  readonly #freeAddresses: string[] = []
  #names = 0

  constructor(cluster: SimCluster<PodApplication>, plan: PodPlan, random: SeededRandom, history: PodHistory) {
    this.cluster = cluster
    this.plan = plan
    this.random = random
    this.history = history
  }

  /** The pods of that kind, or all, the oldest first. */
  pods(kind?: PodKind): string[] {
    return this.cluster.hosts.filter(pod => kind === undefined || kindOf(pod) === kind)
  }

  /** Lets one of these times pass. Several steps may wait at once. */
  wait(...choicesMs: number[]): Promise<void> {
    return this.cluster.sim.run(this.random.pick(choicesMs))
  }

  /** Starts a pod on a working network. @param peers  the pods that it lists in place of the service, for a while */
  start(kind: PodKind, pod = `${kind[0]}${++this.#names}`, peers?: readonly string[]): string {
    const { random, plan } = this
    const { sim } = this.cluster
    const isReused = plan.reusesAddresses && this.#freeAddresses.length > 0
    const reused = isReused ? this.#freeAddresses.splice(random.below(this.#freeAddresses.length), 1)[0] : undefined
    this.cluster.note(`${pod} starts at ${sim.addresses.assign(pod, reused)}${peers ? `, and lists ${peers}` : ''}`)
    sim.dns.setLag(pod, plan.dnsLagMs * random.pick([1, 1, 0.5, 0]))
    if (peers !== undefined) sim.at(sim.nowMs + random.pick([2_000, SETTLE_MS]), sim.dns.fix(pod, peers))
    this.cluster.start([pod])
    return pod
  }

  /** Like `start`, but its network policy may come late, and its process may be slow at first. */
  create(kind: PodKind, name?: string, peers?: readonly string[]): string {
    const pod = this.start(kind, name, peers)
    if (this.random.chance(0.15)) this.delayPolicy(pod, this.random.pick([500, 2_000, 5_000]))
    if (this.random.chance(0.2)) void this.#throttle(pod)
    return pod
  }

  /** A pod with a log keeps its name and its disk. */
  replace(pod: string): string {
    return this.create(kindOf(pod), hasLogs(this.plan.form) && kindOf(pod) === 'server' ? pod : undefined)
  }

  delayPolicy(pod: string, ms: number, how = this.random.pick(['inbound', 'both ways', 'from some'] as const)): void {
    const { sim } = this.cluster
    const others = this.pods().filter(other => other !== pod && (how !== 'from some' || this.random.chance(0.5)))
    for (const other of others) {
      sim.at(sim.nowMs + ms, sim.cut(other, pod))
      if (how !== 'inbound') sim.at(sim.nowMs + ms, sim.cut(pod, other))
    }
    this.#onFailure(pod)
  }

  /** Returns a function that ends the partition. */
  partition(side: readonly string[]): () => void {
    for (const pod of side) this.#onFailure(pod)
    return this.cluster.partition(side)
  }

  pause(pod: string, ms: number): void {
    const process = this.cluster.process(pod)
    if (process === undefined || process.isLeaving) return
    process.pause(ms)
    this.history.resumptions.push({ process: process.id, atMs: this.cluster.sim.nowMs + ms })
    this.#onFailure(pod)
  }

  /** Kills the process, which the next `cluster.start` restarts in its pod. */
  crash(pod: string): void {
    this.cluster.crash([pod])
    this.#onFailure(pod)
  }

  /** The usual end of a pod: its member leaves, its process ends, and then its address goes. */
  async delete(pod: string): Promise<void> {
    const { cluster } = this
    const process = cluster.process(pod)!
    const endMs = cluster.sim.nowMs + GRACE_MS
    this.#onFailure(pod)
    // A paused process handles the signal when it resumes.
    await cluster.sim.until(process.sleep(0))
    if (process.group !== undefined) {
      // Behind a partition, `leave` times out.
      process.leave().catch(error => error.code === 'ERR_TUTTI_LEAVE_TIMEOUT' || cluster.timeline.onFailed(pod, error))
      while (process.isRunning && cluster.sim.nowMs < endMs) await cluster.sim.run(10)
    }
    process.kill()
    await this.wait(0, 300, 1_000)
    this.#remove(pod)
  }

  /** The pod's node fails. */
  vanish(pod: string): void {
    this.cluster.crash([pod], { isSilent: true })
    this.hasAbsentHolder = true
    this.#remove(pod)
  }

  async end(pod: string): Promise<void> {
    if (this.random.chance(0.5)) await this.delete(pod)
    else this.vanish(pod)
  }

  /** Waits until all pods are in one view, and each has written. */
  settle(): Promise<void> {
    for (const application of this.cluster.applications) application.demandWrite()
    return this.cluster.mustSettle({ msMax: SETTLE_MS })
  }

  #remove(pod: string): void {
    this.cluster.note(`${pod} is gone`)
    this.cluster.remove(pod)
    this.#freeAddresses.push(this.cluster.sim.addresses.release(pod))
    this.#onFailure(pod)
  }

  #onFailure(pod: string): void {
    if (kindOf(pod) === 'server') this.history.serverFailures.push({ process: pod, atMs: this.cluster.sim.nowMs })
  }

  /** A process that has just started loads its modules, or has too little CPU time. */
  async #throttle(pod: string): Promise<void> {
    const process = this.cluster.process(pod)
    for (let i = this.random.below(4); i >= 0; i--) {
      await this.cluster.sim.sleep(this.random.below(150))
      if (this.cluster.process(pod) !== process) return
      const ms = this.random.pick([60, 95, 250, 700])
      this.pause(pod, ms)
      await this.cluster.sim.sleep(ms)
    }
  }
}
