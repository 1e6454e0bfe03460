import { SeededRandom } from '../../../src/sim/random.js'
import { judge } from '../../cluster/checker.js'
import { type OwnVerdict, SimCluster } from '../../cluster/cluster.js'
import { WorkloadHistory } from '../../cluster/history.js'
import { type ClusterOptions, namesOf } from '../../cluster/options.js'
import { clusterWorkload } from '../../cluster/workload.js'
import type { Verdict, Workload } from '../../workload.js'
import { type LineageStage, StoreUser } from './application.js'
import { LINEAGE_CHECKERS } from './checkers.js'
import type { LineageObservation, LineageRecord, Store } from './history.js'

const STEPS = 12
/** From the middle of a view change to the end of every timeout. */
const GAPS_MS = [2, 25, 320, 700, 1_500, 3_000, 5_000]
const STORES: readonly (readonly Store[])[] = [['map'], ['state'], ['map', 'state']]

/**
 * A workload in which servers without logs use a map, a lock and the option `state`. Crashes, pauses and partitions
 * overlap freely, so the group loses its majority again and again. Nothing excuses a loss, and no operator helps.
 * @throws RangeError if the options contradict that
 */
export function lineagesWorkload(options: ClusterOptions = {}): Workload {
  if (options.logs || options.votersMax !== undefined)
    throw new RangeError('the workload lineages has neither logs nor followers')
  const guarantees = Object.keys(LINEAGE_CHECKERS)
  return clusterWorkload(options, { name: 'lineages', guarantees, hasDrills: false, Run: LineagesRun })
}

class LineagesRun {
  readonly #random: SeededRandom
  readonly #cluster: SimCluster<StoreUser>
  readonly #stage: LineageStage
  readonly #history: LineageRecord[] = []
  /** The processes that a firewall may have misled. They cannot report the writes that end with the others. */
  readonly #walledOff: string[][] = []
  #writes = 0

  constructor(seed: number, options: ClusterOptions) {
    const random = new SeededRandom(seed).fork().fork()
    const servers = options.servers ?? random.pick([3, 3, 5])
    const hosts = namesOf(servers)
    this.#random = random
    this.#stage = {
      stores: random.pick(STORES),
      witness: servers > 2 && random.chance(0.25) ? hosts.at(-1) : undefined,
      record: (process, observation) => this.#record(process, observation),
    }
    this.#cluster = new SimCluster(
      seed,
      { ...options, servers },
      {
        group: 'app',
        hosts,
        network: { reusesPorts: true, latencyMs: random.chance(0.2) ? [2, 10] : [0.05, 0.5] },
        run: process => new StoreUser(process, this.#stage),
      },
    )
  }

  play(): Promise<Verdict> {
    this.#cluster.note(`stores: ${this.#stage.stores}; witness: ${this.#stage.witness ?? 'none'}`)
    return this.#cluster.verdict(this.#schedule(), () => this.#judge())
  }

  #judge(): OwnVerdict {
    const history = new WorkloadHistory<LineageObservation>([...this.#history])
    const confirmed = history.all('confirmed')
    const kept = history.all('final').flatMap(({ writes }) => writes)
    const figures = {
      'confirmed writes': confirmed.length,
      'of them ended with their last holder': confirmed.filter(({ write }) => !kept.includes(write)).length,
      leases: history.all('grant').length,
    }
    return { ...judge(LINEAGE_CHECKERS, history, ['lease of a paused process']), figures }
  }

  async #schedule(): Promise<void> {
    const cluster = this.#cluster
    await cluster.mustSettle()
    await this.#work(300)
    for (let step = 0; step < STEPS; step++) {
      this.#strike()
      cluster.losses.sides = this.#walledOff
      await this.#work(this.#random.pick(GAPS_MS))
    }
    cluster.heal()
    cluster.losses.sides = this.#walledOff
    await cluster.mustSettle({ calmMs: 300 })
    await this.#work(100)
    await cluster.mustSettle({ calmMs: 300 })
    for (const { process, writes, mayCall } of cluster.applications)
      if (mayCall) this.#record(process.id, { type: 'final', writes })
  }

  #strike(): void {
    const [random, cluster] = [this.#random, this.#cluster]
    const host = random.pick(cluster.hosts)
    const crash = (): void => cluster.crash([host], { isSilent: random.chance(0.3) })
    const restart = (): void => {
      crash()
      cluster.start([host])
    }
    const separate = (how: 'partition' | 'reject') => (): void => {
      cluster.heal()
      cluster.congest()
      cluster.sim[how](cluster.some(random))
      if (how === 'reject') this.#walledOff.push(...cluster.processes.map(({ id }) => [id]))
    }
    const steps = {
      crash,
      restart,
      'start of one': () =>
        cluster.start(
          cluster
            .shuffled(random)
            .filter(each => !cluster.process(each))
            .slice(0, 1),
        ),
      'start of all': () => cluster.start(),
      pause: () => cluster.pause(host, random.pick([700, 2_000, 6_000])),
      partition: separate('partition'),
      'rejecting firewall': separate('reject'),
      healing: () => cluster.heal(),
    }
    const step = random.pick([...Object.keys(steps), 'restart', 'healing'] as (keyof typeof steps)[])
    cluster.timeline.count('sim', `step: ${step}`)
    steps[step]()
  }

  #work(ms: number): Promise<void> {
    const random = this.#random
    return this.#cluster.work(random, ms, 3, () => {
      for (const writer of this.#cluster.applications.filter(({ mayCall }) => mayCall && random.chance(0.6))) {
        if (random.chance(0.2)) writer.lock(random.pick([5, 500, 4_000]))
        else writer.write(random.pick(this.#stage.stores), ++this.#writes)
      }
    })
  }

  #record(process: string, observation: LineageObservation): void {
    this.#history.push(this.#cluster.observe(process, observation))
  }
}
