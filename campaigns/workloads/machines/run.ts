import { SeededRandom } from '../../../src/sim/random.js'
import { judge } from '../../cluster/checker.js'
import { type OwnVerdict, SimCluster } from '../../cluster/cluster.js'
import { FaultInjector, MAJORITY_FAULTS } from '../../cluster/faults.js'
import { WorkloadHistory } from '../../cluster/history.js'
import { type ClusterOptions, majorityOf, namesOf, sizeOf } from '../../cluster/options.js'
import { clusterWorkload } from '../../cluster/workload.js'
import type { Verdict, Workload } from '../../workload.js'
import { LedgerUser, type MachinesStage } from './application.js'
import { MACHINE_CHECKERS } from './checkers.js'
import type { MachinesObservation, MachinesRecord, SendKind } from './history.js'
import { ledgerMachine } from './ledger.js'

/** A workload in which members change a custom state, and repeat each other's ids, while hosts and the network fail. */
export function machinesWorkload(options: ClusterOptions = {}): Workload {
  const guarantees = ['deterministic-apply', 'faithful-snapshot', ...Object.keys(MACHINE_CHECKERS)]
  return clusterWorkload(options, { name: 'machines', guarantees, Run: MachinesRun })
}

class MachinesRun {
  readonly #random: SeededRandom
  readonly #cluster: SimCluster<LedgerUser>
  readonly #faults: FaultInjector
  readonly #history: MachinesRecord[] = []
  readonly #hasLogs: boolean
  readonly #forgets: boolean
  readonly #lossyEras = new Set<number>()
  /** The ids of this era that an application may repeat. */
  #ids: string[] = []
  #era = 0
  #calls = 0

  constructor(seed: number, options: ClusterOptions) {
    const random = new SeededRandom(seed).fork().fork()
    const hosts = namesOf(sizeOf(options, random, [3, 3, 3, 4]))
    const majority = majorityOf(Math.min(hosts.length, options.votersMax ?? hosts.length))
    this.#random = random
    this.#hasLogs = options.logs ?? random.chance(0.5)
    this.#forgets = random.chance(0.25)
    const log = { dir: 'log', checkpointBytes: random.pick([undefined, 4_096]) }
    const stage: MachinesStage = {
      options: { expect: majorityOf(hosts.length), quorumMin: majority, ...(this.#hasLogs && { log }) },
      drawMachine: () => ({
        ...ledgerMachine(random.below(1e6)),
        ...(this.#forgets && { resultsMax: random.pick([2, 5]) }),
      }),
      record: (process, observation) => this.#record(process, observation),
    }
    this.#cluster = new SimCluster(seed, options, {
      group: 'app',
      hosts,
      network: { latencyMs: random.chance(0.3) ? [2, 10] : [0.05, 0.5] },
      clients: 'added',
      run: process => new LedgerUser(process, stage),
    })
    this.#faults = new FaultInjector(this.#cluster, random, {
      durationsMs: [300, 1_200, 2_500, 4_000],
      work: ms => this.#work(ms),
    })
  }

  play(): Promise<Verdict> {
    return this.#cluster.verdict(this.#schedule(), () => this.#judge())
  }

  #judge(): OwnVerdict {
    const history = new WorkloadHistory<MachinesObservation>([...this.#history])
    const run = { history, lossyEras: this.#lossyEras, forgets: this.#forgets }
    const confirmed = history.all('return').filter(({ kind }) => kind === 'id')
    const unknown = history.all('reject').filter(({ kind, code }) => kind === 'id' && code === 'ERR_TUTTI_FATE_UNKNOWN')
    const figures = {
      'confirmed calls with an id': confirmed.length,
      'of them repetitions': confirmed.length - new Set(confirmed.map(({ id }) => id)).size,
      'calls with an id and an unknown fate': unknown.length,
    }
    return { ...judge(MACHINE_CHECKERS, run), figures }
  }

  async #schedule(): Promise<void> {
    const [random, cluster, faults] = [this.#random, this.#cluster, this.#faults]
    await this.#calm()
    await this.#work(100)
    for (let rounds = random.pick([1, 2]); rounds > 0; rounds--) {
      const fault = faults.draw()
      // Without logs, a state ends with the last of its copies.
      const isLossy = !this.#hasLogs && MAJORITY_FAULTS.some(each => each === fault)
      if (isLossy) await this.#calm().then(() => this.#lossyEras.add(this.#beginEra()))
      cluster.congest()
      await faults.inflict(fault)
      if (random.chance(0.5)) await faults.inflict(random.pick(['partition', 'pause'] as const))
      cluster.heal()
      await this.#calm()
      if (isLossy) this.#beginEra()
    }
    await faults.drill()
    await this.#work(20)
    await this.#calm()
  }

  #beginEra(): number {
    this.#ids = []
    return ++this.#era
  }

  #work(ms: number): Promise<void> {
    return this.#cluster.work(this.#random, ms, this.#random.pick([2, 4, 6]), () => {
      for (const user of this.#cluster.applications) if (user.isReady) this.#send(user)
    })
  }

  #send(user: LedgerUser): void {
    const random = this.#random
    const kind: SendKind = random.chance(0.25) ? 'reply' : 'id'
    const isRepetition = kind === 'id' && this.#ids.length > 0 && random.chance(0.4)
    const id = isRepetition ? random.pick(this.#ids.slice(random.pick([0, -3]))) : `change ${++this.#calls}`
    // An application that repeats a forgotten id has its change applied again.
    if (kind === 'id' && !isRepetition && !this.#forgets) this.#ids.push(id)
    user.send({ kind, id, era: this.#era })
  }

  /** Waits until the hosts are in one view, have no calls and have caught up, and records their copies. */
  async #calm(): Promise<void> {
    const cluster = this.#cluster
    const isLevel = (): boolean => new Set(cluster.applications.map(({ ids }) => ids.join())).size === 1
    await cluster.mustSettle({ calmMs: 300, also: isLevel })
    for (const { process, ids } of cluster.applications) this.#record(process.id, { type: 'calm', ids, era: this.#era })
  }

  #record(process: string, observation: MachinesObservation): void {
    this.#history.push(this.#cluster.observe(process, observation))
  }
}
