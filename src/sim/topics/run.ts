import { lacks } from '../abilities.js'
import type { Violation } from '../checkers/index.js'
import { SimCluster } from '../cluster/cluster.js'
import {
  type ClusterOptions,
  checkClusterOptions,
  majorityOf,
  sizeOf,
  warnOfWorkloadOptions,
} from '../cluster/options.js'
import type { HostProcess } from '../cluster/process.js'
import { SeededRandom } from '../random.js'
import { THIS_RELEASE } from '../release.js'
import { namesOf } from '../schedule.js'
import type { Simulation } from '../simulation.js'
import { traceLine, type Verdict, type Workload } from '../workload.js'
import { TopicsApplication, type TopicsStage } from './application.js'
import { checkTopics, TOPIC_CHECKERS } from './checkers.js'
import type { ProcessRecord } from './history.js'

const FAULTS = ['crash', 'graceful restart', 'partition', 'partition', 'pause', 'packet loss', 'join'] as const
type Fault = (typeof FAULTS)[number] | 'crash of all' | 'upgrade'

const GUEST = 'guest'

/**
 * A workload in which members publish, retain and clear values, and read them at different speeds, while processes and
 * the network fail.
 */
export function topicsWorkload(options: ClusterOptions = {}): Workload {
  warnOfWorkloadOptions('topics', options)
  checkClusterOptions(options, ['TopicBus'])
  if (options.servers === 2) throw new RangeError('the workload topics needs at least 3 servers, so that one can fail')
  return { guarantees: Object.keys(TOPIC_CHECKERS), run: seed => new TopicsRun(seed, options).play() }
}

class TopicsRun {
  readonly #sim: Simulation
  readonly #random: SeededRandom
  readonly #cluster: SimCluster<TopicsApplication>
  readonly #servers: readonly string[]
  readonly #hasLogs: boolean
  readonly #scene: TopicsStage
  readonly #processes: ProcessRecord[] = []
  readonly #figures: Record<string, number> = {}
  readonly #lines: string[] = []
  readonly #errors: Violation[] = []

  constructor(seed: number, options: ClusterOptions) {
    const random = new SeededRandom(seed).fork().fork()
    this.#random = random
    this.#hasLogs = options.logs ?? random.chance(0.3)
    this.#servers = namesOf(sizeOf(options, random, [3, 3, 4]))
    this.#scene = {
      random,
      calls: [],
      era: 0,
      oldIncarnations: new Set(),
      isOldJoining: host =>
        this.#cluster.process(host)?.lacks('topics') === true && !this.#cluster.process(host)!.group,
      note: (process, figure, detail) => this.#note(process, figure, detail),
      failed: (process, error) => this.#failed(process, error),
    }
    this.#cluster = new SimCluster(
      seed,
      { ...options, logs: this.#hasLogs },
      {
        group: 'topics',
        hosts: this.#servers,
        run: process => this.#run(process),
        isTraced: false,
        note: text => this.#lines.push(traceLine(this.#sim.nowMs, 'sim', text)),
      },
    )
    this.#sim = this.#cluster.sim
  }

  async play(): Promise<Verdict> {
    const cluster = this.#cluster
    try {
      await cluster.mustSettle()
      for (const fault of this.#faults()) await this.#inflict(fault)
      if (cluster.isCongested) {
        cluster.congest()
        await this.#work(600)
        cluster.heal()
      }
      await this.#end()
    } catch (error) {
      this.#failed('sim', error)
    }
    const violations = [...this.#errors, ...checkTopics({ calls: this.#scene.calls, processes: this.#processes })]
    const figures = { ...this.#figures, ...cluster.figures }
    return { seed: this.#sim.seed, hash: this.#sim.hash, violations, figures, lines: () => this.#lines }
  }

  #faults(): Fault[] {
    const random = this.#random
    const { release, upgrade } = this.#cluster.options
    const faults: Fault[] = [random.pick(FAULTS), random.pick(FAULTS)]
    if (this.#hasLogs && random.chance(0.7)) faults.splice(random.below(3), 0, 'crash of all')
    // No value can be retained before the upgrade.
    if (lacks(release, 'topics') && upgrade !== false) faults.splice(random.below(2), 0, 'upgrade', 'join')
    return faults
  }

  async #inflict(fault: Fault): Promise<void> {
    const cluster = this.#cluster
    const random = this.#random
    const victim = random.pick(cluster.hosts)
    await this.#work(random.pick([1, 10, 50]))
    this.#note(victim, `fault: ${fault}`)
    if (fault === 'crash') cluster.crash([victim], { isSilent: random.chance(0.3) })
    else if (fault === 'crash of all') this.#crashAll()
    else if (fault === 'partition') cluster.partition([victim])
    else if (fault === 'pause') cluster.process(victim)!.pause(800)
    else if (fault === 'packet loss') this.#sim.impair({ loss: 0.1 })
    else if (fault === 'join') cluster.start([GUEST])
    else if (fault === 'graceful restart') await this.#leave(victim)
    else await this.#upgrade()
    await this.#work(3)
    await this.#work(fault === 'partition' || fault === 'pause' ? 1_200 : 60)
    cluster.heal()
    cluster.start()
    for (const ms of [30, 300]) await this.#work(ms)
    await cluster.mustSettle()
  }

  #crashAll(): void {
    this.#cluster.crash(this.#cluster.hosts, { losesPower: this.#random.chance(0.5) })
    this.#scene.era++
  }

  async #leave(host: string): Promise<void> {
    const left = this.#cluster.process(host)!.leave()
    await this.#work(2)
    await this.#sim.until(left)
    await this.#sim.run(2)
  }

  async #upgrade(): Promise<void> {
    for (const { host } of this.#cluster.processes.filter(process => process.lacks('topics'))) {
      await this.#leave(host)
      this.#cluster.start([host], THIS_RELEASE)
      await this.#work(30)
      await this.#cluster.mustSettle()
    }
  }

  async #work(ms: number): Promise<void> {
    for (let i = 0; i < 5; i++) {
      const { applications } = this.#cluster
      if (applications.length > 0) this.#random.pick(applications).act()
      await this.#sim.run(ms / 5)
    }
  }

  async #end(): Promise<void> {
    const cluster = this.#cluster
    // Settle first while some readers are still stalled.
    await cluster.mustSettle({ calmMs: 300 })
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
        ...(servers === undefined && !process.release.lacks?.has('quorumMin') && { expect: quorumMin }),
        ...(process.host === GUEST && { voter: false, log: undefined }),
      },
      this.#scene,
    )
    this.#processes.push(application.record)
    return application
  }

  #note(process: string, figure: string, detail = ''): number {
    this.#figures[figure] = (this.#figures[figure] ?? 0) + 1
    return this.#lines.push(traceLine(this.#sim.nowMs, process, `${figure} ${detail}`))
  }

  #failed(process: string, error: unknown): void {
    this.#errors.push({ checker: 'topic-termination', process, what: `failed: ${(error as Error).message}` })
  }
}
