import type { Violation } from '../../../src/sim/checkers/index.js'
import { SeededRandom } from '../../../src/sim/random.js'
import type { Simulation } from '../../../src/sim/simulation.js'
import { PACKET_BYTES_MIN } from '../../../src/wire/limits.js'
import { SEAL_BYTES } from '../../../src/wire/sealed.js'
import { SimCluster } from '../../cluster/cluster.js'
import { FaultInjector, setDiskState } from '../../cluster/faults.js'
import { type ClusterOptions, namesOf, sizeOf } from '../../cluster/options.js'
import { clusterWorkload } from '../../cluster/workload.js'
import type { Verdict, Workload } from '../../workload.js'
import { Orders, type RecoveryProgram } from './application.js'
import { checkRecovery, RECOVERY_CHECKERS } from './checkers.js'
import { checkReplayFlags } from './replay-flags.js'

const SIZES = [2, 2, 3, 3, 3, 3, 4, 5]
const STEPS = [3, 5, 8, 14]
/** A member without a log, which runs in some seeds. */
const GUEST = 'guest'
const LOG_DIR = 'log'

export interface RecoveryOptions extends ClusterOptions {}

/**
 * A workload in which members with logs send messages while they are killed, lose power or their network, leave and
 * restart. Their disks fail, stall or fill up. In some seeds they also write checkpoints, or change a replicated map.
 */
export function recoveryWorkload(options: RecoveryOptions = {}): Workload {
  if (options.logs === false) throw new RangeError('the workload recovery is about logs, and cannot run without them')
  const guarantees = [...Object.keys(RECOVERY_CHECKERS), 'replay-flag', 'no-errors']
  return clusterWorkload({ ...options, logs: options.logs ?? true }, { name: 'recovery', guarantees, Run: RecoveryRun })
}

class RecoveryRun {
  readonly #random: SeededRandom
  readonly #sim: Simulation
  readonly #program: RecoveryProgram
  readonly #faults: FaultInjector
  readonly #cluster: SimCluster<Orders>
  /** The hosts with a log. */
  readonly #hosts: readonly string[]
  /** Whether log transfers take so long that joiners have to request again the messages that arrived meanwhile. */
  readonly #isSlow: boolean
  readonly #hasMessages: boolean
  readonly #sent = new Map<string, string>()
  readonly #confirmed = new Map<string, number | undefined>()
  readonly #written: string[] = []
  #count = 0

  constructor(seed: number, cluster: RecoveryOptions) {
    const random = new SeededRandom(seed)
    const isSlow = seed % 2 === 0
    const packetBytes = PACKET_BYTES_MIN + (cluster.sealed ? SEAL_BYTES : 0)
    const checkpointBytes = random.pick([undefined, undefined, 500, 3_000])
    const log = { dir: LOG_DIR, sync: random.pick(['always', 'interval', 'never'] as const), checkpointBytes }
    const [hasState, hasMap] = [random.chance(0.5), random.chance(0.3)]
    const options = { packetBytes, log, limits: isSlow ? { heldBytesMax: 0 } : {} }
    const mapDelayMs = () => random.pick([0, 0, 1_000])
    const program = { options, hasState, hasMap, errors: [], sent: this.#sent, deliveries: [], mapDelayMs }
    // Alone, the guest would found a group without logs, whose writes are not durable.
    const guest = { ...program, hasState: false, options: { ...options, log: undefined, expect: 2 } }
    this.#random = random
    this.#isSlow = isSlow
    this.#program = program
    this.#hosts = namesOf(sizeOf(cluster, random, SIZES))
    this.#cluster = new SimCluster(seed, cluster, {
      group: 'orders',
      hosts: this.#hosts,
      network: { packetBytes, ...(isSlow && { bytesPerMs: 100 }) },
      run: process => new Orders(process, process.host === GUEST ? guest : program),
    })
    this.#sim = this.#cluster.sim
    this.#faults = new FaultInjector(this.#cluster, random, {
      durationsMs: [10, 400, 2_000],
      leadsMs: [],
      work: async ms => {
        this.#send(this.#anyHost)
        this.#write(this.#anyHost)
        await this.#sim.run(ms)
      },
    })
    // Without messages of the group itself, a checkpoint needs no state of the application.
    this.#hasMessages = !hasMap || hasState || random.chance(0.5)
  }

  async play(): Promise<Verdict> {
    const violations = await this.#schedule().catch((error: Error) => [
      { checker: 'no-errors', process: 'sim', what: `had the error ${error.stack}` },
    ])
    const { seed, hash } = this.#sim
    const account = this.#cluster.account(violations, 'trace')
    const events = this.#sim.trace.filter(line => 'event' in line)
    this.#cluster.crash(this.#cluster.hosts)
    const figures = {
      'runs with a map': Number(this.#program.hasMap),
      'runs with the option state': Number(this.#program.hasState),
      crashes: events.filter(({ event }) => event === 'crashed').length,
      'messages sent': this.#sent.size,
      'durable messages confirmed': this.#confirmed.size,
      'writes confirmed': this.#written.length,
      'messages replayed': events.filter(line => line.event === 'message' && line.replay).length,
      'recoveries with orphans': events.filter(line => line.event === 'recovered' && line.orphans).length,
      ...this.#cluster.timeline.figures,
      ...this.#cluster.figures,
    }
    return { seed, hash, violations, figures, ...account }
  }

  async #schedule(): Promise<Violation[]> {
    await this.#gather()
    if (this.#random.chance(0.2)) {
      this.#cluster.start([GUEST])
      await this.#sim.runUntil(() => this.#cluster.process(GUEST)?.group !== undefined)
    }
    const stopIntruder = this.#random.chance(0.05) && !this.#isSlow ? this.#sim.intrude() : undefined
    for (let steps = this.#random.pick(STEPS); steps > 0; steps--) {
      this.#cluster.congest()
      await this.#work()
      await this.#wait()
      await this.#disturb()
    }
    stopIntruder?.()
    this.#sim.heal()
    this.#repairDisks()
    if (this.#random.chance(0.3)) await this.#orphanEndOfStream(this.#anyHost)
    // The probes of a drill leave gaps in the indices, which the checkers accept only beside a map.
    if (this.#program.hasMap) await this.#faults.drill()
    // The restart of all members would hide a wrong state in the memory of a survivor.
    const faults = this.#random.chance(0.5) ? await this.#judge() : []
    if (faults.length > 0) return faults
    this.#kill(this.#hosts)
    await this.#sim.run(this.#random.below(50))
    return this.#judge()
  }

  get #anyHost(): string {
    return this.#random.pick(this.#hosts)
  }

  async #work(): Promise<void> {
    const random = this.#random
    const { hasState, hasMap } = this.#program
    const isAnyJoining = this.#cluster.processes.some(({ host, group }) => host !== GUEST && !group?.self.voter)
    // Only a long log has parts that a checkpoint replaces.
    for (let i = random.chance(this.#isSlow && isAnyJoining ? 0.5 : hasState ? 0.15 : 0) ? 80 : 0; i > 0; i--) {
      this.#send(this.#anyHost)
      await this.#sim.run(1)
    }
    for (let i = random.below(8); i > 0; i--) this.#send(this.#anyHost)
    for (let i = !hasMap ? 0 : random.chance(0.2) ? 100 : random.below(4); i > 0; i--) this.#write(this.#anyHost)
    this.#send(GUEST)
    this.#write(GUEST)
    for (const host of this.#hosts) if (random.chance(0.2)) this.#checkpoint(host)
    if (random.chance(0.1)) this.#cluster.application(this.#anyHost)?.leave()
    if (random.chance(0.1))
      setDiskState(this.#sim, this.#anyHost, LOG_DIR, random.pick(['full', 'failing'] as const), random)
    else if (random.chance(0.2)) this.#repairDisks()
  }

  /** Waits for a random time, or until the moment after the next confirmation or view. */
  async #wait(): Promise<void> {
    const random = this.#random
    if (random.chance(0.7)) return this.#sim.run(random.between(0, random.pick([2, 10, 40, 400, 2_000])))
    const process = this.#cluster.process(this.#anyHost)
    const progress = random.pick([() => this.#confirmed.size + this.#written.length, () => process?.group?.view.id])
    const before = progress()
    await this.#sim.runUntil(() => progress() !== before, 1_000).catch(() => {})
  }

  /** Besides the common faults, hosts stay down and disks stay broken for several steps. */
  async #disturb(): Promise<void> {
    const random = this.#random
    const chance = random.below(23)
    if (chance < 4) this.#kill([this.#anyHost])
    else if (chance < 6) this.#cluster.start([this.#anyHost])
    else if (chance < 8) this.#kill(this.#hosts)
    else if (chance < 13) this.#cluster.start(this.#hosts)
    else if (chance < 15) await this.#faults.inflict('partition', this.#anyHost)
    else if (chance < 19) await this.#faults.inflict(this.#faults.draw(), this.#anyHost)
    else if (chance < 22) this.#sim.heal()
    else await this.#orphanOwnWrites(this.#anyHost)
  }

  #orphanOwnWrites(survivor: string): Promise<void> {
    return this.#orphan(survivor, () => {
      this.#send(survivor)
      this.#write(survivor)
    })
  }

  /** The survivor of a healthy group lags behind a stream, so it logs orphans in one record with earlier messages. */
  async #orphanEndOfStream(survivor: string): Promise<void> {
    const sender = this.#random.pick(this.#hosts.filter(host => host !== survivor))
    const writes = this.#program.hasMap && this.#random.chance(0.5)
    const stream = async (count: number): Promise<void> => {
      for (let i = 0; i < count; i++) {
        if (writes) this.#write(sender)
        else this.#send(sender)
        await this.#sim.run(2)
      }
    }
    await this.#gather()
    this.#checkpoint(survivor)
    this.#sim.pause(survivor, this.#random.pick([0, 40, 40]))
    await stream(15)
    await this.#orphan(survivor, () => stream(3))
    if (this.#random.chance(0.5)) return
    await this.#gather()
    await stream(15)
    this.#checkpoint(survivor)
    await this.#sim.run(100)
  }

  /** The survivor delivers messages that the others lose with their power. They restart without it. */
  async #orphan(survivor: string, work: () => unknown): Promise<void> {
    const others = this.#hosts.filter(host => host !== survivor)
    for (const host of others) if (this.#cluster.process(host)) this.#stallWrites(host)
    await work()
    await this.#sim.run(30)
    if (this.#random.chance(0.5)) this.#checkpoint(survivor)
    const connect = this.#sim.partition([survivor])
    this.#cluster.crash(others, { losesPower: true })
    this.#cluster.start(others)
    await this.#sim.run(1_800)
    connect()
  }

  #send(name: string): void {
    const application = this.#cluster.application(name)
    if (application?.process.group === undefined || !this.#hasMessages) return
    const text = `${name} ${++this.#count}`
    const durable = this.#random.chance(0.8)
    this.#sent.set(text, name)
    application.process.group.send(text, { durable }).then(
      () => durable && this.#confirmed.set(text, application.lines.findLast(line => line.text === text)?.index),
      () => {},
    )
  }

  #write(name: string): void {
    const key = `${name} ${++this.#count}`
    this.#cluster
      .application(name)
      ?.map?.set(key, this.#count)
      .then(
        () => this.#written.push(key),
        () => {},
      )
  }

  #checkpoint(host: string): void {
    const lag = this.#random.pick([undefined, undefined, undefined, 0, 20])
    if (this.#program.hasState || !this.#hasMessages) this.#cluster.application(host)?.checkpoint(lag)
  }

  #kill(hosts: readonly string[]): void {
    for (const host of hosts) this.#cluster.crash([host], { losesPower: this.#random.chance(0.7) })
  }

  /** Lasts until the process ends. */
  #stallWrites(host: string): void {
    this.#sim.disk(host, LOG_DIR).stalling = 'write'
    this.#sim.faults.begin(`process ${host}`, `stalled writes to the disk of ${host}`)
  }

  #repairDisks(): void {
    for (const host of this.#hosts) setDiskState(this.#sim, host, LOG_DIR, 'working', this.#random)
  }

  #gather(): Promise<void> {
    return this.#cluster.mustSettle({ calmMs: 500 })
  }

  async #judge(): Promise<Violation[]> {
    await this.#gather()
    if (this.#check().length === 0) return []
    // Messages may still be under way on a slow network, and a full disk is retried once a second. A violation stays.
    await this.#sim.run(5_000)
    return this.#check()
  }

  #check(): Violation[] {
    const violations = checkRecovery({
      members: this.#hosts.map(host => this.#cluster.application(host)!.holding),
      sent: this.#sent,
      confirmed: this.#confirmed,
      written: this.#written,
      hasGaps: this.#program.hasMap,
    })
    const { errors, deliveries } = this.#program
    return [...errors, ...violations, ...checkReplayFlags(deliveries), ...this.#cluster.check()]
  }
}
