import { SeededRandom } from '../../../src/sim/random.js'
import { drillBarriers } from '../../cluster/drill.js'
import { DISK_RETRY_MS } from '../../cluster/faults.js'
import type { ClusterOptions } from '../../cluster/options.js'
import { tally } from '../../cluster/timeline.js'
import { clusterWorkload } from '../../cluster/workload.js'
import type { Verdict, Workload } from '../../workload.js'
import type { OutageApplication } from './application.js'
import { checkOutages, OUTAGE_CHECKERS } from './checkers/index.js'
import { RECOVERY_MS, RETURN_MS, vacancyIn, waitsRightly } from './checkers/recovery.js'
import { Deployment } from './deployment.js'
import type { OutageHistory } from './history.js'
import { awaitsSilentHost, rule } from './oracle.js'
import type { OutagePlan } from './plan.js'
import { planOf } from './plan.js'
import { OUTAGE_FAULTS, OutageSchedule } from './schedule.js'

const LOOK_MS = 50
const SEATS_LOOK_MS = 500
/** How long all members must have been in one view before their states are read. */
const SETTLED_MS = 300

/**
 * A workload in which servers use a map, durable messages and a lock through the outages of ordinary operation, without
 * an operator. After each outage, an oracle decides whether the group has to continue.
 */
export function outagesWorkload(options: ClusterOptions = {}): Workload {
  const guarantees = Object.keys(OUTAGE_CHECKERS)
  return clusterWorkload(options, { name: 'outages', guarantees, hasDrills: false, Run: OutagesRun })
}

class OutagesRun {
  readonly #site: Deployment
  readonly #schedule: OutageSchedule

  constructor(seed: number, options: ClusterOptions) {
    const random = new SeededRandom(seed).fork().fork()
    this.#site = new Deployment(seed, options, planOf(random, options))
    this.#schedule = new OutageSchedule(random, this.#site)
  }

  play(): Promise<Verdict> {
    const site = this.#site
    const { cluster, plan } = site
    cluster.note(JSON.stringify(plan))
    return cluster.verdict(this.#outages(), () => {
      // The checkers demand no liveness of crashed members.
      if (waitsRightly(site.history)) cluster.crash(cluster.hosts)
      const { history } = site
      // Nor of one that waits for a silent host, as failures.md says, beside a group that has begun anew.
      const waiting = cluster.processes.filter(({ id }) => awaitsSilentHost(history, id))
      cluster.crash(waiting.map(({ host }) => host))
      return {
        ...checkOutages(history),
        figures: { ...figuresOf(plan, history), ...tally('fault', OUTAGE_FAULTS, []) },
      }
    })
  }

  async #outages(): Promise<void> {
    const site = this.#site
    const { extraPods, clients, isServed, outages } = site.plan
    await this.#schedule.found()
    if (isServed) site.start(site.add('client'))
    if (!(await this.#recover(true))) return
    for (let i = 0; i < clients; i++) site.start(site.add('client'))
    for (let i = 0; i < extraPods; i++) site.start(site.add(site.serverRole))
    if (extraPods > 0 && !(await this.#observe())) return
    for (let i = 1; i <= outages; i++) {
      await this.#schedule.outage()
      if (!(await this.#recover(i === outages))) return
    }
    // The view without the last joiner must reach all members, and a member must notice that its disk has room again.
    await site.sim.run(DISK_RETRY_MS)
    if (site.cluster.isInOneView) await drillBarriers(site.cluster, ms => site.sim.run(ms))
  }

  /**
   * Brings back the hosts that are away if the group waits, or if `isWanted` is set. Returns whether the group
   * continues.
   */
  async #recover(isWanted: boolean): Promise<boolean> {
    const continues = await this.#observe()
    const isWhole = this.#site.hosts.every(({ isEnabled, diskState }) => isEnabled && diskState === 'working')
    if (isWhole || (continues && !isWanted)) return continues
    this.#schedule.repair(1)
    return this.#observe()
  }

  /** Watches the group after the faults have ended, and asks it to admit a joiner. Returns whether it continues. */
  async #observe(): Promise<boolean> {
    const site = this.#site
    const { cluster } = site
    site.supervise(0)
    site.note({ type: 'calm' })
    // It has no vote, so it cannot help the group.
    const joiner = site.add('joiner')
    site.start(joiner)
    const isDone = ({ duties }: OutageApplication) =>
      duties.every(op => cluster.applications.some(each => each.duties.includes(op) && each.proof?.has(op)))
    const users = () => cluster.applications.filter(({ role }) => role !== 'witness')
    const continues = await this.#until(() => users().length > 1 && users().every(isDone), RECOVERY_MS)
    site.note({ type: 'deadline' })
    if (continues) {
      if (await this.#until(() => this.#isSettled, RETURN_MS, SETTLED_MS)) await this.#awaitSeats()
      for (const host of site.hosts) {
        const application = site.application(host)
        if (!application?.hasProved || host.diskState !== 'working') continue
        application.read()
        host.isBlank = false
      }
    }
    site.note({ type: 'judged' })
    for (const application of cluster.applications) application.proof = undefined
    await site.stop([joiner])
    site.retire(joiner)
    return continues
  }

  /** Whether all processes with working disks have done their duties and are in one view. */
  get #isSettled(): boolean {
    const site = this.#site
    const healthy = site.hosts
      .filter(host => host.isEnabled && host.diskState === 'working')
      .map(host => site.application(host))
    if (!healthy.every(application => application?.hasProved && !application.isCatchingUp)) return false
    const views = healthy.map(application => application!.process.group!.view)
    return views.every(({ lineage, id }) => lineage === views[0].lineage && id === views[0].id)
  }

  async #awaitSeats(): Promise<void> {
    const site = this.#site
    for (let ms = 0; ms < RECOVERY_MS && vacancyIn(site.history) !== undefined; ms += SEATS_LOOK_MS)
      await site.sim.run(SEATS_LOOK_MS)
  }

  /** Lets time pass until the condition has held for `holdMs`. Returns whether it began to hold in time. */
  async #until(isMet: () => boolean, msMax: number, holdMs = 0): Promise<boolean> {
    const { sim, cluster } = this.#site
    const endMs = sim.nowMs + msMax
    for (let heldMs = 0; ;) {
      this.#site.supervise()
      for (const application of cluster.applications) application.prove()
      heldMs = isMet() ? heldMs + LOOK_MS : 0
      if (heldMs > holdMs) return true
      if (heldMs === 0 && sim.nowMs >= endMs) return false
      await sim.run(LOOK_MS)
    }
  }
}

/** How often the situations of the workload occurred in one run. */
function figuresOf(plan: OutagePlan, history: OutageHistory): Record<string, number> {
  const demands = history.aftermaths.map(({ calm }) => rule(history.upTo(calm)).demand)
  const count = (wanted: string): number => demands.filter(demand => demand === wanted).length
  return {
    'runs with logs': Number(plan.hasLogs),
    'runs with servers': Number(plan.size === 'servers'),
    'runs without a stated size': Number(plan.size === 'none'),
    'runs with a witness': Number(plan.hasWitness),
    'runs with only witnesses as servers': Number(plan.isServed),
    'runs with a client': Number(plan.clients > 0),
    'runs with extra pods': Number(plan.extraPods > 0),
    'the group must continue': count('continue'),
    'the group must wait': count('wait'),
    'the group may do either': count('open'),
    'confirmed writes': history.confirmed('write').length,
    'confirmed durable messages': history.confirmed('send').length,
    leases: history.all('grant').length,
  }
}
