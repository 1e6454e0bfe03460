import type { SeededRandom } from '../random.js'
import { THIS_RELEASE } from '../release.js'
import type { SimCluster } from './cluster.js'

/** The procedures of docs/operations, each followed by its way back, so that the same hosts run in the end. */
export const MOVES = ['scaling in and out', 'surge deployment', 're-form'] as const
export type Move = (typeof MOVES)[number]

/** These start processes on hosts that the workload has not planned. */
export const MOVES_WITH_NEW_HOSTS = ['surge deployment', 're-form'] as const

/** What the operator's moves need of a run. */
export interface MoveSite {
  readonly cluster: SimCluster
  readonly random: SeededRandom
  /** Lets time pass while the applications make calls. */
  work(ms: number): Promise<void>
  /** Stops processes as a service manager does. */
  stop(hosts: readonly string[]): Promise<void>
  /** Demands progress while `act` runs. */
  watch(act: () => Promise<void>): Promise<void>
}

/** How long the operator waits for a `join`. */
const JOIN_MS = 10_000
const LOOK_MS = 200

/** The hosts whose members can vote. */
export function serversOf({ processes }: SimCluster): string[] {
  const hasLogs = processes.some(({ options }) => options.log !== undefined)
  return processes
    .filter(({ options }) => options.voter !== false && (!hasLogs || options.log !== undefined))
    .map(({ host }) => host)
}

/** An operator who follows the manual in a healthy group. */
export class Moves implements Record<Move, () => Promise<void>> {
  readonly #site: MoveSite
  readonly #cluster: SimCluster
  /** The servers in a random order, witnesses last. */
  readonly #servers: readonly string[]

  constructor(site: MoveSite) {
    const { cluster, random } = site
    const isWitness = (host: string): number => Number(cluster.process(host)!.options.witness === true)
    this.#site = site
    this.#cluster = cluster
    this.#servers = cluster.shuffled(random, serversOf(cluster)).sort((a, b) => isWitness(a) - isWitness(b))
  }

  'scaling in and out'(): Promise<void> {
    const servers = this.#cluster.options.servers!
    const fewer = 1 + this.#site.random.below(servers - 1)
    const [staying, going] = [this.#servers.slice(0, fewer), this.#servers.slice(fewer)]
    return this.#site.watch(async () => {
      await this.#roll(staying, fewer)
      await this.#retire(going)
      this.#cluster.resize(servers)
      await this.#add(going)
      await this.#roll(staying, servers)
    })
  }

  'surge deployment'(): Promise<void> {
    const successors = this.#servers.map(successorOf)
    return this.#site.watch(async () => {
      await this.#add(successors)
      await this.#retire(this.#servers)
      await this.#add(this.#servers)
      await this.#retire(successors)
    })
  }

  /** All servers but one seem lost for good. They return after all, and their network comes up late. */
  async 're-form'(): Promise<void> {
    const cluster = this.#cluster
    const [survivor, ...lost] = this.#servers
    const successors = lost.map(successorOf)
    cluster.crash(lost, { losesPower: true })
    for (const host of lost) cluster.remove(host)
    await this.#site.work(3_000)
    cluster.note(`${survivor} re-forms the group`)
    cluster.process(survivor)!.group!.reform()
    await this.#add(successors)
    await this.#site.watch(async () => {
      await this.#site.work(3_000)
      const connect = cluster.partition(lost)
      cluster.start(lost)
      // The manual allows the loss of what the old servers would write meanwhile.
      await cluster.sim.run(this.#site.random.pick([0, 1_000]))
      connect()
      await this.#until(
        'the old servers have not joined',
        () => cluster.isInOneView,
        ms => cluster.sim.run(ms),
      )
      await this.#retire(successors)
    })
  }

  async #roll(hosts: readonly string[], servers: number): Promise<void> {
    this.#cluster.resize(servers)
    for (const host of hosts) {
      await this.#site.stop([host])
      await this.#add([host])
    }
  }

  async #add(hosts: readonly string[]): Promise<void> {
    const cluster = this.#cluster
    cluster.note(`the operator starts ${hosts.join(' ')}`)
    // A new host gets the build that the others run. The cluster might choose an older one.
    cluster.start(hosts, cluster.runsOlderRelease ? undefined : THIS_RELEASE)
    await this.#until(`${hosts.join(' ')} have not joined`, () => hosts.every(host => cluster.isReady(host)))
  }

  async #retire(hosts: readonly string[]): Promise<void> {
    this.#cluster.note(`the operator stops ${hosts.join(' ')}`)
    await this.#site.stop(hosts)
    for (const host of hosts) this.#cluster.remove(host)
    await this.#site.work(this.#site.random.pick([5, 500, 3_500]))
  }

  async #until(failure: string, isMet: () => boolean, pass = this.#site.work): Promise<void> {
    for (let ms = 0; !isMet(); ms += LOOK_MS) {
      if (ms >= JOIN_MS) throw new Error(`the operator has waited for ${ms} ms, and ${failure}`)
      await pass(LOOK_MS)
    }
  }
}

const SUCCESSOR = '-new'
const successorOf = (host: string): string => host + SUCCESSOR

/** The planned host whose place this one takes, or else the host itself. */
export const plannedHostOf = (host: string): string =>
  host.endsWith(SUCCESSOR) ? host.slice(0, -SUCCESSOR.length) : host
