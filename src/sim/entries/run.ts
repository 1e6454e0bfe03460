import { isDeepStrictEqual } from 'node:util'
import { lacks } from '../abilities.js'
import { checkers } from '../checkers/index.js'
import { SimCluster } from '../cluster/cluster.js'
import {
  type ClusterOptions,
  checkClusterOptions,
  majorityOf,
  sizeOf,
  warnOfWorkloadOptions,
} from '../cluster/options.js'
import { SeededRandom } from '../random.js'
import { namesOf } from '../schedule.js'
import type { Verdict, Workload } from '../workload.js'
import { type EntriesStage, EntryUser } from './application.js'
import { checkEntries, ENTRY_CHECKERS } from './checkers.js'
import { all, type EntriesObservation, type EntriesRecord, linesOf } from './history.js'

const FAULTS = ['restart', 'graceful restart', 'restart of all', 'visit', 'partition', 'pause', 'packet loss'] as const
type Fault = (typeof FAULTS)[number]

/** The host that joins for a while. */
const VISITOR = 'z'
/** Beside an older member, ephemeral entries try to return once a second. */
const RETURN_MS = 1_100

/**
 * A workload in which members write expiring and ephemeral entries, increment, delete, sync and watch, while hosts and
 * the network fail.
 */
export function entriesWorkload(options: ClusterOptions = {}): Workload {
  warnOfWorkloadOptions('entries', options)
  checkClusterOptions(options, ['quorumMin'])
  const guarantees = [...Object.keys(ENTRY_CHECKERS), ...checkers.map(({ name }) => name)]
  return { guarantees, run: seed => new EntriesRun(seed, options).play() }
}

class EntriesRun {
  readonly #random: SeededRandom
  readonly #cluster: SimCluster<EntryUser>
  readonly #history: EntriesRecord[] = []
  readonly #hasLogs: boolean
  readonly #faults: Fault[] = []

  constructor(seed: number, options: ClusterOptions) {
    const random = new SeededRandom(seed).fork().fork()
    const hosts = namesOf(sizeOf(options, random, [3, 3, 3, 4]))
    const majority = majorityOf(Math.min(hosts.length, options.votersMax ?? hosts.length))
    let calls = 0
    this.#random = random
    this.#hasLogs = options.logs ?? random.chance(0.4)
    const log = { dir: 'log', checkpointBytes: random.pick([undefined, 4_096]) }
    const stage: EntriesStage = {
      options: { expect: majority, quorumMin: majority, ...(this.#hasLogs && { log }) },
      nextCall: () => ++calls,
      record: (process, observation) => this.#record(process, observation),
    }
    this.#cluster = new SimCluster(seed, options, {
      group: 'app',
      hosts,
      network: { latencyMs: random.chance(0.3) ? [2, 10] : [0.05, 0.5] },
      upgradesByHand: lacks(options.release, 'entries'),
      // A member that lacks lifetimes cannot open a map that has had them.
      run: process => new EntryUser(process, stage, !(process.lacks('entries') && process.host === VISITOR)),
      note: text => this.#record('sim', { type: 'note', text }),
    })
  }

  async play(): Promise<Verdict> {
    const { sim } = this.#cluster
    await this.#schedule().catch(({ message }) => this.#record('sim', { type: 'error', message }))
    const history = [...this.#history]
    const violations = [...checkEntries(history), ...sim.check()]
    this.#cluster.crash(this.#cluster.hosts)
    const count = (prefix: string, kinds: readonly string[], seen: readonly string[]) =>
      Object.fromEntries(kinds.map(kind => [`${prefix}: ${kind}`, seen.filter(each => each === kind).length]))
    const figures = {
      'calls refused beside an older release': all(history, 'reject').filter(
        ({ code }) => code === 'ERR_TUTTI_UNSUPPORTED',
      ).length,
      ...count(
        'event',
        ['write', 'expired', 'left', 'sync'],
        all(history, 'event').map(({ cause }) => cause),
      ),
      ...count('fault', FAULTS, this.#faults),
      ...this.#cluster.figures,
    }
    return { seed: sim.seed, hash: sim.hash, violations, figures, lines: () => linesOf(history) }
  }

  async #schedule(): Promise<void> {
    const [random, cluster] = [this.#random, this.#cluster]
    const { release, upgrade = true } = cluster.options
    await this.#calm()
    for (const host of lacks(release, 'entries') && upgrade ? cluster.shuffled(random) : []) {
      cluster.upgrade(host)
      await this.#inflict(random.pick(['restart', 'graceful restart'] as const), host)
      await this.#calm()
    }
    await this.#work(100)
    // Without logs, the map ends with the last of its copies.
    const faults = FAULTS.filter(fault => fault !== 'restart of all' || this.#hasLogs)
    for (let rounds = random.pick([1, 1, 2]); rounds > 0; rounds--) {
      cluster.congest()
      await this.#inflict(random.pick(faults))
      if (random.chance(0.4)) await this.#inflict(random.pick(['partition', 'pause'] as const))
      cluster.heal()
      await this.#calm()
    }
  }

  async #inflict(fault: Fault, host = this.#random.pick(this.#cluster.hosts)): Promise<void> {
    const [random, cluster] = [this.#random, this.#cluster]
    const durationMs = random.pick([300, 1_200, 2_500, 4_000])
    this.#faults.push(fault)
    this.#record('sim', { type: 'note', text: `FAULT ${fault}` })
    // The fault strikes while calls are under way.
    await this.#work(random.pick([0.3, 2, 20]))
    if (fault === 'visit') return this.#visit()
    if (fault === 'graceful restart') await this.#leave(host)
    if (fault.includes('restart')) {
      const hosts = fault === 'restart of all' ? cluster.shuffled(random) : [host]
      for (const each of hosts) {
        cluster.crash([each], { losesPower: random.chance(0.4) })
        await this.#work(random.pick([1, 1, 100, 2_000]))
      }
      return cluster.start(hosts)
    }
    if (fault === 'partition') cluster.partition(cluster.some(random))
    else if (fault === 'pause') cluster.process(host)?.pause(durationMs)
    else cluster.sim.impair({ loss: 0.1 })
    await this.#work(durationMs)
  }

  /** A further host joins, with the older release if there is one. Meanwhile another member may be excluded. */
  async #visit(): Promise<void> {
    const cluster = this.#cluster
    const host = this.#random.pick(cluster.hosts)
    cluster.start([VISITOR], cluster.options.release)
    const visitor = cluster.process(VISITOR)!
    await this.#work(this.#random.pick([5, 300]))
    await cluster.sim.runUntil(() => visitor.group !== undefined || !visitor.isRunning)
    if (!visitor.isRunning) return cluster.remove(VISITOR)
    await this.#calm()
    if (this.#random.chance(0.5)) await this.#inflict('pause', host)
    await this.#calm()
    await this.#leave(VISITOR)
    cluster.crash([VISITOR])
    cluster.remove(VISITOR)
    if (lacks(cluster.options.release, 'entries')) await this.#work(RETURN_MS)
  }

  async #leave(host: string): Promise<void> {
    const user = this.#cluster.application(host)
    user?.leave()
    for (let ms = 0; ms < 3_000 && user?.process.isRunning; ms += 50) await this.#cluster.sim.run(50)
  }

  /** Lets time pass, with calls at a few random moments. */
  async #work(ms: number): Promise<void> {
    const random = this.#random
    const { sim } = this.#cluster
    const startMs = sim.nowMs
    const moments = Array.from({ length: random.pick([2, 4, 6]) }, () => startMs + random.between(0, ms))
    for (const atMs of moments.sort((a, b) => a - b)) {
      await sim.run(atMs - sim.nowMs)
      const key = `shared/${random.below(2)}`
      for (const user of this.#cluster.applications) if (user.isReady) this.#act(user, key)
    }
    await sim.run(startMs + ms - sim.nowMs)
  }

  #act(user: EntryUser, key: string): void {
    const random = this.#random
    const ttl = random.pick([5, 100, 1_500, 3_000])
    if (user.process.lacks('entries')) return user.setOwn(false)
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
    const isMixed = cluster.processes.some(process => process.lacks('entries'))
    for (const user of cluster.applications) user.calm(isMixed)
  }

  #record(process: string, observation: EntriesObservation): void {
    this.#history.push({ ...observation, atMs: this.#cluster.sim.nowMs, process })
  }
}
