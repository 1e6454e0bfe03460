import { countOf, shardAt } from '../../../src/services/machines/shards.js'
import { SeededRandom } from '../../../src/sim/random.js'
import { SimCluster } from '../../cluster/cluster.js'
import { FaultInjector } from '../../cluster/faults.js'
import { type ClusterOptions, majorityOf, namesOf, sizeOf } from '../../cluster/options.js'
import type { HostProcess } from '../../cluster/process.js'
import { tally } from '../../cluster/timeline.js'
import { clusterWorkload } from '../../cluster/workload.js'
import type { Verdict, Workload } from '../../workload.js'
import { type ShardsStage, ShardUser } from './application.js'
import { checkShards, SHARD_CHECKERS } from './checkers.js'
import {
  LOCK,
  Ownership,
  ShardsHistory,
  type ShardsObservation,
  type ShardsRecord,
  type ShardsScope,
  type ShardsStep,
} from './history.js'

const STEPS: readonly ShardsStep[] = ['leave', 'crash', 'end of work', 'contest']
/** Longer than the slowest cleanup. */
const CALM_MS = 350
/** Long enough for a call with `ifAvailable` to end meanwhile. */
const CONTEST_MS = 600

/**
 * A workload in which members with metadata work on shards and contend for a lock, while they come and go, and hosts
 * and the network fail.
 */
export function shardsWorkload(options: ClusterOptions = {}): Workload {
  const guarantees = Object.keys(SHARD_CHECKERS)
  return clusterWorkload(options, { name: 'shards', guarantees, Run: ShardsRun })
}

class ShardsRun {
  readonly #random: SeededRandom
  readonly #cluster: SimCluster<ShardUser>
  readonly #stage: ShardsStage
  readonly #entries: ShardsRecord[] = []
  readonly #scope: ShardsScope
  readonly #ownership = new Ownership()
  readonly #hasLogs: boolean
  readonly #faults: FaultInjector

  constructor(seed: number, options: ClusterOptions) {
    const random = new SeededRandom(seed).fork().fork()
    const hosts = namesOf(sizeOf(options, random, [3, 3, 3, 4, 5]))
    const count = hosts.length + random.below(10)
    const shards = random.chance(0.5) ? count : Array.from({ length: count }, (_, i) => `box-${i}`)
    let ids = 0
    this.#random = random
    this.#hasLogs = options.logs ?? random.chance(0.35)
    this.#stage = {
      random: random.fork(),
      shards,
      options: {
        expect: majorityOf(hosts.length),
        ...(this.#hasLogs && { log: { dir: 'log', checkpointBytes: 4_096 } }),
      },
      nextId: () => ++ids,
      record: (process, observation) => this.#record(process, observation),
    }
    this.#scope = {
      shards: Array.from({ length: countOf(shards) }, (_, position) => String(shardAt(shards, position))),
      isExclusive: this.#hasLogs || (options.servers ?? 0) >= hosts.length,
    }
    this.#cluster = new SimCluster(seed, options, {
      group: 'app',
      hosts,
      network: { latencyMs: random.chance(0.3) ? [2, 10] : [0.05, 0.5] },
      clients: 'added',
      run: process => this.#run(process),
    })
    this.#faults = new FaultInjector(this.#cluster, random, {
      durationsMs: [300, 1_200, 2_500, 4_000],
      work: ms => this.#work(ms),
    })
  }

  play(): Promise<Verdict> {
    return this.#cluster.verdict(this.#schedule(), () => {
      const history = new ShardsHistory(this.#scope, this.#entries)
      return { ...checkShards(history), figures: this.#figures(history) }
    })
  }

  #run(process: HostProcess): ShardUser {
    const random = this.#random
    const hasMeta = random.chance(0.8)
    const meta = hasMeta ? { process: process.id, filler: '.'.repeat(random.pick([0, 400])) } : undefined
    return new ShardUser(process, this.#stage, meta, random.chance(0.85))
  }

  async #schedule(): Promise<void> {
    const random = this.#random
    await this.#calm()
    for (let rounds = random.pick([1, 1, 2]); rounds > 0; rounds--) {
      for (let faults = random.pick([1, 1, 2]); faults > 0; faults--) {
        this.#cluster.congest()
        await this.#faults.inflict()
      }
      this.#cluster.heal()
      await this.#calm()
      await this.#step(random.pick(STEPS))
    }
    await this.#faults.drill()
    await this.#calm()
  }

  #work(ms: number): Promise<void> {
    const random = this.#random
    return this.#cluster.work(random, ms, random.pick([1, 2, 4]), () => {
      for (const user of this.#users) {
        if (random.chance(0.4)) user.lock(random.pick([1, 20, 200]), random.chance(0.7))
        else if (!user.isWorking) user.startWork()
        else if (random.chance(0.2)) user.endWork()
      }
    })
  }

  /** Makes one change in a calm group, and then undoes it. */
  async #step(step: ShardsStep): Promise<void> {
    const cluster = this.#cluster
    const user = this.#random.pick(this.#users)
    const { id, host } = user.process
    // The others must remain a quorum, and as many as their `join` has waited for.
    if ((step === 'leave' || step === 'crash') && cluster.hosts.length < 3) return
    this.#record(id, { type: 'step', step })
    if (step === 'contest') await this.#contest(user)
    else if (step === 'end of work') user.endWork()
    else {
      if (step === 'leave') user.leave()
      else cluster.crash([host], { losesPower: this.#random.chance(0.4) })
      await cluster.sim.runUntil(() => !user.process.isRunning)
      cluster.remove(host)
    }
    await this.#calm()
    if (step === 'contest') return
    if (step === 'end of work') {
      this.#record(id, { type: 'step', step: 'start of work' })
      user.startWork()
    } else {
      this.#record(host, { type: 'step', step: 'join' })
      cluster.start([host])
    }
    await this.#calm()
  }

  /** All members try for the lock, either while it is free or while one holds it. */
  async #contest(holder: ShardUser): Promise<void> {
    if (this.#random.chance(0.5)) {
      holder.lock(CONTEST_MS, false)
      await this.#cluster.sim.run(this.#random.pick([0, 1, 100]))
    }
    for (const user of this.#users) user.lock(CONTEST_MS, true)
  }

  /** Waits until the hosts are in one view and the shards are spread, or for as long as that may take. */
  async #calm(): Promise<void> {
    const ownership = this.#ownership
    const also = () =>
      ownership.running.size === ownership.held.size &&
      ownership.isBalanced &&
      ownership.unowned(this.#scope.shards).length === 0
    const hasSettled = await this.#cluster.settle({ calmMs: CALM_MS, also })
    const reasons = this.#cluster.unsettled.map(({ process, what }) => `${process} ${what}`)
    if (reasons.length === 0) this.#record('sim', { type: 'calm' })
    if (!hasSettled) throw new Error(`has not settled: ${reasons.join('; ') || 'the shards are not spread'}`)
  }

  /** The processes that can make a call now. */
  get #users(): ShardUser[] {
    return this.#cluster.applications.filter(({ process }) => process.isActive)
  }

  #record(process: string, observation: ShardsObservation): void {
    const entry = this.#cluster.observe(process, observation)
    this.#entries.push(entry)
    this.#ownership.apply(entry)
  }

  #figures(history: ShardsHistory): Record<string, number> {
    const reasons = history.all('view').flatMap(({ departures }) => departures.map(({ reason }) => reason))
    return {
      'leases of shards': history.all('grant').filter(({ name }) => name !== LOCK).length,
      'calls that found the lock taken': history.all('return').filter(({ outcome }) => outcome === 'taken').length,
      ...tally('departure', ['graceful', 'excluded', 'unknown'], reasons),
      ...tally(
        'step',
        [...STEPS, 'join', 'start of work'],
        history.all('step').map(({ step }) => step),
      ),
    }
  }
}
