import { SeededRandom } from '../../../src/sim/random.js'
import type { Simulation } from '../../../src/sim/simulation.js'
import { SimCluster } from '../../cluster/cluster.js'
import { FaultInjector } from '../../cluster/faults.js'
import { type ClusterOptions, namesOf, sizeOf } from '../../cluster/options.js'
import type { Timeline } from '../../cluster/timeline.js'
import { clusterWorkload } from '../../cluster/workload.js'
import type { Verdict, Workload } from '../../workload.js'
import { RequestsApplication, type RequestsStage } from './application.js'
import { checkRequests, REQUEST_CHECKERS } from './checkers.js'
import type { RequestRecord } from './history.js'
import { runTrials } from './trials.js'

/** A workload in which members make requests by topic, and open and close responders, while faults strike. */
export function requestsWorkload(options: ClusterOptions = {}): Workload {
  const guarantees = Object.keys(REQUEST_CHECKERS)
  return clusterWorkload(options, { name: 'requests', guarantees, Run: RequestsRun })
}

class RequestsRun implements RequestsStage {
  readonly sim: Simulation
  readonly random: SeededRandom
  readonly requests: RequestRecord[] = []
  readonly timeline: Timeline
  readonly #cluster: SimCluster<RequestsApplication>
  readonly #faults: FaultInjector<'join'>

  constructor(seed: number, options: ClusterOptions) {
    const random = new SeededRandom(seed).fork().fork()
    const logs = options.logs ?? random.chance(0.3)
    const mayContinue = !logs && options.servers === undefined
    const partition = mayContinue ? random.pick(['majority', 'continue'] as const) : 'majority'
    this.random = random
    this.#cluster = new SimCluster(
      seed,
      { ...options, logs },
      {
        group: 'requests',
        errorsBreak: 'request-termination',
        hosts: namesOf(sizeOf(options, random, [3, 3, 4])),
        clients: 'added',
        run: process => new RequestsApplication(process, this, { partition, failureTimeoutMs: 400 }),
      },
    )
    this.sim = this.#cluster.sim
    this.timeline = this.#cluster.timeline
    this.#faults = new FaultInjector(this.#cluster, random, {
      durationsMs: [100, 450, 900],
      leadsMs: [0.5, 5, 40],
      work: ms => this.#work(ms),
      own: {
        join: {
          weight: 4,
          inflict: () => this.#cluster.startFurther(namesOf(this.#cluster.hosts.length + 1).at(-1)!, options.release),
        },
      },
    })
  }

  play(): Promise<Verdict> {
    return this.#cluster.verdict(this.#schedule(), () => ({ violations: checkRequests(this.requests) }))
  }

  async #schedule(): Promise<void> {
    const cluster = this.#cluster
    await cluster.mustSettle()
    for (let round = 0; round < 3; round++) await this.#round()
    if (cluster.isCongested) await this.#congest()
    await this.#faults.drill()
    await cluster.mustSettle({ calmMs: 200 })
    await this.#restartCalmly(this.random.pick(cluster.hosts))
    await runTrials(cluster, this.random)
  }

  async #round(): Promise<void> {
    const cluster = this.#cluster
    await this.#faults.inflict()
    await this.#work(5)
    cluster.heal()
    cluster.start()
    await this.#work(this.random.pick([5, 300]))
    await cluster.mustSettle()
  }

  /** No other fault strikes meanwhile, because congestion and a crash together could lose the quorum for good. */
  async #congest(): Promise<void> {
    this.#cluster.congest()
    await this.#work(600)
    this.#cluster.heal()
  }

  /** One step of a rolling restart, in which no request of the other hosts may fail. */
  async #restartCalmly(host: string): Promise<void> {
    const cluster = this.#cluster
    const callers = cluster.applications.filter(({ process }) => process.host !== host)
    const work = (ms: number): Promise<void> =>
      cluster.work(this.random, ms, 6, () => this.random.pick(callers).act(true))
    await work(10)
    const left = cluster.process(host)!.leave()
    await work(3)
    await cluster.sim.until(left)
    await work(10)
    cluster.start()
    await work(200)
    await cluster.mustSettle()
  }

  #work(ms: number): Promise<void> {
    return this.#cluster.work(this.random, ms, 4, () => {
      const { applications } = this.#cluster
      if (applications.length > 0) this.random.pick(applications).act(false)
    })
  }
}
