import type { View } from '../../../src/base/types.js'
import type { JoinOptions } from '../../../src/runtime/join-options.js'
import { positionOf } from '../../../src/services/feed/cursor.js'
import { SeededRandom } from '../../../src/sim/random.js'
import { judge } from '../../cluster/checker.js'
import { type OwnVerdict, SimCluster } from '../../cluster/cluster.js'
import { drillBarriers } from '../../cluster/drill.js'
import { type ClusterFault, FaultInjector, type OwnFault } from '../../cluster/faults.js'
import { CALM_MS } from '../../cluster/moves.js'
import { type ClusterOptions, namesOf, sizeOf } from '../../cluster/options.js'
import type { HostProcess } from '../../cluster/process.js'
import type { Timeline } from '../../cluster/timeline.js'
import { clusterWorkload } from '../../cluster/workload.js'
import type { Verdict, Workload } from '../../workload.js'
import { FeedApplication, type FeedStage } from './application.js'
import { FEED_CHECKERS, FEED_EXCEPTIONS, missingOf } from './checkers.js'
import type { Consumer, FeedHistory, PublishCall } from './history.js'
import { LogModel } from './log-model.js'
import { PROCEDURES, type Procedure, Procedures } from './procedures.js'
import { RetentionModel } from './retention-model.js'
import { Servers } from './servers.js'

/**
 * A workload in which consumers read topics from the past and resume at cursors, while hosts and the network fail, and
 * an operator follows the procedures of the manual.
 */
export function feedWorkload(options: ClusterOptions = {}): Workload {
  if (options.logs === false) throw new RangeError('the workload feed needs logs')
  const guarantees = [...Object.keys(FEED_CHECKERS), 'no-errors']
  const deployed = { ...options, logs: true, servers: options.servers ?? 3 }
  return clusterWorkload(deployed, { name: 'feed', guarantees, hasDrills: false, Run: FeedRun })
}

const CLIENTS = ['client1', 'client2']
const SHORT_RETENTIONS = [{ keepBytes: 0 }, { keepBytes: 20_000 }, { keepBytes: 150_000 }, { keepMs: 3_000 }]
/** How many applications act at a time, on average. */
const ACTORS = 3

type Fault = ClusterFault | Procedure | 'power cut'

class FeedRun implements FeedStage {
  readonly random: SeededRandom
  readonly model = new LogModel()
  readonly retention: RetentionModel
  readonly publications: PublishCall[] = []
  readonly consumers: Consumer[] = []
  isCalm = false
  readonly #cluster: SimCluster<FeedApplication>
  readonly #faults: FaultInjector<Procedure | 'power cut'>
  readonly #servers: Servers
  readonly #procedures: Procedures
  readonly #isServed: boolean
  readonly #log: Omit<NonNullable<JoinOptions['log']>, 'dir'>

  constructor(seed: number, options: ClusterOptions) {
    const random = new SeededRandom(seed).fork().fork()
    const hosts = namesOf(sizeOf(options, random, [3]))
    const limits = random.chance(0.3) ? random.pick(SHORT_RETENTIONS) : {}
    const work = (ms: number): Promise<void> => this.#work(ms)
    this.random = random
    this.retention = new RetentionModel(limits, this)
    this.#isServed = random.chance(0.4) && hosts.length === options.servers
    this.#log = { checkpointBytes: random.pick([4_096, 4_096, 30_000]), ...limits }
    const cluster = new SimCluster(seed, options, {
      group: 'floor',
      hosts: [...hosts, ...CLIENTS],
      network: { latencyMs: random.chance(0.3) ? [2, 10] : [0.05, 0.5] },
      // A start at a time is only as exact as the clocks.
      sharesClock: true,
      run: process => new FeedApplication(process, this.#optionsOf(process), this),
    })
    this.#cluster = cluster
    this.#servers = new Servers(cluster, hosts, this.retention)
    this.#procedures = new Procedures({
      cluster,
      random,
      servers: this.#servers,
      model: this.model,
      publications: this.publications,
      work,
      stop: stopped => this.#faults.stop(stopped),
      resumeConsumers: () => this.#resumeConsumers(),
    })
    const procedures = PROCEDURES.map(name => [name, { inflict: () => this.#procedures[name]() }])
    this.#faults = new FaultInjector(cluster, random, {
      durationsMs: [300, 1_200, 2_500, 4_000],
      own: {
        'power cut': { weight: 12, inflict: () => this.#cutPower() },
        ...(Object.fromEntries(procedures) as Record<Procedure, OwnFault>),
      },
      exemptions: () => this.#procedures.exemptions,
      work,
    })
  }

  get timeline(): Timeline {
    return this.#cluster.timeline
  }

  get nowMs(): number {
    return this.#cluster.sim.nowMs
  }

  reachesIn({ members }: View): number[] {
    return members.flatMap(({ incarnation }) => {
      const process = this.#cluster.processes.find(({ group }) => group?.self.incarnation === incarnation)
      return process?.group?.stats().history?.index ?? []
    })
  }

  play(): Promise<Verdict> {
    return this.#cluster.verdict(this.#schedule(), () => this.#judge())
  }

  get #history(): FeedHistory {
    const consumers = this.consumers.map(consumer => (consumer.isLive ? consumer : this.#rewound(consumer)))
    return { publications: this.publications, log: this.model.log, consumers, healthChecks: this.#servers.healthChecks }
  }

  /** A consumer whose position has expired does not learn what a restore or a re-form has removed. */
  #rewound(consumer: Consumer): Consumer {
    if (consumer.cursor === undefined) return consumer
    const sharedUpTo = this.model.sharedUpTo(positionOf(consumer.cursor)!.tag)
    return { ...consumer, receipts: consumer.receipts.filter(({ index }) => index <= sharedUpTo) }
  }

  #optionsOf({ host }: HostProcess): JoinOptions {
    if (CLIENTS.includes(host)) return { voter: false, log: undefined }
    const { name, dir } = this.#servers.on(host)
    return { name, log: { dir, ...this.#log }, witness: this.#isServed }
  }

  #judge(): OwnVerdict {
    const history = this.#history
    const files = this.#servers.hosts.flatMap(host => [...this.#servers.diskOf(host).files.keys()])
    const figures = {
      'files in the logs': files.length,
      'of them kept files': files.filter(path => path.startsWith('kept/')).length,
      'logged messages': history.log.length,
      'consumed messages': history.consumers.reduce((sum, { receipts }) => sum + receipts.length, 0),
    }
    return { ...judge(FEED_CHECKERS, history, FEED_EXCEPTIONS), figures }
  }

  async #schedule(): Promise<void> {
    const [random, cluster, faults] = [this.random, this.#cluster, this.#faults]
    cluster.note(`${this.#isServed ? 'dedicated' : 'embedded'} servers with ${JSON.stringify(this.#log)}`)
    await cluster.mustSettle()
    for (let i = 0; i < 3; i++) await this.#work(random.pick([100, 700]))
    const count = random.pick([2, 2, 3])
    const turn = random.below(count)
    for (let i = 0; i < count; i++) {
      await this.#inflict(i === turn ? this.#procedureOfSeed : faults.draw())
      if (random.chance(0.3)) await faults.inflict(random.pick(['partition', 'pause', 'crash'] as const))
      cluster.heal()
      await this.#work(random.pick([20, 500, 2_000]))
      if (random.chance(0.6)) await cluster.mustSettle()
    }
    await cluster.mustSettle()
    await drillBarriers(cluster, ms => this.#work(ms))
    await this.#servers.untilHealthy()
    this.#resumeConsumers()
    await this.#work(200)
    this.isCalm = true
    this.#resumeConsumers()
    await cluster.mustSettle({ calmMs: 300 })
    // The checker names a consumer that stays behind.
    await cluster.settle({ calmMs: 300, msMax: 15_000, also: () => this.#haveAllRead })
  }

  /** The procedures take turns, so that a few seeds in a row have all of them. */
  get #procedureOfSeed(): Procedure {
    const allowed = this.#faults.allowed(PROCEDURES)
    return allowed[this.#cluster.sim.seed % allowed.length]
  }

  async #inflict(fault: Fault): Promise<void> {
    const cluster = this.#cluster
    const replacesLogs = fault === 'damaged log' || PROCEDURES.some(procedure => procedure === fault)
    if (replacesLogs) {
      // The group survives the loss of a log only while the other logs are whole.
      cluster.heal()
      await cluster.mustSettle({ calmMs: CALM_MS })
      await this.#servers.untilHealthy()
      for (const client of CLIENTS) cluster.application(client)!.stopConsumer()
    } else cluster.congest()
    const inflict = (): Promise<void> => this.#faults.inflict(fault)
    // Beside a member of the previous release, no server fetches the history.
    await (fault === 'full disk' || (replacesLogs && this.#servers.isMixed)
      ? this.retention.excuse(inflict)
      : inflict())
  }

  /** Lets the clients run the consumers that are stopped, or whose host is gone. */
  #resumeConsumers(): void {
    const cluster = this.#cluster
    for (const consumer of this.consumers)
      if (consumer.isLive && !cluster.hosts.includes(consumer.host!))
        cluster.application(this.random.pick(CLIENTS))!.run(consumer)
  }

  get #haveAllRead(): boolean {
    const history = this.#history
    const hasRead = (consumer: Consumer): boolean =>
      missingOf(consumer, history).length === 0 && this.#rewound(consumer).receipts.length === consumer.receipts.length
    return history.consumers.every(consumer => !consumer.isLive || hasRead(consumer))
  }

  async #cutPower(): Promise<void> {
    const [random, cluster] = [this.random, this.#cluster]
    const hosts = cluster.shuffled(random, this.#servers.hosts).slice(random.pick([0, 0, 1, 2]))
    await this.#work(random.pick([2, 10]))
    cluster.crash(hosts, { losesPower: true })
    await this.#work(random.pick([1, 300, 2_500]))
    cluster.start(hosts)
  }

  #work(ms: number): Promise<void> {
    return this.#cluster.work(this.random, ms, this.random.pick([2, 4, 6]), () => {
      const { applications } = this.#cluster
      for (const application of applications) if (this.random.chance(ACTORS / applications.length)) application.act()
    })
  }
}
