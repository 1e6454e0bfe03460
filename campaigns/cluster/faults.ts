import type { TuttiError } from '../../src/base/errors.js'
import type { SendOptions } from '../../src/runtime/send-options.js'
import type { SeededRandom } from '../../src/sim/random.js'
import type { Simulation } from '../../src/sim/simulation.js'
import type { Damage } from '../damage.js'
import { DAMAGES, damageFile, logFilesOf } from '../damage.js'
import { AMBUSH_STEPS, ambush, ORDER_STEPS } from './ambush.js'
import type { SimCluster } from './cluster.js'
import { Drill } from './drill.js'
import { CLUSTER_FAULTS, type ClusterFault, DISK_FAULTS, MAJORITY_FAULTS, WEIGHTS } from './fault-kinds.js'
import { type Move, serversOf } from './moves.js'
import type { HostProcess } from './process.js'

export { type ClusterFault, MAJORITY_FAULTS }

/** Some faults that a workload must not get. */
export interface Exemption<Fault extends string = ClusterFault> {
  readonly faults: readonly Fault[]
  readonly because: string
  /** Default: always. */
  readonly when?: boolean
}

/** A fault that only one workload has, or its version of a common one. */
export interface OwnFault {
  /** Default: that of the common fault, or 2. */
  readonly weight?: number
  inflict(host: string): Promise<void> | void
}

/** What a workload decides about its faults. */
export interface FaultPlan<Own extends string> {
  /** How long a fault may last. Some values should exceed the members' `failureTimeoutMs`. */
  readonly durationsMs: readonly number[]
  /** How long the applications may work before a fault strikes. By default, calls are still under way then. */
  readonly leadsMs?: readonly number[]
  readonly own?: Readonly<Record<Own, OwnFault>>
  /** Called before each draw. */
  exemptions?(): readonly Exemption<ClusterFault | Move | NoInfer<Own>>[]
  /** Lets time pass while the applications make calls. */
  work(ms: number): Promise<void>
}

export type DiskState = 'working' | 'slow' | 'hung' | 'full' | 'failing'

/** How a process stops whose member has reported an I/O error. */
export const DISK_FAILURE = 'ended by its failing disk'

/** An older build has its own class of errors, so it wraps the one of the simulated log. */
export function isDiskFailure(error: unknown): boolean {
  if (!(error instanceof Error)) return false
  return ((error as TuttiError).code === 'ERR_TUTTI_LOG' && error.message.includes('EIO')) || isDiskFailure(error.cause)
}

/** Whether a call was refused because its member is leaving, or has been stopped by its failing disk. */
export function isRefusalOfLeaver({ code, cause }: TuttiError, process: HostProcess): boolean {
  return code === 'ERR_TUTTI_LEFT' && (process.isLeaving || isDiskFailure(cause))
}

/** Offers a plain message. A member that its disk has stopped refuses it a moment before it reports the failure. */
export function offerAt(process: HostProcess, data: string, options?: SendOptions): void {
  try {
    process.group?.offer(data, options)
  } catch (error) {
    if (!isRefusalOfLeaver(error as TuttiError, process)) throw error
  }
}

/** Behind a queue of a second, the view changes of a leaver can take longer than `leave` waits. */
export const isSlowLeave = ({ code }: TuttiError, { hasCongestion }: SimCluster): boolean =>
  code === 'ERR_TUTTI_LEAVE_TIMEOUT' && hasCongestion

/** `leave` gives up after 5 s, but not while it hands over its states. */
const LEAVE_MS = 8_000
/** How long a rolling restart waits for a process before it continues with the next. */
const ROLL_MS = 3_000
/** A member that was excluded several times waits for up to 30 s. */
const HEAL_MS = 45_000
/** The others follow a member to its new address within this time. */
const MOVE_MS = 400
/** Longer than any workload's `failureTimeoutMs`. */
const STALL_MS = 5_500
/** How often a flapping link fails, and a process pauses. */
const REPEATS = 3
/** A member tries a full disk again within this time. */
export const DISK_RETRY_MS = 1_500

/**
 * Draws and inflicts the faults of one run. When a fault returns, all processes have been started again and all disks
 * work. Faults of the network last until the cluster heals, so they can overlap with later ones.
 */
export class FaultInjector<Own extends string = never> {
  readonly #cluster: SimCluster
  readonly #random: SeededRandom
  readonly #plan: FaultPlan<Own>
  readonly #drill: Drill
  #durationsMs: readonly number[]
  /** When the member with the last full disk has found that it has room again. */
  #diskRetriedAtMs = 0
  #isDrilling = false

  constructor(cluster: SimCluster, random: SeededRandom, plan: FaultPlan<Own>) {
    this.#cluster = cluster
    this.#random = random
    this.#plan = plan
    this.#durationsMs = plan.durationsMs
    this.#drill = new Drill({
      cluster,
      random,
      work: ms => plan.work(ms),
      stop: hosts => this.stop(hosts),
      allowed: faults => this.allowed(faults),
      inflict: (fault, ms) => this.#inflictFor(fault, ms),
    })
  }

  draw(): ClusterFault | Own {
    const weightOf = (fault: ClusterFault | Own): number =>
      this.#plan.own?.[fault as Own]?.weight ?? WEIGHTS[fault as ClusterFault] ?? 2
    // The figures also name the faults that could have struck, and have not.
    for (const fault of this.#possible) this.#cluster.timeline.figures[`fault: ${fault}`] ??= 0
    return this.#random.pick(this.#possible.flatMap(fault => Array<typeof fault>(weightOf(fault)).fill(fault)))
  }

  /** @param host  the victim, if the fault has just one */
  async inflict(fault: ClusterFault | Own = this.draw(), host = this.#random.pick(this.#cluster.hosts)): Promise<void> {
    const { own, leadsMs = [0.3, 2, 20] } = this.#plan
    if (leadsMs.length > 0) await this.#plan.work(this.#random.pick(leadsMs))
    this.#cluster.timeline.count('sim', `fault: ${fault}`)
    await (own?.[fault as Own]?.inflict ?? this.#common[fault as ClusterFault])(host)
  }

  /** Ends the run's faults, in some seeds with a `Drill`. */
  async drill(): Promise<void> {
    const { sim } = this.#cluster
    if (sim.nowMs < this.#diskRetriedAtMs) await sim.run(this.#diskRetriedAtMs - sim.nowMs)
    this.#isDrilling = true
    await this.#drill.run()
    this.#isDrilling = false
  }

  async #inflictFor(fault: ClusterFault, ms: number): Promise<void> {
    this.#durationsMs = [ms]
    await this.inflict(fault)
    this.#durationsMs = this.#plan.durationsMs
  }

  /** A drill demands leases throughout. Without seats, the manual therefore waits for the joiner's probation. */
  #isBack(host: string): boolean {
    if (!this.#cluster.isReady(host)) return false
    const { options, group } = this.#cluster.process(host)!
    const hasSeats = options.log !== undefined && options.servers !== undefined
    return !this.#isDrilling || hasSeats || group!.hasQuorum
  }

  get #possible(): (ClusterFault | Own)[] {
    return this.allowed([...new Set([...CLUSTER_FAULTS, ...(Object.keys(this.#plan.own ?? {}) as Own[])])])
  }

  /** Drops the faults that this run must not get now. */
  allowed<Fault extends ClusterFault | Move | Own>(faults: readonly Fault[]): Fault[] {
    const { hosts, options, clients, barriers } = this.#cluster
    const hasLogs = hosts.some(host => this.#cluster.logOf(host) !== undefined)
    const exemptions: Exemption<ClusterFault | Move | Own>[] = [
      { faults: ['confirm off and on'], when: !this.#cluster.usesMajority, because: 'the option is off' },
      { faults: DISK_FAULTS, when: !hasLogs, because: 'there are no disks' },
      { faults: ['cuts between clients'], when: !options.peers || clients.length < 2, because: 'nothing is relayed' },
      { faults: ['forgotten ports'], when: !barriers.hasGateways, because: 'no address is translated' },
      {
        faults: ['scaling in and out', 'maintenance', 'shared hosts'],
        when: options.servers !== serversOf(this.#cluster).length,
        because: 'the option `servers` must state the number of servers',
      },
      {
        faults: ['re-form', 'power cut', 'maintenance', 'shared hosts', 'damaged log'],
        when: !hasLogs || (options.servers ?? 0) < 3,
        because: 'these test the rules of seats, of which one must be able to fail',
      },
      ...(this.#plan.exemptions?.() ?? []),
    ]
    const spared = new Set(exemptions.flatMap(({ faults, when = true }) => (when ? faults : [])))
    return faults.filter(fault => !spared.has(fault))
  }

  readonly #common: Readonly<Record<ClusterFault, (host: string) => Promise<void>>> = {
    crash: host => this.#restart([host]),
    'crash at a step': async host => {
      const victims: string[] = []
      await this.ambush(host, victim => {
        victims.push(victim)
        this.#cluster.crash([victim])
      })
      this.#cluster.start(victims)
    },
    'crash of several': () => this.#restart(this.#cluster.some(this.#random)),
    'crash of all': () => this.#restart(this.#cluster.shuffled(this.#random)),
    'restart with a late network': async host => {
      this.#cluster.partition([host])
      await this.#restart([host])
      await this.#last()
    },
    'restart behind a partition': async () => {
      const side = this.#cluster.some(this.#random)
      await this.#restart(side, () => this.#cluster.partition(side))
      await this.#last()
    },
    'restart during a stall': host => this.#restartDuringStall(host),
    'graceful restart': host => this.#restartGracefully([host]),
    'several leavers': () => this.#restartGracefully(this.#cluster.shuffled(this.#random).slice(1)),
    'rolling restart': async () => {
      for (const host of this.#cluster.shuffled(this.#random)) {
        await this.#restartGracefully([host])
        for (let ms = 0; ms < ROLL_MS && !this.#isBack(host); ms += 200) await this.#plan.work(200)
      }
    },
    'confirm off and on': async host => {
      for (let i = 0; i < 2; i++) {
        this.#cluster.switchConfirm()
        await this.#common['rolling restart'](host)
      }
    },
    pause: host => this.#pause(host, this.#durationMs),
    'repeated pauses': async host => {
      for (let i = 0; i < REPEATS; i++) {
        await this.#pause(host, this.#durationMs / 2)
        await this.#plan.work(this.#random.pick([5, 200]))
      }
    },
    suspension: host => this.#pause(host, this.#durationMs, 'suspend'),
    'address change': host => {
      this.#move(host)
      return this.#last()
    },
    'rejecting firewall': () => {
      const side = this.#cluster.some(this.#random)
      this.#cluster.sim.reject(side)
      this.#cluster.losses.sides = [true, false].map(isInside =>
        this.#cluster.processes.flatMap(({ host, id }) => (side.includes(host) === isInside ? id : [])),
      )
      for (const host of this.#cluster.hosts)
        this.#cluster.application(host)?.onWalledOff?.(this.#cluster.sim.nowMs, side.includes(host))
      return this.#last()
    },
    partition: () => {
      this.#cluster.partition(this.#cluster.some(this.#random))
      return this.#last()
    },
    'packet loss': () => {
      this.#cluster.sim.impair({ loss: 0.1 })
      return this.#last()
    },
    'broken link': host => {
      const others = this.#cluster.hosts.filter(other => other !== host)
      breakLink(this.#cluster, host, this.#random.pick(others), this.#random.chance(0.5))
      return this.#last()
    },
    'cuts between clients': () => {
      this.#cluster.barriers.rearrange(this.#cluster.hosts)
      return this.#last()
    },
    'forgotten ports': () => {
      this.#cluster.barriers.forgetPorts()
      return this.#last()
    },
    'deaf host': host => {
      this.#cluster.deafen(host)
      return this.#last()
    },
    flapping: async host => {
      for (let i = 0; i < REPEATS; i++) {
        const connect = this.#cluster.partition([host])
        await this.#plan.work(this.#durationMs / 2)
        connect()
        await this.#plan.work(this.#random.pick([5, 200, 700]))
      }
    },
    'long delay': async host => {
      const delayMs = this.#random.pick([100, 300, 1_000])
      const scope = this.#random.pick([{ from: host }, { to: host }, {}])
      const end = this.#cluster.sim.impair({ delayMs: [delayMs, 1.2 * delayMs] }, scope)
      await this.#last()
      end()
      // Healing does not hasten the packets that are on their way.
      await this.#plan.work(1.2 * delayMs)
    },
    'duplication and reordering': () => {
      this.#cluster.sim.impair({ duplicate: 0.2, reorder: 0.2 })
      return this.#last()
    },
    'slow disk': host => this.#breakDisk(host, 'slow'),
    'hung disk': host => this.#breakDisk(host, 'hung'),
    'full disk': host => this.#breakDisk(host, 'full'),
    'damaged log': host => this.#damageLog(host),
    'failing disk': async host => {
      const process = this.#cluster.process(host)
      if (!process?.isActive) return
      // The member stops with this error, which ends the process. Its supervisor starts another one.
      const die = (error: TuttiError): void => {
        if (isDiskFailure(error)) process.kill({}, DISK_FAILURE)
      }
      process.group!.prependListener('error', die)
      await this.#breakDisk(host, 'failing')
      this.#cluster.start([host])
    },
  }

  get #durationMs(): number {
    return this.#random.pick(this.#durationsMs)
  }

  #last(): Promise<void> {
    return this.#plan.work(this.#durationMs)
  }

  /** Kills the processes, all at once or with pauses in which the others may notice, and starts them again. */
  async #restart(hosts: readonly string[], whileDown?: () => void): Promise<void> {
    const random = this.#random
    const isStaggered = random.chance(0.6)
    for (const host of hosts) {
      this.#cluster.crash([host], random.pick([{}, {}, { isSilent: true }, { losesPower: true }, { losesPower: true }]))
      if (isStaggered || host === hosts.at(-1)) await this.#plan.work(random.pick([1, 1, 100, this.#durationMs]))
    }
    whileDown?.()
    this.#cluster.start(hosts)
  }

  /** One member stalls until the others have excluded it. Then they all restart, before or after it has resumed. */
  async #restartDuringStall(host: string): Promise<void> {
    const [cluster, random] = [this.#cluster, this.#random]
    const others = cluster.hosts.filter(other => other !== host)
    const resumeMs = cluster.sim.nowMs + STALL_MS
    cluster.pause(host, STALL_MS)
    await this.#plan.work(STALL_MS - random.pick([100, 1_000, 2_000]))
    cluster.crash(others)
    await this.#plan.work(random.pick([1, 300, 3_000]))
    cluster.start(others)
    await this.#plan.work(Math.max(1, resumeMs - cluster.sim.nowMs))
  }

  async #restartGracefully(hosts: readonly string[]): Promise<void> {
    await this.stop(hosts)
    await this.#plan.work(this.#random.pick([1, 1, 100]))
    this.#cluster.start(hosts)
  }

  /** Stops processes as a service manager does: they leave, and are killed if they cannot or take too long. */
  async stop(hosts: readonly string[]): Promise<void> {
    const cluster = this.#cluster
    const failures: unknown[] = []
    for (const host of hosts) {
      const [process, application] = [cluster.process(host), cluster.application(host)]
      if (!process?.isActive) continue
      if (application!.leave) application!.leave()
      else process.leave().catch(error => isSlowLeave(error, cluster) || failures.push(error))
    }
    const isLeaving = (host: string) => cluster.process(host)?.isLeaving
    if (hosts.some(isLeaving)) await this.#plan.work(2)
    for (let ms = 0; ms < LEAVE_MS && hosts.some(isLeaving); ms += 10) await cluster.sim.run(10)
    cluster.crash(hosts)
    if (failures.length > 0) throw failures[0]
  }

  /** Calls `kill` for the first member that takes a step of the protocol. `host` provokes a view change by moving. */
  async ambush(host: string, kill: (victim: string) => void): Promise<void> {
    const isOfView = this.#random.chance(0.6)
    const step = isOfView ? this.#random.pick(AMBUSH_STEPS) : this.#random.pick(ORDER_STEPS)
    const end = ambush(this.#cluster.sim, step, kill)
    if (isOfView) this.#move(host)
    await this.#plan.work(MOVE_MS + this.#durationMs)
    end()
  }

  #move(host: string): void {
    if (this.#cluster.process(host)?.isActive) this.#cluster.sim.move(host)
  }

  #pause(host: string, ms: number, how?: 'suspend'): Promise<void> {
    this.#cluster.pause(host, ms, how)
    return this.#plan.work(ms)
  }

  /**
   * Damages a file of a stopped server. The group survives that only while the other logs are whole, and a shortened
   * log may look valid. So the cluster settles before and afterwards.
   */
  async #damageLog(host: string): Promise<void> {
    const [cluster, random] = [this.#cluster, this.#random]
    const settle = async (): Promise<boolean> => {
      for (let ms = 0; ms < HEAL_MS && !cluster.isInOneView; ms += 200) await cluster.sim.run(200)
      return cluster.isInOneView
    }
    const dir = cluster.logOf(host)
    cluster.heal()
    if (dir === undefined || !(await settle())) return
    // A log heals only beside a majority with working disks, and a workload may have broken another one.
    const disks = cluster.hosts.flatMap(each =>
      cluster.logOf(each) ? cluster.sim.disk(each, cluster.logOf(each)!) : [],
    )
    if (disks.some(({ bytesMax, failing }) => bytesMax < Infinity || failing !== undefined)) return
    await this.#plan.work(2)
    cluster.crash([host])
    const disk = cluster.sim.disk(host, dir)
    const [file, damage] = [random.pick(logFilesOf(disk)), random.pick(Object.keys(DAMAGES) as Damage[])]
    cluster.sim.faults.strike(`${file} of ${host} is ${damage}`)
    damageFile(disk, file, damage, random.fraction())
    cluster.start([host])
    await this.#last()
    if (!(await settle())) throw new Error(`${host} has not returned with its damaged log`)
  }

  async #breakDisk(host: string, state: DiskState): Promise<void> {
    const dir = this.#cluster.logOf(host)
    // The simulation opens a log before it starts the member, which could not report a disk that is bad by then.
    if (dir === undefined || this.#cluster.process(host)?.group === undefined) return
    const { sim } = this.#cluster
    setDiskState(sim, host, dir, state, this.#random)
    // A member steps out after `log.timeoutMs`, which is 5 s.
    await this.#plan.work(state !== 'failing' && this.#random.chance(0.4) ? 7_000 : this.#durationMs)
    setDiskState(sim, host, dir, 'working', this.#random)
    if (state === 'full') this.#diskRetriedAtMs = sim.nowMs + DISK_RETRY_MS
    // A call that has hung or failed may not have returned yet.
    if (state === 'hung' || state === 'failing') await this.#plan.work(50)
  }
}

/** Cuts the path between two hosts, in one direction or in both, until the cluster heals. */
export function breakLink(cluster: SimCluster, from: string, to: string, isMutual: boolean): void {
  cluster.sim.cut(from, to)
  if (isMutual) cluster.sim.cut(to, from)
}

export function setDiskState(sim: Simulation, host: string, dir: string, state: DiskState, random: SeededRandom): void {
  const disk = sim.disk(host, dir)
  noteDiskState(sim, host, state)
  const usedBytes = [...disk.files.values()].reduce((sum, { length }) => sum + length, 0)
  disk.bytesMax = state === 'full' ? usedBytes + random.pick([0, random.below(10_000)]) : Infinity
  disk.delayMs = state === 'slow' ? random.pick([20, 100, 500]) : 0
  disk.failing = state === 'failing' ? random.pick(['write', 'sync'] as const) : undefined
  if (state === 'hung') disk.hang()
  else disk.resume()
}

export function noteDiskState({ faults }: Simulation, host: string, state: DiskState): void {
  faults.end(`disk ${host}`)
  if (state !== 'working') faults.begin(`disk ${host}`, `${state} disk of ${host}`)
}
