import { SeededRandom } from '../../../src/sim/random.js'
import { judge } from '../../cluster/checker.js'
import type { OwnVerdict } from '../../cluster/cluster.js'
import type { ClusterOptions } from '../../cluster/options.js'
import { tally } from '../../cluster/timeline.js'
import { clusterWorkload } from '../../cluster/workload.js'
import type { Verdict, Workload } from '../../workload.js'
import { REPLICA_CHECKERS } from './checkers.js'
import { planOf } from './plan.js'
import { ReplicaSet } from './replica-set.js'
import { type ReplicaStep, roll, STEPS } from './steps.js'

const STEPS_PER_RUN = 5

/**
 * A workload in which replicas with the same options use a map and a lock, through rollouts, scaling, lost nodes and
 * partitions. There may be more of them than `servers`, which is a number or a list. Nothing excuses a loss.
 * @throws RangeError if the options contradict that
 */
export function replicasWorkload(options: ClusterOptions = {}): Workload {
  if (options.votersMax !== undefined) throw new RangeError('the workload replicas has no followers')
  if (options.servers === 2)
    throw new RangeError('the workload replicas needs at least 3 servers, so that one can fail')
  const guarantees = Object.keys(REPLICA_CHECKERS)
  return clusterWorkload(options, { name: 'replicas', guarantees, hasDrills: false, Run: ReplicasRun })
}

class ReplicasRun {
  readonly #set: ReplicaSet

  constructor(seed: number, options: ClusterOptions) {
    const random = new SeededRandom(seed).fork().fork()
    this.#set = new ReplicaSet(seed, planOf(options, random), random)
  }

  play(): Promise<Verdict> {
    return this.#set.cluster.verdict(this.#schedule(), () => this.#judge())
  }

  async #schedule(): Promise<void> {
    const set = this.#set
    const { cluster, plan, random } = set
    const { logs, peers, confirm, release, upgrade } = plan.cluster
    cluster.note(JSON.stringify({ replicas: plan.replicas, logs, peers, confirm }))
    cluster.start()
    await set.recover()
    if (release !== undefined && upgrade !== false) await roll(set)
    for (let i = 0; i < STEPS_PER_RUN; i++) {
      const possible = Object.entries<ReplicaStep>(STEPS).filter(([, step]) => step.isPossible?.(set) ?? true)
      const [name, step] = random.pick(possible.flatMap(entry => Array<typeof entry>(entry[1].weight ?? 1).fill(entry)))
      cluster.timeline.count('sim', `step: ${name}`)
      await step.act(set)
      await set.recover()
    }
    await set.read()
  }

  #judge(): OwnVerdict {
    const { history, plan } = this.#set
    const figures = {
      'runs with a list': Number(plan.isListed),
      'runs with logs': Number(plan.cluster.logs),
      'runs with peers': Number(plan.cluster.peers),
      'confirmed writes': history.all('confirmed').length,
      leases: history.all('grant').length,
      'removed replicas that waited': history.all('dismissed').length,
      ...tally('step', Object.keys(STEPS), []),
    }
    return { ...judge(REPLICA_CHECKERS, history), figures }
  }
}
