import { isDeepStrictEqual } from 'node:util'
import { SeededRandom, shuffled } from '../../../src/sim/random.js'
import { SimCluster } from '../../cluster/cluster.js'
import { FaultInjector, MAJORITY_FAULTS } from '../../cluster/faults.js'
import { WorkloadHistory } from '../../cluster/history.js'
import { type ClusterOptions, majorityOf, namesOf, sizeOf } from '../../cluster/options.js'
import { tally } from '../../cluster/timeline.js'
import { clusterWorkload } from '../../cluster/workload.js'
import type { Verdict, Workload } from '../../workload.js'
import { type EntriesStage, EntryUser } from './application.js'
import { checkEntries, ENTRY_CHECKERS } from './checkers.js'
import type { EntriesObservation, EntriesRecord } from './history.js'
import { REGISTER, REGISTER_OPS, type RegisterOp } from './history.js'

/** The host that joins for a while. */
const VISITOR = 'z'
const ACCOUNTS = 4

/**
 * A workload in which members write expiring and ephemeral entries, increment, transfer, delete, sync and watch, while
 * hosts and the network fail.
 */
export function entriesWorkload(options: ClusterOptions = {}): Workload {
  const guarantees = Object.keys(ENTRY_CHECKERS)
  return clusterWorkload(options, { name: 'entries', guarantees, Run: EntriesRun })
}

class EntriesRun {
  readonly #random: SeededRandom
  readonly #cluster: SimCluster<EntryUser>
  readonly #history: EntriesRecord[] = []
  readonly #hasLogs: boolean
  readonly #clocksDiffer: boolean
  readonly #faults: FaultInjector<'visit' | 'stale copy' | 'missed writes'>

  constructor(seed: number, options: ClusterOptions) {
    const random = new SeededRandom(seed).fork().fork()
    const hosts = namesOf(sizeOf(options, random, [3, 3, 3, 4]))
    const majority = majorityOf(Math.min(hosts.length, options.votersMax ?? hosts.length))
    let calls = 0
    this.#random = random
    this.#hasLogs = options.logs ?? random.chance(0.4)
    // Timers from a log rely on the time of day, so only runs with one clock can hold them to their time.
    this.#clocksDiffer = this.#hasLogs && seed % 2 === 0
    const log = { dir: 'log', checkpointBytes: random.pick([undefined, 4_096]) }
    const stage: EntriesStage = {
      options: { expect: majorityOf(hosts.length), quorumMin: majority, ...(this.#hasLogs && { log }) },
      nextCall: () => ++calls,
      record: (process, observation) => this.#record(process, observation),
    }
    this.#cluster = new SimCluster(seed, options, {
      group: 'app',
      hosts,
      network: { latencyMs: random.chance(0.3) ? [2, 10] : [0.05, 0.5] },
      sharesClock: !this.#clocksDiffer,
      clients: 'added',
      run: process => new EntryUser(process, stage),
    })
    this.#faults = new FaultInjector(this.#cluster, random, {
      durationsMs: [300, 1_200, 2_500, 4_000],
      work: ms => this.#work(ms),
      own: {
        visit: { weight: 5, inflict: host => this.#visit(host) },
        'stale copy': { weight: 8, inflict: host => this.#readStaleCopy(host) },
        'missed writes': { weight: 12, inflict: host => this.#missWrites(host) },
      },
      exemptions: () => [
        {
          faults: [...MAJORITY_FAULTS, 'missed writes'],
          when: !this.#hasLogs,
          because: 'the checkers expect the map to survive, but it ends with the last of its copies',
        },
        {
          faults: ['rejecting firewall'],
          when: !this.#hasLogs && options.votersMax !== undefined,
          because: 'misled survivors make a second quorum with their followers, and the merge discards its writes',
        },
      ],
    })
  }

  play(): Promise<Verdict> {
    return this.#cluster.verdict(this.#schedule(), () => {
      const history = new WorkloadHistory<EntriesObservation>(this.#history)
      const causes = history.all('event').map(({ cause }) => cause)
      const figures = {
        'calls on the register': history.all('call').filter(({ key }) => key === REGISTER).length,
        'sums of balances read': history.all('audit').length,
        ...tally('event', ['write', 'expired', 'left', 'sync'], causes),
      }
      return { violations: checkEntries(history, this.#clocksDiffer), figures }
    })
  }

  async #schedule(): Promise<void> {
    const [random, cluster] = [this.#random, this.#cluster]
    await this.#calm()
    await this.#work(100)
    for (let rounds = random.pick([1, 1, 2]); rounds > 0; rounds--) {
      cluster.congest()
      await this.#faults.inflict()
      if (random.chance(0.4)) await this.#faults.inflict(random.pick(['partition', 'pause'] as const))
      cluster.heal()
      await this.#calm()
    }
    await this.#faults.drill()
    await this.#calm()
  }

  /** A further host joins, with the older release if there is one. Meanwhile another member may be excluded. */
  async #visit(host: string): Promise<void> {
    const cluster = this.#cluster
    cluster.start([VISITOR], cluster.options.release)
    const visitor = cluster.process(VISITOR)!
    await this.#work(this.#random.pick([5, 300]))
    await cluster.sim.runUntil(() => visitor.group !== undefined)
    await this.#calm()
    if (this.#random.chance(0.5)) await this.#faults.inflict('pause', host)
    await this.#calm()
    await this.#faults.stop([VISITOR])
    cluster.remove(VISITOR)
  }

  /** One member lags or is cut off. Each of its calls follows a write that another member has just had confirmed. */
  async #readStaleCopy(host: string): Promise<void> {
    const [random, cluster] = [this.#random, this.#cluster]
    const { sim } = cluster
    const reader = cluster.application(host)!
    const writer = random.pick(cluster.applications.filter(user => user !== reader))
    const write = async (op: RegisterOp): Promise<void> => {
      this.#useRegister(writer, op)
      for (let ms = 0; ms < 3_000 && writer.unfinished !== undefined; ms += 10) await sim.run(10)
    }
    await write('set')
    await sim.run(100)
    if (random.chance(0.5)) cluster.partition([host])
    else sim.impair({ delayMs: [200, 200] }, { to: host })
    for (let i = 0; i < 4; i++) {
      await write(i % 2 === 0 ? 'delete' : 'set')
      for (const op of shuffled(random, ['add', 'read', 'locked read'] as const)) this.#useRegister(reader, op)
      await sim.run(500)
    }
  }

  /** One member is cut off while the others write. Some or all of those are then down for a while. */
  async #missWrites(host: string): Promise<void> {
    const [random, cluster] = [this.#random, this.#cluster]
    const others = shuffled(random, cluster.hosts).filter(other => other !== host)
    const down = others.slice(random.pick([0, 0, 1]))
    await this.#work(100)
    cluster.partition([host])
    await this.#work(3_000)
    for (const user of cluster.applications)
      if (user.isReady) user.set(`timed/${user.process.host}`, { ttl: random.pick([6_000, 15_000]) })
    await cluster.sim.run(500)
    cluster.crash(down)
    await cluster.sim.run(random.pick([500, 8_000]))
    cluster.heal()
    cluster.start(down)
  }

  #work(ms: number): Promise<void> {
    const random = this.#random
    return this.#cluster.work(random, ms, random.pick([2, 4, 6]), () => {
      const key = `shared/${random.below(2)}`
      for (const user of this.#cluster.applications) if (user.isReady) this.#act(user, key)
    })
  }

  #act(user: EntryUser, key: string): void {
    const random = this.#random
    const ttl = random.pick([5, 100, 1_500, 3_000, 6_000])
    if (random.chance(0.4)) {
      const from = random.below(ACCOUNTS)
      user.transfer(from, (from + 1 + random.below(ACCOUNTS - 1)) % ACCOUNTS, 1 + random.below(3))
    }
    if (random.chance(0.6)) this.#useRegister(user, random.pick(REGISTER_OPS))
    random.pick([
      () => user.set(key, { ttl }),
      () => user.set(key),
      () => user.set(`timed/${random.below(20)}`, { ttl, ephemeral: random.chance(0.3) }),
      () => user.set(`owned/${random.below(3)}`, { ephemeral: true }),
      () => user.setOwn(true),
      () => user.setOwn(false),
      () => user.renew(50, 50 + random.between(-1, 3)),
      () => user.increment(),
      () => user.deleteIf(key),
      () => user.sync(),
    ])()
  }

  #useRegister(user: EntryUser, op: RegisterOp): void {
    if (user.isReady) user.useRegister(op)
  }

  /** Waits until the hosts are in one view and have no calls, and records their copies. */
  async #calm(): Promise<void> {
    const cluster = this.#cluster
    await cluster.mustSettle({ calmMs: 300 })
    const isEqual = () => {
      const copies = cluster.applications.filter(({ isReady }) => isReady).map(({ copy }) => copy)
      return copies.every(copy => isDeepStrictEqual(copy, copies[0]))
    }
    // An expiry may still be in flight.
    for (let ms = 0; ms < 2_000 && !isEqual(); ms += 10) await cluster.sim.run(10)
    for (const user of cluster.applications) user.calm()
  }

  #record(process: string, observation: EntriesObservation): void {
    this.#history.push(this.#cluster.observe(process, observation))
  }
}
