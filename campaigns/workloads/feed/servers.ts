import { THIS_RELEASE } from '../../../src/sim/release.js'
import type { SimDisk } from '../../../src/sim/sim-disk.js'
import type { SimCluster } from '../../cluster/cluster.js'
import type { HealthCheck } from './history.js'
import type { RetentionModel } from './retention-model.js'

interface Server {
  readonly name: string
  /** Each directory is a disk of its own. */
  readonly dir: string
}

const LOOK_MS = 20
/** A member that was excluded several times waits for up to 30 s. */
const WAIT_MS_MAX = 45_000

/** The operator's inventory of the hosts with a log, and their health checks. */
export class Servers {
  readonly healthChecks: HealthCheck[] = []
  readonly #cluster: SimCluster
  readonly #retention: RetentionModel
  /** By host. */
  readonly #servers: Map<string, Server>
  /** How many hosts and disks have been bought. */
  #purchases = 0

  constructor(cluster: SimCluster, hosts: readonly string[], retention: RetentionModel) {
    this.#cluster = cluster
    this.#retention = retention
    this.#servers = new Map(hosts.map(name => [name, { name, dir: 'log' }]))
  }

  get hosts(): string[] {
    return [...this.#servers.keys()]
  }

  /** Whether a member runs the previous release. */
  get isMixed(): boolean {
    return this.#cluster.processes.some(({ isOld }) => isOld)
  }

  on(host: string): Server {
    return this.#servers.get(host)!
  }

  diskOf(host: string): SimDisk {
    return this.#cluster.sim.disk(host, this.on(host).dir)
  }

  /** Starts a server on a new host, and returns that host. @param name  default: a new one */
  add(name?: string): string {
    const host = `new${++this.#purchases}`
    this.#servers.set(host, { name: name ?? host, dir: 'log' })
    this.#cluster.note(`the operator starts ${name ?? host} on ${host}`)
    this.#cluster.start([host], this.isMixed ? undefined : THIS_RELEASE)
    return host
  }

  /** Gives up a host whose process has ended, and returns the name of its server. */
  remove(host: string): string {
    const { name } = this.on(host)
    this.#cluster.sim.faults.strike(`loss of the host ${host}`)
    this.#cluster.remove(host)
    this.#servers.delete(host)
    return name
  }

  /** Gives a stopped server an empty disk. */
  replaceDisk(host: string): void {
    this.#cluster.sim.faults.strike(`loss of the disk of ${host}`)
    this.#servers.set(host, { ...this.on(host), dir: `log${++this.#purchases}` })
  }

  async untilJoined(hosts: readonly string[]): Promise<void> {
    for (const host of hosts) await this.#until(`${host} has not joined`, () => this.#cluster.isReady(host))
  }

  /** Waits until `/healthz` would answer "ok" on each host, and notes what history it has then. */
  async untilHealthy(hosts: readonly string[] = this.hosts): Promise<void> {
    const cluster = this.#cluster
    for (const host of hosts) {
      await this.#until(`${host} is not healthy`, () => this.#isHealthy(host))
      // The guarantee holds once all members are upgraded.
      if (this.isMixed) continue
      const { id: process, group } = cluster.process(host)!
      const [reach, { expiredUpTo }] = [group!.stats().history?.index ?? 0, this.#retention]
      this.healthChecks.push({ process, atMs: cluster.sim.nowMs, reach, expiredUpTo })
    }
  }

  #isHealthy(host: string): boolean {
    if (!this.#cluster.isReady(host)) return false
    const { group, isOld } = this.#cluster.process(host)!
    return group!.hasQuorum && (isOld || group!.stats().history?.state === 'whole')
  }

  async #until(failure: string, isMet: () => boolean): Promise<void> {
    for (let ms = 0; !isMet(); ms += LOOK_MS) {
      if (ms >= WAIT_MS_MAX) throw new Error(`the operator has waited for ${ms} ms, and ${failure}`)
      await this.#cluster.sim.run(LOOK_MS)
    }
  }
}
