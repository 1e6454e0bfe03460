import type { Release } from '../../../src/sim/release.js'
import type { SimDisk } from '../../../src/sim/sim-disk.js'
import type { Simulation } from '../../../src/sim/simulation.js'
import { SimCluster } from '../../cluster/cluster.js'
import { noteDiskState } from '../../cluster/faults.js'
import { type ClusterOptions, majorityOf, namesOf } from '../../cluster/options.js'
import type { HostProcess } from '../../cluster/process.js'
import { OutageApplication, type OutageStage } from './application.js'
import { type HostRole, OutageHistory, type OutageObservation, type OutageRecord, votes } from './history.js'
import type { OutagePlan } from './plan.js'

/** A machine, its disk, and the service on it. */
export interface OutageHost {
  readonly name: string
  readonly role: HostRole
  isOn: boolean
  /** Whether a supervisor restarts its process whenever that ends. */
  isEnabled: boolean
  /** The number of disks that it has had. */
  disks: number
  diskState: OutageRecord<'disk'>['state']
  /** Whether its log may have nothing from the group. */
  isBlank: boolean
  /** Its latest process, which may have ended, and when that began. */
  last?: { readonly process: HostProcess; readonly startMs: number }
}

/** How long the supervisor waits before it restarts a process. */
const RESTART_MS = 1_000
/** `leave` gives up after 5 s, but not while it hands over its states. */
const LEAVE_MS = 8_000

/**
 * The hosts of one run, and what can happen to them. It records each change, and never calls `reform` or `acceptLoss`.
 */
export class Deployment {
  readonly plan: OutagePlan
  readonly cluster: SimCluster<OutageApplication>
  readonly sim: Simulation
  readonly #entries: OutageRecord[] = []
  readonly #hosts = new Map<string, OutageHost>()
  #added = 0
  #isHealthy = true

  constructor(seed: number, options: ClusterOptions, plan: OutagePlan) {
    const { servers, hasWitness, hasFurtherVoters, latencyMs, reusesPorts } = plan
    const deployed = { ...options, hasFurtherVoters }
    const stage: OutageStage = { plan, calls: 0, record: (process, observation) => this.note(observation, process) }
    this.plan = plan
    this.cluster = new SimCluster(seed, deployed, {
      group: 'shop',
      hosts: namesOf(servers),
      run: process => {
        const host = this.#hosts.get(process.host)!
        return new OutageApplication(process, host.role, this.#dirOf(host), stage)
      },
      network: { latencyMs, reusesPorts },
    })
    this.sim = this.cluster.sim
    for (let i = 1; i <= servers; i++) this.add(hasWitness && i === servers ? 'witness' : this.serverRole)
  }

  get serverRole(): HostRole {
    return this.plan.isServed ? 'witness' : 'server'
  }

  get history(): OutageHistory {
    return new OutageHistory(this.plan, this.#entries)
  }

  /** The hosts that have not been retired. */
  get hosts(): OutageHost[] {
    return [...this.#hosts.values()]
  }

  get voters(): OutageHost[] {
    return this.hosts.filter(votes)
  }

  /** Whether one more empty log is safe. Enough of them found a second history, which the rules cannot prevent. */
  get takesBlankDisk(): boolean {
    const { hasLogs, size, servers } = this.plan
    const stakeholders = size === 'servers' ? servers : majorityOf(servers)
    return !hasLogs || this.voters.filter(({ isBlank }) => isBlank).length + 1 < stakeholders
  }

  application({ name }: OutageHost): OutageApplication | undefined {
    return this.cluster.application(name)
  }

  note(observation: OutageObservation, process = 'sim'): void {
    this.#entries.push(this.cluster.observe(process, observation))
  }

  /** Adds a host with a new name and address. Its process does not run yet. */
  add(role: HostRole): OutageHost {
    const name = namesOf(++this.#added).at(-1)!
    const host: OutageHost = { name, role, isOn: true, isEnabled: false, disks: 1, diskState: 'working', isBlank: true }
    this.#hosts.set(name, host)
    return host
  }

  /** Removes a host whose process has ended. The host stays as it is, up or down. */
  retire({ name }: OutageHost): void {
    this.#hosts.delete(name)
    this.cluster.remove(name)
  }

  /** @param release  the release to run. Default: the one that the host has, or an upgrade */
  start(host: OutageHost, release?: Release): void {
    this.power(host, true)
    host.isEnabled = true
    if (this.application(host) !== undefined) return
    this.cluster.start([host.name], release)
    host.last = { process: this.cluster.process(host.name)!, startMs: this.sim.nowMs }
  }

  /** Restarts the processes that have ended by themselves. */
  supervise(delayMs = RESTART_MS): void {
    for (const host of this.hosts)
      if (host.isEnabled && this.sim.nowMs - host.last!.startMs >= delayMs) this.start(host)
  }

  /** Kills the process. The host stays up, and refuses packets. */
  kill(host: OutageHost): void {
    host.isEnabled = false
    host.last?.process.kill()
  }

  /** Stops the processes as a service manager does: they leave, and are killed if that takes too long. */
  async stop(hosts: readonly OutageHost[]): Promise<void> {
    const isLeaving = (host: OutageHost) => this.application(host)?.process.isLeaving
    for (const host of hosts) {
      host.isEnabled = false
      this.application(host)?.leave()
      if (!isLeaving(host)) this.kill(host)
    }
    for (let ms = 0; ms < LEAVE_MS && hosts.some(isLeaving); ms += 20) await this.sim.run(20)
    for (const host of hosts) this.kill(host)
  }

  /** A host that is down is silent, and its disk keeps only what was synced. */
  power(host: OutageHost, isOn: boolean): void {
    if (host.isOn === isOn) return
    host.isOn = isOn
    if (!isOn) {
      host.isEnabled = false
      host.last?.process.kill({}, 'power cut')
      if (this.#dirOf(host) !== undefined) this.#diskOf(host).cut()
    }
    this.sim.power(host.name, isOn)
    if (isOn) this.sim.faults.end(`power ${host.name}`)
    else this.sim.faults.begin(`power ${host.name}`, `host ${host.name} is off`)
    this.note({ type: 'power', host: host.name, isOn })
  }

  setDisk(host: OutageHost, state: OutageHost['diskState']): void {
    if (host.diskState === state) return
    const disk = this.#diskOf(host)
    host.diskState = state
    disk.bytesMax = state === 'full' ? [...disk.files.values()].reduce((sum, { length }) => sum + length, 0) : Infinity
    if (state === 'hung') disk.hang()
    else disk.resume()
    noteDiskState(this.sim, host.name, state)
    this.note({ type: 'disk', disk: `${host.name}/${this.#dirOf(host)}`, state })
  }

  /** The host goes down, and gets an empty disk. */
  loseDisk(host: OutageHost): void {
    this.power(host, false)
    noteDiskState(this.sim, host.name, 'working')
    this.sim.faults.strike(`loss of the disk ${host.name}/${this.#dirOf(host)}`)
    host.disks++
    host.diskState = 'working'
    host.isBlank = true
  }

  /** Must be called before each fault of the network. */
  disturb(): Simulation {
    if (this.#isHealthy) this.note({ type: 'network', isHealthy: false })
    this.#isHealthy = false
    return this.sim
  }

  heal(): void {
    for (const application of this.cluster.applications) application.noteEndpoint()
    this.sim.heal()
    if (!this.#isHealthy) this.note({ type: 'network', isHealthy: true })
    this.#isHealthy = true
  }

  #dirOf(host: OutageHost): string | undefined {
    return this.plan.hasLogs && votes(host) ? `log${host.disks}` : undefined
  }

  #diskOf(host: OutageHost): SimDisk {
    return this.sim.disk(host.name, this.#dirOf(host)!)
  }
}
