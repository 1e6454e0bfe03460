import type { View } from '../../../src/base/types.js'
import type { JoinOptions } from '../../../src/runtime/join-options.js'
import { SeededRandom } from '../../../src/sim/random.js'
import { judge } from '../../cluster/checker.js'
import { type OwnVerdict, SimCluster } from '../../cluster/cluster.js'
import { drillBarriers } from '../../cluster/drill.js'
import { FaultInjector } from '../../cluster/faults.js'
import { type ClusterOptions, namesOf, sizeOf } from '../../cluster/options.js'
import type { HostProcess } from '../../cluster/process.js'
import type { Timeline } from '../../cluster/timeline.js'
import { clusterWorkload } from '../../cluster/workload.js'
import type { Verdict, Workload } from '../../workload.js'
import { FeedApplication, type FeedStage } from './application.js'
import { FEED_CHECKERS, FEED_EXCEPTIONS, missingOf } from './checkers.js'
import type { Consumer, FeedHistory, PublishCall } from './history.js'
import { LogModel } from './log-model.js'

/** A workload in which consumers read topics from the past and resume at cursors, while hosts and the network fail. */
export function feedWorkload(options: ClusterOptions = {}): Workload {
  if (options.logs === false) throw new RangeError('the workload feed needs logs')
  const guarantees = [...Object.keys(FEED_CHECKERS), 'no-errors']
  const deployed = { ...options, logs: true, servers: options.servers ?? 3 }
  return clusterWorkload(deployed, { name: 'feed', guarantees, hasDrills: false, Run: FeedRun })
}

const CLIENTS = ['client1', 'client2']
const SHORT_RETENTIONS = [{ keepBytes: 0 }, { keepBytes: 20_000 }, { keepBytes: 60_000 }, { keepMs: 3_000 }]
/** After these, a log may begin at a checkpoint, or have given up old messages. */
const SHORTENING_FAULTS = ['empty disk', 'damaged log', 'full disk']

class FeedRun implements FeedStage {
  readonly random: SeededRandom
  readonly model = new LogModel()
  readonly publications: PublishCall[] = []
  readonly consumers = new Map<string, Consumer[]>()
  isCalm = false
  readonly #cluster: SimCluster<FeedApplication>
  readonly #faults: FaultInjector<'power cut' | 'empty disk'>
  /** The hosts with a log, and how many disks each has had. */
  readonly #disks: Map<string, number>
  readonly #isServed: boolean
  readonly #log: Omit<NonNullable<JoinOptions['log']>, 'dir'>
  #keepsAll: boolean

  constructor(seed: number, options: ClusterOptions) {
    const random = new SeededRandom(seed).fork().fork()
    const servers = namesOf(sizeOf(options, random, [3]))
    const isShort = random.chance(0.3)
    this.random = random
    this.#disks = new Map(servers.map(host => [host, 1]))
    this.#isServed = random.chance(0.4) && servers.length === options.servers
    this.#log = { checkpointBytes: random.pick([4_096, 4_096, 30_000]), ...(isShort && random.pick(SHORT_RETENTIONS)) }
    this.#keepsAll = !isShort
    this.#cluster = new SimCluster(seed, options, {
      group: 'floor',
      hosts: [...servers, ...CLIENTS],
      network: { latencyMs: random.chance(0.3) ? [2, 10] : [0.05, 0.5] },
      // A start at a time is only as exact as the clocks.
      sharesClock: true,
      run: process => new FeedApplication(process, this.#optionsOf(process), this),
    })
    this.#faults = new FaultInjector(this.#cluster, random, {
      durationsMs: [300, 1_200, 2_500, 4_000],
      own: {
        'power cut': { weight: 12, inflict: () => this.#cutPower() },
        'empty disk': { weight: 5, inflict: () => this.#replaceDisk() },
      },
      work: ms => this.#work(ms),
    })
  }

  get timeline(): Timeline {
    return this.#cluster.timeline
  }

  get nowMs(): number {
    return this.#cluster.sim.nowMs
  }

  reachesIn({ members }: View): number[] {
    return members.flatMap(({ name, incarnation }) => {
      const { group, options } = this.#cluster.process(name) ?? {}
      if (options?.log === undefined || group?.self.incarnation !== incarnation) return []
      return group.stats().history?.index ?? []
    })
  }

  play(): Promise<Verdict> {
    return this.#cluster.verdict(this.#schedule(), () => this.#judge())
  }

  get #history(): FeedHistory {
    const consumers = [...this.consumers.values()].flat()
    return { publications: this.publications, log: this.model.log, consumers, keepsAll: this.#keepsAll }
  }

  #optionsOf({ host }: HostProcess): JoinOptions {
    if (!this.#disks.has(host)) return { voter: false, log: undefined }
    const dir = `log${this.#disks.get(host)}`
    return { log: { dir, ...this.#log }, witness: this.#isServed }
  }

  #judge(): OwnVerdict {
    const history = this.#history
    const files = [...this.#disks].flatMap(([host, nth]) => [...this.#cluster.sim.disk(host, `log${nth}`).files.keys()])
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
    for (let left = random.pick([2, 3, 4]); left > 0; left--) {
      const fault = faults.draw()
      if (SHORTENING_FAULTS.includes(fault)) this.#keepsAll = false
      cluster.congest()
      await faults.inflict(fault)
      if (random.chance(0.3)) await faults.inflict(random.pick(['partition', 'pause', 'crash'] as const))
      cluster.heal()
      await this.#work(random.pick([20, 500, 2_000]))
      if (random.chance(0.6)) await cluster.mustSettle()
    }
    await cluster.mustSettle()
    await drillBarriers(cluster, ms => this.#work(ms))
    await this.#work(200)
    this.isCalm = true
    await cluster.mustSettle({ calmMs: 300 })
    // The checker names a consumer that stays behind.
    await cluster.settle({ calmMs: 300, msMax: 15_000, also: () => this.#haveAllRead })
  }

  get #haveAllRead(): boolean {
    const history = this.#history
    return history.consumers.every(consumer => !consumer.isLive || missingOf(consumer, history).length === 0)
  }

  async #cutPower(): Promise<void> {
    const [random, cluster] = [this.random, this.#cluster]
    const hosts = cluster.shuffled(random, [...this.#disks.keys()]).slice(random.pick([0, 0, 1, 2]))
    await this.#work(random.pick([2, 10]))
    cluster.crash(hosts, { losesPower: true })
    await this.#work(random.pick([1, 300, 2_500]))
    cluster.start(hosts)
  }

  /** The group survives the loss of a disk only while the other logs are whole. So it settles before and afterwards. */
  async #replaceDisk(): Promise<void> {
    const cluster = this.#cluster
    const host = this.random.pick([...this.#disks.keys()])
    cluster.heal()
    await cluster.mustSettle({ calmMs: 1_000 })
    await this.#work(2)
    cluster.crash([host], { losesPower: true })
    cluster.sim.faults.strike(`loss of the disk of ${host}`)
    this.#disks.set(host, this.#disks.get(host)! + 1)
    cluster.start([host])
    await this.#work(2_000)
    await cluster.mustSettle({ calmMs: 1_000 })
  }

  #work(ms: number): Promise<void> {
    return this.#cluster.work(this.random, ms, this.random.pick([2, 4, 6]), () => {
      for (const application of this.#cluster.applications) if (this.random.chance(0.7)) application.act()
    })
  }
}
