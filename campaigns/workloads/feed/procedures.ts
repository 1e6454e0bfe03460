import { type OpenBackup, openWholeBackup } from '../../../src/log/backup/reader.js'
import { restore } from '../../../src/log/backup/restore.js'
import { copyStoppedLog } from '../../../src/log/backup/stopped.js'
import { type ReformOptions, reform } from '../../../src/log/reform.js'
import { checkRestoreOptions } from '../../../src/runtime/restore-options.js'
import type { SeededRandom } from '../../../src/sim/random.js'
import { THIS_RELEASE } from '../../../src/sim/release.js'
import type { SimCluster } from '../../cluster/cluster.js'
import type { Exemption } from '../../cluster/faults.js'
import { limitsVoters } from '../../cluster/options.js'
import type { PublishCall } from './history.js'
import type { LogModel } from './log-model.js'
import type { Servers } from './servers.js'

/** Those of docs/operations/procedures.md that concern the history. */
export const PROCEDURES = [
  'new disks',
  'new disks in haste',
  'new machines',
  'move with the logs',
  'move to new servers',
  'scaling',
  'backup and restore',
  're-form',
] as const
export type Procedure = (typeof PROCEDURES)[number]

/** What the procedures need of a run. */
export interface ProcedureSite {
  readonly cluster: SimCluster
  readonly random: SeededRandom
  readonly servers: Servers
  readonly model: LogModel
  readonly publications: readonly PublishCall[]
  /** Lets time pass while the applications make calls. */
  work(ms: number): Promise<void>
  /** Stops processes as a service manager does. */
  stop(hosts: readonly string[]): Promise<void>
  resumeConsumers(): void
}

interface Backup {
  readonly backup: OpenBackup
  /** It must have the messages up to this index. */
  readonly keptUpTo: number
}

/** Long enough for the others to exclude a silent member, and to go on without it. */
const ABSENCE_MS = 3_000

/** An operator who begins with healthy servers, and takes no care of the consumers. */
export class Procedures implements Record<Procedure, () => Promise<void>> {
  readonly #site: ProcedureSite
  readonly #cluster: SimCluster
  readonly #random: SeededRandom
  readonly #servers: Servers

  constructor(site: ProcedureSite) {
    this.#site = site
    this.#cluster = site.cluster
    this.#random = site.random
    this.#servers = site.servers
  }

  get exemptions(): Exemption<Procedure>[] {
    const { servers, votersMax, upgrade } = this.#cluster.options
    return [
      {
        faults: ['new disks', 'new disks in haste', 'new machines'],
        when: servers! < 3,
        because: 'the others must be a majority',
      },
      { faults: ['scaling'], when: votersMax !== undefined, because: 'no further server could vote' },
      {
        faults: ['backup and restore', 're-form'],
        when: upgrade === false,
        because: 'the tools write logs for this release',
      },
    ]
  }

  async 'new disks'(): Promise<void> {
    for (const host of this.#oneOrAll) {
      await this.#replaceDisk(host)
      await this.#untilHealthy([host])
    }
  }

  /** The operator does not wait for the history. Its last holder is away for a while, just as the consumers return. */
  async 'new disks in haste'(): Promise<void> {
    const [holder, ...others] = this.#all
    for (const host of others) {
      await this.#replaceDisk(host)
      await this.#servers.untilJoined([host])
    }
    this.#cluster.crash([holder], { losesPower: this.#random.chance(0.5) })
    this.#site.resumeConsumers()
    await this.#site.work(ABSENCE_MS)
    this.#cluster.start([holder])
    await this.#untilHealthy(others)
  }

  async 'new machines'(): Promise<void> {
    for (const host of this.#oneOrAll) {
      this.#cluster.crash([host], { losesPower: true })
      await this.#untilHealthy([this.#servers.add(this.#servers.remove(host))])
    }
  }

  async 'move with the logs'(): Promise<void> {
    for (const host of this.#all) await this.#restart(host, () => this.#cluster.sim.move(host))
  }

  /** One server at a time, unless the group has followers. An old one may leave as soon as the new one has joined. */
  async 'move to new servers'(): Promise<void> {
    const old = this.#all
    for (const leavers of limitsVoters(this.#cluster.options) ? old.map(host => [host]) : [old]) {
      const added = leavers.map(() => this.#servers.add())
      await (this.#random.chance(0.3) ? this.#untilHealthy(added) : this.#servers.untilJoined(added))
      await this.#retire(leavers)
    }
    await this.#untilHealthy(this.#servers.hosts)
  }

  /** Adds two servers, and then removes two of the old ones. */
  async scaling(): Promise<void> {
    const servers = this.#cluster.options.servers!
    const old = this.#all
    this.#cluster.configure({ servers: servers + 2 })
    const added: string[] = []
    while (added.length < 2) {
      added.push(this.#servers.add())
      await this.#untilHealthy(added.slice(-1))
    }
    for (const host of old) await this.#restart(host)
    this.#cluster.configure({ servers })
    for (const host of [...added, ...old.slice(2)]) await this.#restart(host)
    await this.#retire(old.slice(0, 2))
  }

  async 'backup and restore'(): Promise<void> {
    const [cluster, servers] = [this.#cluster, this.#servers]
    const [source, ...others] = this.#all
    const { backup, keptUpTo } = await (this.#random.chance(0.7) ? this.#backUpRunning(source) : this.#backUpStopped())
    cluster.crash(servers.hosts, { losesPower: true })
    for (const host of servers.hosts) servers.replaceDisk(host)
    await this.#site.work(ABSENCE_MS)
    this.#forfeitAfter(keptUpTo)
    const { group, terms } = checkRestoreOptions({}, backup.summary.group, backup.view)
    const log = await cluster.sim.until(
      servers.diskOf(source).open({ group, salt: this.#random.next(), sync: 'never' }),
    )
    await cluster.sim.until(restore(backup, log, { ...this.#tool, terms }))
    cluster.note(`the operator has restored the messages up to ${backup.summary.index} on ${source}`)
    cluster.start([source], THIS_RELEASE)
    await this.#site.work(300)
    cluster.start(others)
    await this.#untilHealthy([source, ...others])
  }

  /** All servers but one are lost. That one may have been cut off, and have missed the last messages. */
  async 're-form'(): Promise<void> {
    const [cluster, servers, random] = [this.#cluster, this.#servers, this.#random]
    const [survivor, ...lost] = this.#all
    if (random.chance(0.7)) cluster.partition([survivor])
    await this.#site.work(random.pick([100, ABSENCE_MS]))
    cluster.crash(lost, { losesPower: true })
    const names = lost.map(host => servers.remove(host))
    await this.#site.work(ABSENCE_MS)
    cluster.heal()
    await this.#site.work(300)
    const { log } = this.#site.model
    this.#forfeitAfter(this.#site.model.continueFrom(survivor), log)
    cluster.note(`the operator re-forms the group at ${survivor}`)
    if (random.chance(0.7)) cluster.process(survivor)!.group!.reform()
    else {
      cluster.crash([survivor])
      const disk = servers.diskOf(survivor).mount()
      await cluster.sim.until(reform(disk, disk.timer, this.#tool))
      cluster.start([survivor], THIS_RELEASE)
    }
    await this.#site.work(300)
    await this.#untilHealthy([survivor, ...names.map(name => servers.add(name))])
  }

  get #all(): string[] {
    return this.#cluster.shuffled(this.#random, this.#servers.hosts)
  }

  get #oneOrAll(): string[] {
    return this.#random.chance(0.3) ? this.#all.slice(0, 1) : this.#all
  }

  get #tool(): ReformOptions {
    const { clock } = this.#cluster.clients[0].group!.internals
    return { random: () => this.#random.next(), timeOfDayMs: clock.timeOfDay() }
  }

  /** The index of the last message whose durable `publish` has resolved. */
  get #confirmedUpTo(): number {
    const { model, publications } = this.#site
    const isConfirmed = ({ isDurable, outcome }: PublishCall): boolean => isDurable && outcome === 'resolved'
    return model.log.findLast(({ number }) => isConfirmed(publications[number]))?.index ?? 0
  }

  /** The group keeps working, during the backup and after it. */
  async #backUpRunning(host: string): Promise<Backup> {
    const cluster = this.#cluster
    const keptUpTo = this.#confirmedUpTo
    const backup = await this.#save(cluster.clients[0].group!.internals.backupFrom(this.#servers.on(host).name))
    await this.#site.work(this.#random.pick([20, 500]))
    return { backup, keptUpTo }
  }

  /** The operator picks the most recent log. */
  async #backUpStopped(): Promise<Backup> {
    const servers = this.#servers
    const keptUpTo = this.#confirmedUpTo
    this.#cluster.crash(servers.hosts)
    const backups: OpenBackup[] = []
    for (const host of servers.hosts) {
      const disk = servers.diskOf(host).mount()
      backups.push(await this.#save(copyStoppedLog(disk, this.#tool.timeOfDayMs)))
      await disk.release()
    }
    return { backup: backups.toSorted((a, b) => b.summary.index - a.summary.index)[0], keptUpTo }
  }

  async #save(source: AsyncIterable<Uint8Array>): Promise<OpenBackup> {
    const chunks: Uint8Array[] = []
    async function write(): Promise<void> {
      for await (const chunk of source) chunks.push(Buffer.from(chunk))
    }
    async function* read(): AsyncGenerator<Uint8Array> {
      yield* chunks
    }
    await this.#cluster.sim.until(write())
    return openWholeBackup(read(), 'the backup')
  }

  /** The messages after that index may be lost. Those that are still being published must be published again. */
  #forfeitAfter(keptUpTo: number, log = this.#site.model.log): void {
    for (const { index, number } of log) {
      const publication = this.#site.publications[number]
      if (index > keptUpTo && publication.outcome === 'resolved') publication.isForfeit = true
    }
  }

  async #replaceDisk(host: string): Promise<void> {
    if (this.#random.chance(0.5)) await this.#site.stop([host])
    else this.#cluster.crash([host], { losesPower: true })
    this.#servers.replaceDisk(host)
    this.#cluster.start([host])
  }

  async #restart(host: string, whileDown?: () => void): Promise<void> {
    await this.#site.stop([host])
    whileDown?.()
    this.#cluster.start([host])
    await this.#servers.untilHealthy([host])
  }

  /** Stops servers for good, together or one after the other. */
  async #retire(hosts: readonly string[]): Promise<void> {
    for (const leavers of this.#random.chance(0.5) ? [hosts] : hosts.map(host => [host])) {
      await this.#site.stop(leavers)
      for (const host of leavers) this.#servers.remove(host)
    }
  }

  async #untilHealthy(hosts: readonly string[]): Promise<void> {
    await this.#site.work(100)
    await this.#servers.untilHealthy(hosts)
  }
}
