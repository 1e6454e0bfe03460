import { SeededRandom } from '../../../src/sim/random.js'
import { SimCluster } from '../../cluster/cluster.js'
import { FaultInjector, MAJORITY_FAULTS } from '../../cluster/faults.js'
import { type ClusterOptions, majorityOf, namesOf, sizeOf } from '../../cluster/options.js'
import type { HostProcess } from '../../cluster/process.js'
import { clusterWorkload } from '../../cluster/workload.js'
import type { Verdict, Workload } from '../../workload.js'
import { TopicsApplication, type TopicsStage } from './application.js'
import { checkTopics, TOPIC_CHECKERS } from './checkers.js'
import type { ProcessRecord } from './history.js'
import { watchSplit } from './split.js'

const GUEST = 'guest'

/**
 * A workload in which members publish, retain and clear values, and read them at different speeds, while processes and
 * the network fail.
 */
export function topicsWorkload(options: ClusterOptions = {}): Workload {
  if (options.servers === 2) throw new RangeError('the workload topics needs at least 3 servers, so that one can fail')
  const guarantees = Object.keys(TOPIC_CHECKERS)
  return clusterWorkload(options, { name: 'topics', guarantees, Run: TopicsRun })
}

class TopicsRun {
  readonly #random: SeededRandom
  readonly #cluster: SimCluster<TopicsApplication>
  readonly #faults: FaultInjector<'join' | 'crash of all'>
  readonly #servers: readonly string[]
  readonly #hasLogs: boolean
  readonly #scene: TopicsStage
  readonly #processes: ProcessRecord[] = []

  constructor(seed: number, options: ClusterOptions) {
    const random = new SeededRandom(seed).fork().fork()
    this.#random = random
    this.#hasLogs = options.logs ?? random.chance(0.3)
    this.#servers = namesOf(sizeOf(options, random, [3, 3, 4]))
    this.#cluster = new SimCluster(
      seed,
      { ...options, logs: this.#hasLogs },
      {
        group: 'topics',
        errorsBreak: 'topic-termination',
        hosts: this.#servers,
        clients: 'added',
        run: process => this.#run(process),
      },
    )
    this.#scene = {
      random,
      calls: [],
      era: 0,
      hasLogs: this.#hasLogs,
      readsAtFullSpeed: false,
      timeline: this.#cluster.timeline,
    }
    this.#faults = new FaultInjector(this.#cluster, random, {
      durationsMs: [60, 800, 1_200],
      leadsMs: [1, 10, 50],
      work: ms => this.#work(ms),
      own: {
        join: { weight: 4, inflict: () => this.#cluster.start([GUEST]) },
        'crash of all': { weight: 12, inflict: () => this.#crashAll() },
      },
      exemptions: () => [
        {
          faults: MAJORITY_FAULTS,
          when: !this.#hasLogs,
          because: 'the checkers expect retained values to survive, but they end with the last of their copies',
        },
        {
          faults: [...MAJORITY_FAULTS.filter(fault => fault !== 'crash of all'), 're-form', 'power cut'],
          because: 'the checkers must know when a restart from the logs gives the places of messages again',
        },
      ],
    })
  }

  play(): Promise<Verdict> {
    const { calls, hasLogs } = this.#scene
    const history = { calls, hasLogs, processes: this.#processes, trace: this.#cluster.sim.trace }
    return this.#cluster.verdict(this.#schedule(), () => ({ violations: checkTopics(history) }))
  }

  async #schedule(): Promise<void> {
    const cluster = this.#cluster
    await cluster.mustSettle()
    for (let left = this.#hasLogs ? 3 : 2; left > 0; left--) await this.#round()
    if (cluster.isCongested) {
      cluster.congest()
      await this.#work(600)
      cluster.heal()
    }
    await this.#end()
  }

  async #round(): Promise<void> {
    const cluster = this.#cluster
    const markUndone = watchSplit(cluster, { calls: this.#scene.calls, processes: this.#processes })
    await this.#faults.inflict()
    await this.#work(3)
    cluster.heal()
    cluster.start()
    for (const ms of [30, 300]) await this.#work(ms)
    await cluster.mustSettle()
    markUndone()
  }

  #crashAll(): void {
    this.#cluster.crash(this.#cluster.hosts, { losesPower: this.#random.chance(0.5) })
    this.#scene.era++
  }

  #work(ms: number): Promise<void> {
    return this.#cluster.work(this.#random, ms, 5, () => {
      const { applications } = this.#cluster
      if (applications.length > 0) this.#random.pick(applications).act()
    })
  }

  async #end(): Promise<void> {
    const cluster = this.#cluster
    // Settle first while some readers are still stalled.
    await cluster.mustSettle({ calmMs: 300 })
    this.#scene.readsAtFullSpeed = true
    for (const application of cluster.applications) application.wakeReaders()
    await this.#faults.drill()
    await cluster.mustSettle()
    for (const step of ['calm', 'publishLast', 'subscribeLast', 'publishEnd'] as const) {
      for (const application of cluster.applications) application[step]()
      await cluster.mustSettle({ calmMs: 100 })
    }
    for (const application of cluster.applications) application.finish()
  }

  #run(process: HostProcess): TopicsApplication {
    const { servers } = this.#cluster.options
    const quorumMin = majorityOf(this.#servers.length)
    const application = new TopicsApplication(
      process,
      {
        failureTimeoutMs: 400,
        // Unread messages soon close a window.
        limits: { windowBytesMax: 16_384 },
        ...(servers === undefined && { expect: quorumMin }),
        ...(process.host === GUEST && { voter: false, log: undefined }),
      },
      this.#scene,
    )
    this.#processes.push(application.record)
    return application
  }
}
