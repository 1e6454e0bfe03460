import type { SeededRandom } from '../../src/sim/random.js'
import type { SimCluster } from './cluster.js'
import type { ClusterFault } from './fault-kinds.js'
import { limitsVoters } from './options.js'
import { probeChannelOf } from './progress.js'

/** The procedures of docs/operations, each followed by its way back, so that the same hosts run in the end. */
export const MOVES = [
  'scaling in and out',
  'surge deployment',
  're-form',
  'maintenance',
  'power cut',
  'shared hosts',
] as const
export type Move = (typeof MOVES)[number]

/** These start processes on hosts that the workload has not planned. */
export const MOVES_WITH_NEW_HOSTS = ['surge deployment', 're-form', 'shared hosts'] as const

/** What the operator's moves need of a run. */
export interface MoveSite {
  readonly cluster: SimCluster
  readonly random: SeededRandom
  /** Lets time pass while the applications make calls. */
  work(ms: number): Promise<void>
  /** Stops processes as a service manager does. */
  stop(hosts: readonly string[]): Promise<void>
  /** Demands progress while `act` runs. */
  watch(act: () => Promise<void>, stallMsMax?: number): Promise<void>
  /** Drops the faults and moves that the run must not get now. */
  allowed<Fault extends ClusterFault | Move>(faults: readonly Fault[]): Fault[]
}

/** The last changes of seats, and the backlogs of logs and applications, end in this time. */
export const CALM_MS = 1_000
/** How long the operator waits for a `join`. */
const JOIN_MS = 10_000
const LOOK_MS = 200
/** How long a restart from the logs may take. With slow disks that applies per host, for its two view changes. */
const RESTART_MS = 10_000
const SLOW_DISK_MS = 1_000
/** A `failureTimeoutMs`, and a stall that a lock outlasts with it. */
const RAISED_TIMEOUT_MS = 3_000
const PARTNER_STALL_MS = 1_800
/** How long the seats may take to spread over the hosts. */
const SPREAD_MS = 5_000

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

  async 'scaling in and out'(): Promise<void> {
    const cluster = this.#cluster
    const servers = cluster.options.servers!
    const fewer = 1 + this.#site.random.below(servers - 1)
    const [staying, going] = [this.#servers.slice(0, fewer), this.#servers.slice(fewer)]
    const cutsPower = this.#site.allowed(['power cut']).length > 0 && this.#site.random.chance(0.5)
    await this.#site.watch(async () => {
      cluster.configure({ servers: fewer })
      // An orchestrator gives the new value to all servers. The group then has room for only one beyond that value.
      const rollsAll = this.#site.random.chance(0.5) && (going.length === 1 || !limitsVoters(cluster.options))
      await this.#roll(rollsAll ? this.#servers : staying)
      // The highest stated value applies, also that of a member without a log.
      await this.#roll(
        cluster.hosts.filter(host => !this.#servers.includes(host) && cluster.process(host)!.options.voter !== false),
      )
      for (const hosts of this.#site.random.chance(0.5) ? [going] : going.map(host => [host])) await this.#retire(hosts)
    })
    if (cutsPower) await this.#cutPower('none')
    await this.#site.watch(async () => {
      cluster.configure({ servers })
      await this.#add(going)
      await this.#roll(staying)
    })
  }

  'surge deployment'(): Promise<void> {
    const successors = this.#servers.map(successorOf)
    return this.#site.watch(async () => {
      await this.#replace(this.#servers, successors)
      await this.#replace(successors, this.#servers)
    })
  }

  /** All servers but one seem lost for good. They return after all, and their network comes up late. */
  async 're-form'(): Promise<void> {
    const cluster = this.#cluster
    const [survivor, ...lost] = this.#servers
    // The old servers may return before all of them have been replaced.
    const successors = lost.map(successorOf).slice(this.#site.random.pick([0, 1, 1]))
    // A re-form loses what the survivor lacks, and one that has just rejoined is still catching up.
    await cluster.mustSettle({ calmMs: CALM_MS })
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
      await cluster.sim.run(this.#site.random.pick([0, 1_000, 1_000]))
      connect()
      const isSettled = (): boolean => cluster.isInOneView || this.#isFullAt(survivor)
      const awaitOld = (): Promise<void> =>
        this.#until('the old servers have not joined', isSettled, ms => cluster.sim.run(ms))
      for (const successor of successors) {
        await awaitOld()
        await this.#retire([successor])
      }
      await awaitOld()
    })
  }

  /** Whether only that host's group has a quorum, and has no place for another server. */
  #isFullAt(host: string): boolean {
    const cluster = this.#cluster
    const { lineage } = cluster.process(host)!.group!.view
    const working = serversOf(cluster).flatMap(each => cluster.process(each)!.group ?? [])
    const lineages = working.filter(({ hasQuorum }) => hasQuorum).map(({ view }) => view.lineage)
    const isFull = limitsVoters(cluster.options) && lineages.length > cluster.options.servers!
    return isFull && lineages.every(each => each === lineage)
  }

  /** One server holds a lock while the others restart, perhaps with a higher timeout. Then its only partner stalls. */
  maintenance(): Promise<void> {
    const cluster = this.#cluster
    const [holder, partner, ...others] = this.#servers
    const raisesTimeout = this.#site.random.chance(0.5)
    const maintain = async (): Promise<void> => {
      if (raisesTimeout) cluster.configure({ failureTimeoutMs: RAISED_TIMEOUT_MS })
      await this.#roll([partner, ...others])
      if (!raisesTimeout) return
      const away = others.slice(0, (this.#servers.length - 1) >> 1)
      await this.#retire(away)
      await this.#site.work(1_000)
      cluster.pause(partner, PARTNER_STALL_MS)
      await this.#site.work(PARTNER_STALL_MS + 1_000)
      await this.#add(away)
    }
    return this.#site.watch(() => cluster.locks.holding(cluster.process(holder)!, maintain))
  }

  'power cut'(): Promise<void> {
    return this.#cutPower(this.#site.random.pick(['a deaf server', 'a deaf server', 'slow disks'] as const))
  }

  /** Each server's host runs a second one, which takes `quorumMin`. Two hosts lose power, one after the other. */
  'shared hosts'(): Promise<void> {
    const cluster = this.#cluster
    for (const host of this.#servers) cluster.sim.shareAddress(successorOf(host), host)
    const { hasFurtherVoters } = cluster.options
    return this.#site.watch(async () => {
      cluster.configure({ hasFurtherVoters: true })
      await this.#add(this.#servers.map(successorOf))
      for (const host of this.#servers.slice(0, 2)) {
        await this.#site.work(SPREAD_MS)
        cluster.crash([host, successorOf(host)], { losesPower: true })
        await this.#site.work(4_000)
        await this.#add([host, successorOf(host)])
      }
      await this.#retire(this.#servers.map(successorOf))
      cluster.configure({ hasFurtherVoters })
    })
  }

  /** All hosts lose power just as a lock is granted. They restart despite the obstacle, and grant it again. */
  async #cutPower(obstacle: 'none' | 'a deaf server' | 'slow disks'): Promise<void> {
    const cluster = this.#cluster
    const [holder, deaf] = this.#servers
    const process = cluster.process(holder)!
    let cut: Promise<void> | undefined
    // The second token counts these messages, which the disks may lose.
    await cluster.locks.holding(process, async () => {
      cut = cluster.locks.holding(process, () => cluster.crash(cluster.hosts, { losesPower: true }))
      await cluster.sim.run(100)
      for (let i = 0; i < 100; i++) probeChannelOf(process).offer('')
    })
    await cut
    cluster.note(`all hosts restart; obstacle: ${obstacle}`)
    if (obstacle === 'a deaf server') cluster.deafen(deaf)
    // Opening a log syncs each of its segments, so the disks turn slow only afterwards.
    const connect = cluster.sim.partition(...cluster.hosts.map(host => [host]))
    cluster.start()
    await cluster.sim.runUntil(() => cluster.processes.every(({ isLaunched }) => isLaunched))
    connect()
    const repair = cluster.slowDisks(obstacle === 'slow disks' ? cluster.hosts : [], SLOW_DISK_MS)
    const msMax = RESTART_MS * (obstacle === 'slow disks' ? cluster.hosts.length : 1)
    await this.#site.watch(async () => {
      for (let ms = 0; ms <= msMax && !cluster.isReady(holder); ms += LOOK_MS) await cluster.sim.run(LOOK_MS)
    }, msMax)
    repair()
    cluster.heal()
    await this.#until(`${holder} has not joined`, () => cluster.isReady(holder))
    await cluster.locks.holding(cluster.process(holder)!)
  }

  /**
   * Starts the new servers, and stops the old ones when the new ones pass the readiness check. It replaces one at a
   * time, unless the group has room for all.
   */
  async #replace(old: readonly string[], added: readonly string[]): Promise<void> {
    const surge = limitsVoters(this.#cluster.options) ? 1 : old.length
    for (let i = 0; i < old.length; i += surge) {
      const hosts = added.slice(i, i + surge)
      await this.#add(hosts)
      const hasQuorum = (host: string): boolean => this.#cluster.process(host)?.group?.hasQuorum === true
      await this.#until(`${hosts.join(' ')} have no quorum`, () => hosts.every(hasQuorum))
      await this.#retire(old.slice(i, i + surge))
    }
  }

  async #roll(hosts: readonly string[]): Promise<void> {
    for (const host of hosts) {
      await this.#site.stop([host])
      await this.#add([host])
    }
  }

  async #add(hosts: readonly string[]): Promise<void> {
    const cluster = this.#cluster
    cluster.note(`the operator starts ${hosts.join(' ')}`)
    cluster.start(hosts)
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
