import { PacketLog } from '../../src/sim/account/packet-log.js'
import { traceLinesOf } from '../../src/sim/account/remark.js'
import type { Violation } from '../../src/sim/checkers/index.js'
import { SeededRandom, shuffled } from '../../src/sim/random.js'
import { type Release, THIS_RELEASE } from '../../src/sim/release.js'
import { type CrashOptions, Simulation, type SimulationOptions } from '../../src/sim/simulation.js'
import { BEATING_CLIENTS_VIEW_MAX } from '../../src/wire/topology.js'
import { Congester } from '../congestion.js'
import { lastFaultsOf } from '../last-faults.js'
import type { RunAccount, Verdict } from '../workload.js'
import { type Judgement, judge } from './checker.js'
import { ClientBarriers } from './client-barriers.js'
import { FOUNDING_CHECKERS, FoundingAuditor } from './founding-auditor.js'
import { describe, type Observation, type Recorded } from './history.js'
import { LOCK_CHECKERS, LockAuditor } from './lock-auditor.js'
import { LOSS_CHECKERS, LossAuditor } from './loss-auditor.js'
import { type DeployedOptions, limitsVoters } from './options.js'
import { type Application, type ClusterSite, HostProcess } from './process.js'
import { LAGGARD_CHECKERS, PROGRESS_CHECKERS, ProgressMonitor, type TimedWrite } from './progress.js'
import { Timeline } from './timeline.js'

/** What a workload decides about its cluster. */
export interface ClusterPlan<App extends Application> {
  /** The name of the group. */
  readonly group: string
  /** The hosts at the beginning. None runs until `start` or `settle`. */
  readonly hosts: readonly string[]
  /** Starts the application in a new process. It must call `process.join` at once. */
  run(process: HostProcess): App
  /**
   * What happens to clients in a run with `peers`. They meet `ClientBarriers`, unless they are 'spared'. With 'added',
   * most such runs also get further hosts, which run the application as clients.
   */
  readonly clients?: 'added' | 'spared'
  readonly network?: Omit<SimulationOptions, 'seed'>
  /** By default, each process with a log has its own time of day. */
  readonly sharesClock?: boolean
  /** The guarantee that an unexpected error breaks. Default: 'no-errors'. */
  readonly errorsBreak?: string
}

export interface SettleOptions {
  /** How long the cluster must stay settled. Default: 0. */
  readonly calmMs?: number
  /** Default: 45 s, because a member that was excluded several times waits for up to 30 s. */
  readonly msMax?: number
  /** A further condition. */
  also?(): boolean
}

/** The findings of a workload's own checkers, and its own figures. */
export interface OwnVerdict extends Partial<Judgement> {
  readonly violations: Violation[]
  readonly figures?: Verdict['figures']
}

interface Host<App> {
  release: Release
  starts: number
  /** The host's latest process, which may have ended. */
  process?: HostProcess
  application?: App
}

const LOOK_MS = 50
const DNS_LAGS_MS = [0, 1_000, 5_000]
const ADDED_CLIENTS = [0, 2, 2, 3]
/** With so many clients, they are followers. Such a run takes long, so it is rare. */
export const CROWD = { clients: BEATING_CLIENTS_VIEW_MAX - 1, share: 0.04 }

function drawClients(random: SeededRandom): string[] {
  const length = random.chance(CROWD.share) ? CROWD.clients : random.pick(ADDED_CLIENTS)
  return Array.from({ length }, (_, i) => `client${i + 1}`)
}

/**
 * The hosts of one simulated group. Each runs one process at a time, and keeps its disk in between. The cluster starts,
 * kills and upgrades the processes, gives them the options of the deployment, and knows when they have settled. What
 * they do, and when a `FaultInjector` strikes, is up to the workload.
 */
export class SimCluster<App extends Application = Application> {
  readonly sim: Simulation
  readonly timeline: Timeline
  readonly progress = new ProgressMonitor(this)
  readonly foundings = new FoundingAuditor(this)
  readonly locks: LockAuditor
  readonly losses: LossAuditor
  readonly barriers: ClientBarriers
  readonly timedWrites: TimedWrite[] = []
  /** Whether the run began with `confirm: 'majority'`. */
  readonly usesMajority: boolean
  /** Whether faults of the switch are in effect now. */
  hasCongestion = false
  readonly #plan: ClusterPlan<App>
  readonly #site: ClusterSite
  readonly #hosts = new Map<string, Host<App>>()
  /** The hosts that were removed, and may be added again. */
  readonly #removed = new Map<string, Host<App>>()
  readonly #congester: Congester
  readonly #packets: PacketLog | undefined
  /** A separate generator, so that the draws of the workload do not depend on whether there is an older release. */
  readonly #upgrades: SeededRandom
  #oldStarts = 0

  constructor(seed: number, options: DeployedOptions, plan: ClusterPlan<App>) {
    const { group, network } = plan
    const { peers } = options
    const ofClients = new SeededRandom(seed).fork().fork().fork().fork().fork().fork()
    const clients = peers && plan.clients === 'added' ? drawClients(ofClients) : []
    const hosts = [...plan.hosts, ...clients]
    // With `peers`, a member that restarts takes the listed port again.
    this.sim = new Simulation({ reusesPorts: peers, ...network, peers, seed })
    this.sim.dns.lagMs = new SeededRandom(seed).fork().fork().fork().fork().fork().pick(DNS_LAGS_MS)
    for (const host of plan.hosts) if (peers) this.sim.dns.list(host)
    this.timeline = new Timeline(this.sim)
    this.#packets = options.packets && new PacketLog(this.sim, options.packets)
    if (this.#packets) this.sim.logPackets(this.#packets)
    this.locks = new LockAuditor(this.sim)
    this.losses = new LossAuditor(this.sim)
    this.usesMajority = options.confirm === 'majority'
    this.#plan = plan
    const { sim, losses, foundings } = this
    this.barriers = new ClientBarriers(sim, options, ofClients)
    const barriers = plan.clients === 'spared' ? undefined : this.barriers
    this.#site = { sim, group, options, sharesClock: plan.sharesClock, clients, barriers, losses, foundings }
    this.#congester = new Congester(this.sim, options)
    this.#upgrades = new SeededRandom(seed).fork().fork().fork().fork()
    const old = this.#isUpgrading ? this.some(this.#upgrades, hosts) : hosts
    for (const name of hosts)
      this.#hosts.set(name, { release: (old.includes(name) && options.release) || THIS_RELEASE, starts: 0 })
  }

  get options(): DeployedOptions {
    return this.#site.options
  }

  /** The hosts that should run. */
  get hosts(): string[] {
    return [...this.#hosts.keys()]
  }

  /** The processes that run now. */
  get processes(): HostProcess[] {
    return this.hosts.flatMap(host => this.process(host) ?? [])
  }

  /** The running processes with `voter: false`. */
  get clients(): HostProcess[] {
    return this.processes.filter(({ options }) => options.voter === false)
  }

  /** The applications of the running processes. */
  get applications(): App[] {
    return this.hosts.flatMap(host => this.application(host) ?? [])
  }

  get isCongested(): boolean {
    return this.#congester.isCongested
  }

  get figures(): Record<string, number> {
    const figures = this.#congester.figures
    return this.options.release ? { ...figures, 'processes of the older release': this.#oldStarts } : figures
  }

  /** Whether all hosts are in one view with a quorum and all its voters. */
  get isInOneView(): boolean {
    const { hosts, processes } = this
    return processes.length === hosts.length && processes.every(each => this.#faultOf(each, processes) === undefined)
  }

  /** Applies the checkers of messages, views, losses, foundings and drills. */
  check(): Violation[] {
    return [
      ...this.sim.check(),
      ...judge(LOSS_CHECKERS, this.losses.history(this.processes)).violations,
      ...judge(FOUNDING_CHECKERS, this.foundings.searches).violations,
      ...judge(PROGRESS_CHECKERS, this.progress.periods).violations,
      ...judge(LOCK_CHECKERS, this.locks.tenures).violations,
      ...judge(LAGGARD_CHECKERS, this.timedWrites).violations,
    ]
  }

  /** Awaits the steps of a run, and ends it. `judgeOwn` applies the workload's own checkers. */
  async verdict(steps: Promise<void>, judgeOwn: () => OwnVerdict): Promise<Verdict> {
    const { sim, timeline } = this
    await steps.catch(error => timeline.onFailed('sim', error))
    const { errorsBreak: checker = 'no-errors' } = this.#plan
    const own = judgeOwn()
    const violations = [...timeline.errors.map(error => ({ checker, ...error })), ...own.violations, ...this.check()]
    const figures = { ...own.figures, ...timeline.figures, ...this.figures, ...own.exceptions }
    const account = this.account(violations, 'timeline')
    this.crash(this.hosts)
    return { seed: sim.seed, hash: sim.hash, violations, figures, ...account }
  }

  /**
   * Explains the run up to now, so call it before the last processes are killed.
   * @param form  whether the lines are those of the timeline, or a trace that `parseTrace` reads
   */
  account(violations: readonly Violation[], form: 'timeline' | 'trace'): RunAccount {
    const { sim, timeline } = this
    const remarks = [...sim.faults.remarks, ...(this.#packets?.remarks ?? [])]
    const trace = [...sim.trace]
    const lines = (): string[] => (form === 'trace' ? traceLinesOf(trace, remarks) : timeline.lines(remarks))
    if (violations.length === 0) return { lines }
    return { lines, lastFaults: lastFaultsOf(violations, sim.crashTolerantTrace, sim.faults.spans) }
  }

  /** Adds an observation to the timeline, and returns its entry for a history. */
  observe<All extends Observation>(process: string, observation: All): Recorded<All> {
    this.timeline.note(process, () => describe(observation))
    return { ...observation, atMs: this.sim.nowMs, process }
  }

  /** Changes options of the processes that start from now on. */
  configure(
    change: Pick<DeployedOptions, 'servers' | 'roster' | 'hasFurtherVoters' | 'confirm' | 'failureTimeoutMs'>,
  ): void {
    this.note(`new processes have ${JSON.stringify(change)}`)
    this.#site.options = { ...this.options, ...change }
  }

  /** In a run with `confirm: 'majority'`, switches that off or on again for the processes that start from now on. */
  switchConfirm(): void {
    if (this.usesMajority) this.configure({ confirm: this.options.confirm === 'majority' ? 'all' : 'majority' })
  }

  /** Returns the process that runs on a host, if any. */
  process(host: string): HostProcess | undefined {
    const process = this.#hosts.get(host)?.process
    return process?.isRunning ? process : undefined
  }

  application(host: string): App | undefined {
    return this.process(host) && this.#hosts.get(host)!.application
  }

  /** The `log.dir` of the host's latest process, if it has one. */
  logOf(host: string): string | undefined {
    return this.#hosts.get(host)?.process?.options.log?.dir
  }

  /** Whether the application on that host can make calls. */
  isReady(host: string): boolean {
    return this.process(host)?.isActive === true && this.application(host)!.isReady !== false
  }

  /** Adds a line to the timeline of the run. */
  note(text: string): void {
    this.timeline.note('sim', text)
  }

  /** Lets `ms` pass, and calls `act` at `count` random moments meanwhile. */
  async work(random: SeededRandom, ms: number, count: number, act: () => void): Promise<void> {
    const { sim } = this
    const startMs = sim.nowMs
    const moments = Array.from({ length: count }, () => startMs + random.between(0, ms))
    for (const atMs of moments.sort((a, b) => a - b)) {
      await sim.run(atMs - sim.nowMs)
      act()
    }
    await sim.run(startMs + ms - sim.nowMs)
  }

  /** The hosts in a random order. */
  shuffled(random: SeededRandom, hosts: readonly string[] = this.hosts): string[] {
    return shuffled(random, hosts)
  }

  /** Picks some of the hosts at random: at least one, and not all. */
  some(random: SeededRandom, hosts: readonly string[] = this.hosts): string[] {
    return this.shuffled(random, hosts).slice(1 + random.below(hosts.length - 1))
  }

  /**
   * Starts a process on each of these hosts that has none. A new name adds a host.
   * @param release  the release to install there first
   */
  start(hosts: readonly string[] = this.hosts, release?: Release): void {
    for (const name of hosts) {
      const host = this.#hosts.get(name) ?? this.#add(name)
      if (host.process?.isRunning) continue
      // A process that has left ends only now, so that its application could read its last events.
      host.process?.kill()
      if (host.starts > 0 && this.#isUpgrading && this.#upgrades.chance(0.5)) host.release = THIS_RELEASE
      host.release = release ?? host.release
      host.application = undefined
      host.process = new HostProcess(name, ++host.starts, host.release, this.#site, how =>
        host.application?.onStopped?.(how),
      )
      if (host.process.isOld) this.#oldStarts++
      host.application = this.#plan.run(host.process)
    }
  }

  /** Starts a process on a new host. It is a client if `servers` leaves no vote for it. */
  startFurther(host: string, release?: Release): void {
    if (limitsVoters(this.options)) this.#site.clients.push(host)
    this.start([host], release)
  }

  /** Kills the processes of these hosts. */
  crash(hosts: readonly string[], options: CrashOptions = {}): void {
    for (const host of hosts) this.process(host)?.kill(options)
  }

  /** Pauses the process of a host, unless it is joining, leaving or paused. */
  pause(host: string, ms: number, how: 'pause' | 'suspend' = 'pause'): void {
    const process = this.process(host)
    if (!process?.isActive) return
    this.application(host)!.onPaused?.(ms, how)
    process.pause(ms, how)
  }

  /** Delays each sync of the disks of these hosts. Returns a function that ends this. */
  slowDisks(hosts: readonly string[], delayMs: number): () => void {
    const fault = (host: string): string => `disk of ${host} takes ${delayMs} ms longer to sync`
    const noteEnds = hosts.filter(host => this.logOf(host)).map(host => this.sim.faults.begin('workload', fault(host)))
    this.#delaySyncs(hosts, delayMs)
    return () => {
      this.#delaySyncs(hosts, 0)
      for (const noteEnd of noteEnds) noteEnd()
    }
  }

  #delaySyncs(hosts: readonly string[], delayMs: number): void {
    for (const host of hosts) {
      const dir = this.logOf(host)
      if (dir !== undefined) this.sim.disk(host, dir).syncDelayMs = delayMs
    }
  }

  /** The host can send but not receive, until the cluster heals. */
  deafen(host: string): void {
    for (const other of this.hosts) if (other !== host) this.sim.cut(other, host)
  }

  /**
   * Takes a host out of the cluster for good, unless `start` names it again. Kill its process first, or let it leave.
   */
  remove(name: string): void {
    const host = this.#hosts.get(name)
    if (host !== undefined) this.#removed.set(name, host)
    this.#hosts.delete(name)
    this.sim.dns.unlist(name)
  }

  /** Separates these hosts from the others. Returns a function that ends the partition. */
  partition(side: readonly string[]): () => void {
    return this.sim.partition(side)
  }

  /** In a congested seed, replaces the last faults of the switch by one or two new ones, until `heal`. */
  congest(): void {
    this.hasCongestion = this.isCongested
    this.#congester.strike(this.hosts)
  }

  heal(): void {
    this.hasCongestion = false
    this.losses.sides = []
    this.sim.heal()
  }

  /**
   * Keeps all hosts running, and lets time pass until nothing is `unsettled`. Returns whether that happened in time.
   */
  async settle({ calmMs = 0, msMax = 45_000, also = () => true }: SettleOptions = {}): Promise<boolean> {
    const { sim } = this
    const endMs = sim.nowMs + msMax
    for (let calmLooks = 0; calmLooks === 0 || calmLooks * LOOK_MS < calmMs;) {
      if (calmLooks === 0 && sim.nowMs >= endMs) return false
      this.start()
      await sim.run(LOOK_MS)
      calmLooks = this.unsettled.length === 0 && also() ? calmLooks + 1 : 0
    }
    return true
  }

  /** Like `settle`, but rejects with the reasons if the cluster does not settle. */
  async mustSettle(options: SettleOptions = {}): Promise<void> {
    if (await this.settle(options)) return
    const reasons = this.unsettled.map(({ process, what }) => `${process} ${what}`)
    throw new Error(`the members have not settled: ${reasons.join('; ')}`)
  }

  /**
   * The reasons why the cluster has not settled. It has once all hosts are in one view with a quorum and all its
   * voters, and their applications have finished.
   */
  get unsettled(): Omit<Violation, 'checker'>[] {
    const { processes } = this
    return this.hosts.flatMap(host => {
      const process = this.process(host)
      const what = process ? (this.#faultOf(process, processes) ?? this.application(host)!.unfinished) : 'does not run'
      return what === undefined ? [] : { process: host, what }
    })
  }

  #faultOf({ group, isActive }: HostProcess, processes: readonly HostProcess[]): string | undefined {
    if (group === undefined) return 'has not joined'
    if (!isActive) return 'is paused or leaving'
    if (!group.hasQuorum) return 'has no quorum'
    const { id, members } = group.view
    const incarnations = new Set(members.map(({ incarnation }) => incarnation))
    const isWhole = processes.every(({ group }) => group?.view.id === id && incarnations.has(group.self.incarnation))
    if (!isWhole || members.length !== processes.length)
      return `is in view ${id} of ${members.map(({ name }) => name).join(' ')}`
    const voters = members.filter(({ voter }) => voter).length
    return voters < this.#votersOf(processes) ? `is in a view with only ${voters} voters` : undefined
  }

  /** How many of these processes must vote. In a group with logs, only members with a log can. */
  #votersOf(processes: readonly HostProcess[]): number {
    const { votersMax = Infinity, servers = Infinity } = this.options
    const able = processes.filter(({ isClient }) => !isClient)
    const logged = able.filter(({ options }) => options.log !== undefined)
    const places = logged.length > 0 || limitsVoters(this.options) ? servers : Infinity
    return Math.min(logged.length || able.length, votersMax, places)
  }

  get #isUpgrading(): boolean {
    return this.options.release !== undefined && this.options.upgrade !== false
  }

  #add(name: string): Host<App> {
    const { release, upgrade } = this.options
    const isOld = upgrade === false || (this.#isUpgrading && this.#upgrades.chance(0.5))
    const host = this.#removed.get(name) ?? { release: (isOld && release) || THIS_RELEASE, starts: 0 }
    this.#hosts.set(name, host)
    return host
  }
}
