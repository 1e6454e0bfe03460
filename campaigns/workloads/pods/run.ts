import { SeededRandom } from '../../../src/sim/random.js'
import { judge } from '../../cluster/checker.js'
import { CROWD, type OwnVerdict, SimCluster } from '../../cluster/cluster.js'
import type { ClusterOptions } from '../../cluster/options.js'
import type { HostProcess } from '../../cluster/process.js'
import { clusterWorkload } from '../../cluster/workload.js'
import type { Verdict, Workload } from '../../workload.js'
import { PodApplication } from './application.js'
import { POD_CHECKERS } from './checkers.js'
import type { PodHistory } from './history.js'
import { kindOf, Orchestrator } from './orchestrator.js'
import { hasLogs, planOf } from './plan.js'
import { STEPS } from './steps.js'

const STEPS_PER_RUN = 3
const STEPS_OF_CROWD = 2
const CLIENT = { voter: false, servers: undefined, log: undefined }
/** How long DNS stays stuck after a step. */
const STUCK_MS = 8_000

/**
 * A workload in which an orchestrator replaces pods, while others are busy or dying. New pods have new names and new or
 * reused addresses, DNS lags, and network policies come late.
 */
export function podsWorkload(options: ClusterOptions = {}): Workload {
  const guarantees = ['pods-settle', ...Object.keys(POD_CHECKERS)]
  return clusterWorkload(options, { name: 'pods', guarantees, hasDrills: false, Run: PodsRun })
}

class PodsRun {
  readonly #pods: Orchestrator

  constructor(seed: number, options: ClusterOptions) {
    const random = new SeededRandom(seed).fork().fork()
    const plan = planOf(options, random)
    const history: PodHistory = {
      writes: [],
      endsMs: [],
      exclusions: [],
      waits: [],
      resumptions: [],
      serverFailures: [],
      cuts: [],
    }
    const run = (process: HostProcess): PodApplication => {
      const stage = { clock: cluster.sim, history, timeline: cluster.timeline }
      return new PodApplication(process, stage, kindOf(process.host) === 'client' ? CLIENT : plan.server)
    }
    const cluster: SimCluster<PodApplication> = new SimCluster(seed, plan.cluster, {
      group: 'orders',
      errorsBreak: 'pods-settle',
      hosts: [],
      network: { loss: plan.loss, reusesPorts: true },
      run,
    })
    this.#pods = new Orchestrator(cluster, plan, random, history)
  }

  play(): Promise<Verdict> {
    return this.#pods.cluster.verdict(this.#schedule(), () => this.#judge())
  }

  async #schedule(): Promise<void> {
    const pods = this.#pods
    const { cluster, plan, random } = pods
    cluster.timeline.count(
      'sim',
      `form: ${plan.form}`,
      JSON.stringify({ ...plan, cluster: { ...plan.cluster, release: undefined, packets: undefined } }),
    )
    for (let i = 0; i < (plan.cluster.servers ?? 3); i++) pods.start('server')
    for (let i = 0; i < plan.clients; i++) pods.start('client')
    await pods.settle()
    const steps = Object.entries(STEPS).filter(([, { isFor }]) => isFor?.(plan.form) ?? true)
    for (let left = plan.clients < CROWD.clients ? STEPS_PER_RUN : STEPS_OF_CROWD; left > 0; left--) {
      const [name, { act, survivesStuckDns }] = random.pick(steps)
      const unstick = survivesStuckDns && random.chance(0.2) ? this.#stickDns() : undefined
      cluster.timeline.count('sim', `step: ${name}`)
      await act(pods)
      if (unstick !== undefined) await cluster.sim.run(STUCK_MS).then(unstick)
      await pods.settle()
      await this.#congest()
      await pods.wait(0, 3_000)
    }
    await this.#stopWriting()
  }

  #stickDns(): () => void {
    const { sim } = this.#pods.cluster
    const ends = [sim.dns.stick(), sim.faults.begin('workload', 'DNS answers with old records')]
    return () => {
      for (const end of ends) end()
    }
  }

  /** No pod comes or goes meanwhile, because congestion and a failure together could lose the quorum for good. */
  async #congest(): Promise<void> {
    const pods = this.#pods
    if (!pods.cluster.isCongested) return
    pods.cluster.congest()
    await pods.wait(600, 3_000)
    pods.cluster.heal()
    await pods.settle()
  }

  async #stopWriting(): Promise<void> {
    const { cluster } = this.#pods
    for (const application of cluster.applications) application.isWriting = false
    await cluster.mustSettle({ calmMs: 3_000 })
  }

  #judge(): OwnVerdict {
    const { cluster, plan, history } = this.#pods
    const copies = new Map(
      cluster.applications.flatMap(({ process, map }) => (map ? [[process.id, new Set(map.keys())] as const] : [])),
    )
    const lossesMs = cluster.losses.reports.map(({ atMs }) => atMs)
    const judged = { ...history, hasLogs: hasLogs(plan.form), lossesMs, copies }
    return { ...judge(POD_CHECKERS, judged), figures: { 'confirmed writes': history.writes.length } }
  }
}
