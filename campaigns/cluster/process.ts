import { pino } from 'pino'
import type { NetworkPort, Ports } from '../../src/base/ports.js'
import type { Group } from '../../src/group/group.js'
import { openGroup } from '../../src/group/open-group.js'
import type { JoinOptions } from '../../src/runtime/join-options.js'
import { type Release, THIS_RELEASE } from '../../src/sim/release.js'
import type { SimNetworkPort } from '../../src/sim/sim-network.js'
import type { CrashOptions, Simulation } from '../../src/sim/simulation.js'
import { hash32 } from '../../src/wire/checksum.js'
import { rotating, rotatingNetwork } from '../rotation.js'
import type { ClientBarriers } from './client-barriers.js'
import type { LossAuditor } from './loss-auditor.js'
import { type DeployedOptions, joinOptionsOf } from './options.js'

/** The code of a workload in one process. */
export interface Application {
  /** What it still waits for, such as "waits for 2 calls". The cluster is not settled until this is undefined. */
  readonly unfinished?: string | undefined
  /** Whether it has joined, and opened what it uses. */
  readonly isReady?: boolean
  /** Leaves the group, and records a failure to do so. Default: `process.leave()`. */
  leave?(): void
  onPaused?(ms: number, how: 'pause' | 'suspend'): void
  /** A rejecting firewall divides the hosts, and this one is inside it or outside. */
  onWalledOff?(id: number, isInside: boolean): void
  /**
   * Called when its process has ended.
   * @param how  the cause, such as "killed"
   */
  onStopped?(how: string): void
}

/** What the processes of one cluster share. */
export interface ClusterSite {
  readonly sim: Simulation
  readonly group: string
  readonly sharesClock?: boolean | undefined
  /** The hosts that the cluster has added as clients. */
  readonly clients: string[]
  readonly barriers: ClientBarriers | undefined
  readonly losses: LossAuditor
  readonly foundings: { watch(process: HostProcess, port: SimNetworkPort): void }
  /** For the processes that start from now on. */
  options: DeployedOptions
}

const CLIENT: JoinOptions = { voter: false, log: undefined }
const CLOCK_OFFSET_MS_MAX = 120_000

/** Faults cause warnings, such as those about late packets with another secret. */
const SILENT = pino({ enabled: false }, { write() {} })

/** One run of an application on a host, from its start until it is killed or has left. */
export class HostProcess {
  readonly host: string
  /** The host and the number of its start, such as `b#2`, as in the trace. */
  readonly id: string
  readonly release: Release
  /** The option `servers` of the deployment when this process started. */
  readonly servers: number | undefined
  /** Undefined until the process has joined. */
  group: Group | undefined
  /** The options with which the process has joined. */
  options: JoinOptions = {}
  isRunning = true
  isLeaving = false
  /** Whether its log is open, if it has one, and its member runs. */
  isLaunched = false
  readonly #site: ClusterSite
  readonly #onStop: (how: string) => void
  /** Whether the simulation knows this process. It still does after the member has left. */
  #hasLife = false
  #resumeMs = 0

  constructor(host: string, nth: number, release: Release, site: ClusterSite, onStop: (how: string) => void) {
    this.host = host
    this.id = `${host}#${nth}`
    this.release = release
    this.servers = site.options.servers
    this.#site = site
    this.#onStop = onStop
    site.sim.faults.end(`process ${host}`)
  }

  /** Whether it runs the older build. */
  get isOld(): boolean {
    return this.release !== THIS_RELEASE
  }

  /** Whether it can never vote: it has `voter: false`, or its `servers` lists only other names. */
  get isClient(): boolean {
    const { voter, servers, name } = this.options
    return voter === false || (Array.isArray(servers) && !servers.includes(name))
  }

  /** Whether it can make a call now: it has joined, and is neither paused nor leaving. */
  get isActive(): boolean {
    return this.group !== undefined && this.isRunning && !this.isLeaving && this.#site.sim.nowMs >= this.#resumeMs
  }

  /**
   * Joins the cluster's group without advancing simulated time. The member has the name of the host, unless `own` gives
   * one.
   * @param own  options that add to those of the cluster, or override them
   * @param open  replaces `openGroup` in a cluster without a secret
   * @param tap  may wrap the ports, to watch the member
   */
  async join(
    own: JoinOptions = {},
    open: typeof openGroup = this.release.openGroup,
    tap = (ports: Ports): Ports => ports,
  ): Promise<Group> {
    const { sim, options: cluster } = this.#site
    const untapped = cluster.sealed ? rotating(sim, this.release, () => this.isRunning) : open
    return this.#join(own, (group, given, ports) => untapped(group, given, tap(ports)))
  }

  /**
   * Like `join` with the current release, but through a port that sees plain packets even if the cluster has a secret.
   */
  joinThrough(
    own: JoinOptions,
    portOf: (group: string, options: JoinOptions, ports: Ports) => NetworkPort,
  ): Promise<Group> {
    const { sim, options: cluster } = this.#site
    return this.#join(own, (group, given, ports) => {
      const network = cluster.sealed ? rotatingNetwork(sim, group, ports, () => this.isRunning) : ports.network
      return openGroup(group, given, { ...ports, network: portOf(group, given, { ...ports, network }) })
    })
  }

  async #join(own: JoinOptions, opener: typeof openGroup): Promise<Group> {
    const { sim, group: name, options: cluster, losses, foundings, clients, barriers } = this.#site
    const { logger = SILENT, ...stated } = joinOptionsOf(cluster, {
      ...own,
      ...(clients.includes(this.host) && CLIENT),
    })
    const options = { name: this.host, ...stated, logger: losses.listen(this.id, logger) }
    this.options = options
    this.#hasLife = true
    // `peers` lists the hosts of the servers.
    if (cluster.peers && options.voter !== false) sim.dns.list(this.host)
    else sim.dns.unlist(this.host)
    if (options.voter === false) barriers?.add(this.host)
    // Without logs, only the clocks keep tokens rising when all members restart.
    if (options.log !== undefined && !this.#site.sharesClock) this.#skewClock()
    const group = await sim.launch(this.host, name, options, (group, given, ports) => {
      this.isLaunched = true
      foundings.watch(this, ports.network as SimNetworkPort)
      return opener(group, given, ports)
    })
    this.group = group
    losses.attach(this.id, group)
    // The application first gets the results of its last calls.
    group.on('left', () => sim.at(sim.nowMs + 1, () => this.#stop('has left')))
    return group
  }

  #skewClock(): void {
    const { sim } = this.#site
    const aheadMs = (hash32(Buffer.from(`${sim.seed} ${this.id}`)) >>> 0) % CLOCK_OFFSET_MS_MAX
    sim.setClock(this.host, aheadMs)
    sim.faults.begin(`process ${this.host}`, `clock of ${this.id} ahead by ${aheadMs} ms`)
  }

  /** Leaves gracefully. The process ends once it has left. */
  leave(): Promise<void> {
    if (!this.isLeaving) this.#site.sim.faults.begin(`process ${this.host}`, `leave of ${this.id}`)
    this.isLeaving = true
    return this.group!.leave()
  }

  /** Kills the process. It has no effect on one that was killed before. */
  kill(options: CrashOptions = {}, how = options.losesPower ? 'power cut' : 'killed'): void {
    if (this.isRunning)
      this.#noteCrash(options.isSilent && !options.losesPower ? `${how}, and its host is silent` : how)
    this.#stop(how)
    if (this.#hasLife) this.#site.sim.crash(this.host, options)
    this.#hasLife = false
  }

  /** A crash ends the other faults of the process, and lasts until the host starts the next one. */
  #noteCrash(how: string): void {
    const { faults } = this.#site.sim
    faults.end(`process ${this.host}`)
    faults.begin(`process ${this.host}`, `crash of ${this.id} (${how})`)
  }

  pause(ms: number, how: 'pause' | 'suspend' = 'pause'): void {
    const { sim } = this.#site
    this.#resumeMs = Math.max(this.#resumeMs, sim.nowMs + ms)
    sim[how](this.host, ms)
  }

  /** Sleeps on a timer of this process, which does not fire during a pause. */
  async sleep(ms: number): Promise<void> {
    const { sim } = this.#site
    await sim.sleep(ms)
    while (sim.nowMs < this.#resumeMs) await sim.sleep(this.#resumeMs - sim.nowMs + 1)
  }

  #stop(how: string): void {
    if (!this.isRunning) return
    this.isRunning = false
    this.#onStop(how)
  }
}
