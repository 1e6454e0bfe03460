import { MEMBERS_MAX } from '../../../src/protocol/byzantine/roster.js'
import { COMPACTED_BYTES, LARGE_SNAPSHOT_BYTES } from '../../../src/sim/byzantine/chain.js'
import { BYZANTINE_GUARANTEES, checkProgress, checkSnapshots } from '../../../src/sim/byzantine/checkers.js'
import type { Violation } from '../../../src/sim/checkers/index.js'
import { SeededRandom } from '../../../src/sim/random.js'
import type { Simulation } from '../../../src/sim/simulation.js'
import { SimCluster } from '../../cluster/cluster.js'
import { DISK_FAULTS } from '../../cluster/fault-kinds.js'
import { breakLink, FaultInjector } from '../../cluster/faults.js'
import { type ClusterOptions, checkClusterOptions, rejectUnknownWorkloadOptions } from '../../cluster/options.js'
import type { Verdict, Workload } from '../../workload.js'
import { drawChange, faultsMaxOf, type List, nameOf } from './change.js'
import { type ByzantineStage, ChainHost } from './host.js'
import { LIES } from './liar.js'

/** Options of `byzantineWorkload`. It does not accept `votersMax`, `servers` or `confirm: 'majority'`. */
export interface ByzantineWorkloadOptions extends ClusterOptions {
  /** The number of members: 4, 7, 10 … Default: 4 or 7, drawn from the seed, and it may change during the run. */
  readonly members?: number | undefined
  /**
   * The number of members whose key runs in two processes. With more than k, the run is a negative control and may
   * break the guarantees. Default: up to k twins or liars.
   */
  readonly twins?: number | undefined
}

const PHASES = 3
const CALLS_PER_PHASE = 6
/** Sends of each honest member whose time `checkProgress` judges. */
const TIMED_SENDS = 2
/** Enough orders to keep the loops waiting for their answers until the members have changed. */
const ORDERS = 8
const SETTLE_MS = 30_000
const REOPEN_MS = 250

/**
 * A workload in which the members of a Byzantine group send and write while twins, liars, partitions, loss, restarts,
 * pauses, bad disks, deployments and membership changes disturb them.
 */
export function byzantineWorkload(options: ByzantineWorkloadOptions = {}): Workload {
  const { members = 4, twins = 0 } = options
  for (const option of ['votersMax', 'servers'] as const)
    if (options[option] !== undefined)
      throw new RangeError(`a Byzantine group has no ${option}: its members are listed, and all of them vote`)
  if (options.confirm === 'majority')
    throw new RangeError("a Byzantine group has no confirm: 'majority': it waits for over two thirds of its members")
  rejectUnknownWorkloadOptions('byzantine', options, ['members', 'twins'])
  checkClusterOptions(options)
  if (members < 4 || members > MEMBERS_MAX || members % 3 !== 1)
    throw new RangeError(`a Byzantine group has 4, 7, 10 … ${MEMBERS_MAX} members, not ${members}`)
  if (twins > members - 2) throw new RangeError(`${members} members can have at most ${members - 2} twins`)
  return { guarantees: BYZANTINE_GUARANTEES, run: seed => new ByzantineRun(seed, options).play() }
}

class ByzantineRun implements ByzantineStage {
  readonly sim: Simulation
  readonly random: SeededRandom
  readonly hasLogs: boolean
  readonly hasLoops: boolean
  readonly checkpointBytes: number
  readonly snapshotBytes: number
  list: List
  isChanging = false
  readonly #options: ByzantineWorkloadOptions
  /** All hosts, including those that have been removed. */
  readonly #all: ChainHost[] = []
  readonly #hosts: ChainHost[]
  #honest: ChainHost[]
  readonly #twins: ChainHost[]
  /** Without logs, a member that restarts counts as one of the k. */
  #restartable: ChainHost[] = []
  /** A member that moves to another host has no log there, so it counts as one of the k too. */
  #movable: ChainHost[] = []
  /** A member that is down until the others have completed the change of members. */
  #absent: ChainHost | undefined
  readonly #cluster: SimCluster<ChainHost>
  readonly #injector: FaultInjector
  #names: number
  #changes = 0
  #outages = 0
  #absences = 0
  #restarts = 0
  #overlaps = 0
  #pauses = 0
  #badDisks = 0

  constructor(seed: number, options: ByzantineWorkloadOptions) {
    const { members, twins } = options
    const random = new SeededRandom(seed).fork()
    const size = members ?? (twins === undefined && random.chance(0.15) ? 7 : 4)
    const faultsMax = (size - 1) / 3
    this.random = random
    const names = Array.from({ length: size }, (_, rank) => nameOf(rank))
    this.#options = options
    this.#names = size
    this.list = Object.fromEntries(names.map(name => [name, name]))
    const logs = options.logs ?? random.chance(0.3)
    this.hasLogs = logs
    this.#cluster = new SimCluster(
      seed,
      { ...options, logs },
      {
        group: 'ledger',
        hosts: names,
        run: process => this.#all.find(({ host }) => host === process.host)!.run(process),
      },
    )
    this.sim = this.#cluster.sim
    this.#injector = new FaultInjector(this.#cluster, random, {
      durationsMs: [50, 700, 3_000],
      leadsMs: [],
      work: ms => this.#cluster.work(random, ms, 2, () => this.#call()),
    })
    this.checkpointBytes = random.pick([65_536, 131_072, 1_048_576])
    this.snapshotBytes = seed % 4 === 0 ? 0 : LARGE_SNAPSHOT_BYTES
    const { faulty } = this.sim.auditor
    const faults = twins ?? faultsMax - (random.chance(0.3) ? 1 : 0)
    // The first ranks are the first primaries.
    while (faulty.size < faults) faulty.add(random.chance(0.6) ? names[faulty.size] : random.pick(names))
    const twinned = [...faulty].filter(() => twins !== undefined || random.chance(0.4))
    this.#hosts = names.map(name => this.#newHost(name, faulty.has(name) && !twinned.includes(name) ? 'liar' : 'plain'))
    this.#twins = twinned.map(name => this.#newHost(name, 'twin', `${name}'`))
    this.#honest = this.#hosts.filter(({ name }) => !faulty.has(name))
    this.#allot(this.list)
    this.hasLoops = random.chance(0.5)
  }

  async play(): Promise<Verdict> {
    const { sim } = this
    const violations: Violation[] = []
    try {
      this.#cluster.start()
      await this.#untilJoined(this.#hosts)
      for (const { host, name } of this.#twins) {
        sim.faults.begin('workload', `twin of ${name} on the host ${host}`)
        this.#cluster.start([host])
      }
      await this.#untilJoined(this.#twins)
      for (let phase = 0; phase < PHASES; phase++) await this.#phase()
      // Members that have diverged never settle.
      if (!sim.check().some(({ checker }) => checker === 'total-order')) {
        await this.#settle()
        violations.push(...(await this.#reopen()))
        violations.push(...checkProgress(await this.#timeSends(), faultsMaxOf(this.list)))
      }
    } catch (error) {
      violations.push({ checker: 'termination', process: 'the run', what: `failed: ${(error as Error).message}` })
    }
    for (const { name, errors } of this.#all.filter(({ name }) => !sim.auditor.faulty.has(name)))
      violations.push(...errors.map(error => ({ checker: 'state', process: name, what: `reported: ${error}` })))
    violations.push(...sim.check())
    const account = this.#cluster.account(violations, 'trace')
    return { seed: sim.seed, hash: sim.hash, violations, figures: this.#figures(), ...account }
  }

  async #untilJoined(hosts: readonly ChainHost[]): Promise<void> {
    await this.sim.runUntil(() => hosts.every(({ pending }) => pending === 0), SETTLE_MS)
  }

  async #phase(): Promise<void> {
    const { sim, random } = this
    if (this.#movable.length > 0 && random.chance(0.4)) await this.#deploy(random.pick(this.#movable))
    // With more than k twins, no new list could have at most k faulty members.
    const mayChange = this.#faults(this.list) <= faultsMaxOf(this.list) && random.chance(0.3)
    const next = mayChange ? await this.#prepareChange() : undefined
    // A member that restarts just before the change is a fault in the next list too.
    if (next !== undefined) this.#allot(this.list, next)
    const changeAt = random.below(CALLS_PER_PHASE)
    this.#disturb()
    for (let call = 0; call < CALLS_PER_PHASE; call++) {
      if (next !== undefined && call === changeAt) this.#beginChange(next)
      this.#call()
      // The short pauses end between two steps of a height.
      await sim.run(random.between(0, random.pick([2, 20, 150])))
      if (this.#restartable.length > 0 && random.chance(0.07)) await this.#restart()
      if (random.chance(0.05)) await this.#stall()
    }
    if (next !== undefined) await this.#endChange()
  }

  #call(): void {
    const { random } = this
    const host = random.pick([...this.#hosts, ...this.#twins])
    if (!this.#cluster.isReady(host.host)) return
    if (random.chance(0.7)) host.send(random.pick([0, 0, 3_000]))
    else host.write(random.pick([0, 0, 33_000, 70_000]))
  }

  /** Pauses or moves an honest member, or gives it a bad disk. It does not count as one of the k, and must catch up. */
  #stall(): Promise<void> {
    const { random } = this
    const isOfDisk = this.hasLogs && random.chance(0.7)
    if (isOfDisk) this.#badDisks++
    else this.#pauses++
    const fault = isOfDisk
      ? random.pick(DISK_FAULTS)
      : random.pick(['pause', 'repeated pauses', 'suspension', 'address change'] as const)
    return this.#injector.inflict(fault, random.pick(this.#honest).host)
  }

  #newHost(name: string, role: 'plain' | 'liar' | 'twin', host = name): ChainHost {
    this.#all.push(new ChainHost(this, name, role, host))
    return this.#all.at(-1)!
  }

  #faults(list: List): number {
    return Object.keys(list).filter(name => this.sim.auditor.faulty.has(name)).length
  }

  /** Chooses the members that may restart or move, so that none of these lists has more than k faults. */
  #allot(...lists: List[]): void {
    const room = Math.min(...lists.map(list => faultsMaxOf(list) - this.#faults(list)))
    this.#movable = this.#honest.slice(0, Math.max(0, room))
    this.#restartable = [...(this.hasLogs ? this.#honest : this.#movable)]
  }

  /** Draws the next list. */
  async #prepareChange(): Promise<List> {
    const { sim, random } = this
    const next = drawChange(this.list, sim.auditor.faulty, this.#names, this.#options.members === undefined, random)
    // A member that is still joining is one of the k, and the next ones may be others.
    sim.heal()
    await sim.runUntil(() => this.#honest.every(({ group }) => group !== undefined), SETTLE_MS)
    return next
  }

  /** All members approve the list, also after a restart. Some newcomers start at once. */
  #beginChange(next: List): void {
    const before = this.list
    this.list = next
    this.isChanging = true
    this.#changes++
    this.#hinder(next)
    for (const host of this.#hosts) host.approve()
    for (const name of Object.keys(next).filter(name => next[name] !== before[name])) {
      const host = this.#newHost(name, 'plain', next[name])
      host.isNewcomer = true
      this.#hosts.push(host)
      if (!(name in before)) this.#names++
      if (this.random.chance(0.6)) this.#cluster.start([host.host])
    }
  }

  /** Delays the first checkpoint of the next epoch, and stops a member, so that the quorum needs the newcomers. */
  #hinder(next: List): void {
    const { random } = this
    const spare = this.#movable.find(host => host.isIn(next))
    if (spare !== undefined && random.chance(0.6)) {
      this.#absent = spare
      this.#absences++
      this.#restartable = this.#restartable.filter(host => host !== spare)
      this.#cluster.crash([spare.host])
    }
    if (random.chance(0.4)) {
      this.#outages++
      this.sim.faults.strike('the next snapshot of each honest member fails')
      for (const host of this.#honest) host.hasOutage = true
    }
    if (this.hasLoops) for (let i = 0; i < ORDERS; i++) random.pick(this.#honest).order()
  }

  /** The honest members that are removed must end by themselves. The faulty ones go on with their old keys. */
  async #endChange(): Promise<void> {
    const { sim, list } = this
    const leavers = this.#honest.filter(host => !host.isIn(list))
    const newcomers = this.#hosts.filter(host => !this.#honest.includes(host) && !sim.auditor.faulty.has(host.name))
    await sim.run(this.random.pick([0, 300, 2_000]))
    sim.heal()
    this.#cluster.start(newcomers.map(({ host }) => host))
    this.#honest = [...this.#honest.filter(host => host.isIn(list)), ...newcomers]
    const hasChanged = ({ group }: ChainHost): boolean => group?.view.id === this.#changes + 1
    const hasEnded = ({ group, pending }: ChainHost): boolean => group === undefined && pending === 0
    const absent = this.#absent
    if (absent !== undefined) {
      await sim.runUntil(() => this.#honest.every(host => host === absent || hasChanged(host)), SETTLE_MS)
      this.#cluster.start([absent.host])
      this.#absent = undefined
    }
    await sim.runUntil(() => this.#honest.every(hasChanged) && leavers.every(hasEnded), SETTLE_MS)
    for (const host of leavers) {
      this.#cluster.crash([host.host])
      this.#cluster.remove(host.host)
      this.#hosts.splice(this.#hosts.indexOf(host), 1)
    }
    this.isChanging = false
    this.#allot(list)
  }

  /** Draws new lies for a phase, and a new partition that separates each pair of twins. */
  #disturb(): void {
    const { sim, random } = this
    sim.heal()
    this.#cluster.congest()
    if (random.chance(0.5)) sim.impair({ loss: random.pick([0.05, 0.25]), duplicate: 0.02, reorder: 0.05 })
    const side = [...this.#twins, ...this.#honest.filter(() => random.chance(0.35))].map(({ host }) => host)
    if (side.length > 0 && random.chance(0.6)) sim[random.pick(['partition', 'reject'] as const)](side)
    if (random.chance(0.25)) this.#breakPath()
    for (const { name, liar } of this.#hosts) {
      if (liar === undefined) continue
      liar.lies = [random.pick(LIES), random.pick(LIES)]
      const victim = random.pick(this.#honest).name
      liar.victim = Object.keys(this.list).sort().indexOf(victim)
      sim.faults.end(`conduct ${name}`)
      sim.faults.begin(`conduct ${name}`, `lies of ${name} (${liar.lies.join(', ')}), with the victim ${victim}`)
    }
  }

  /** One link is broken, or one host receives nothing, or receives late. */
  #breakPath(): void {
    const { sim, random } = this
    const [from, to] = this.#cluster.shuffled(random)
    random.pick([
      () => breakLink(this.#cluster, from, to, random.chance(0.5)),
      () => this.#cluster.deafen(to),
      () => sim.impair({ delayMs: [300, 360] }, { to }),
    ])()
  }

  async #restart(): Promise<void> {
    const { sim, random } = this
    const hosts = random.chance(0.2) ? this.#restartable : [random.pick(this.#restartable)]
    for (const { host } of hosts) this.#cluster.crash([host], { losesPower: random.chance(0.7) })
    await sim.run(random.between(0, 30))
    this.#cluster.start(hosts.map(({ host }) => host))
    this.#restarts += hosts.length
  }

  /** Starts a member on a new host, and kills its old process only later. Both are honest, and send if they can. */
  async #deploy(old: ChainHost): Promise<void> {
    const { sim, random } = this
    // Behind a partition, the old process cannot be told from a dead one.
    sim.heal()
    await sim.runUntil(() => old.group !== undefined, SETTLE_MS)
    await sim.run(300)
    const next = this.#newHost(old.name, 'plain', `${old.name}.${++this.#overlaps}`)
    this.#cluster.start([next.host])
    for (let step = 0; step < 3; step++) {
      await sim.run(random.between(0, 700))
      for (const host of [old, next]) host.send()
    }
    this.#cluster.crash([old.host])
    this.#cluster.remove(old.host)
    for (const hosts of [this.#hosts, this.#honest, this.#restartable, this.#movable])
      if (hosts.includes(old)) hosts[hosts.indexOf(old)] = next
  }

  async #timeSends(): Promise<{ process: string; ms: number }[]> {
    const { sim } = this
    const times: { process: string; ms: number }[] = []
    const time = async ({ host, group }: ChainHost): Promise<void> => {
      for (let i = 0; i < TIMED_SENDS; i++) {
        const beginMs = sim.nowMs
        await group!.send(`${host} timed ${i}`)
        times.push({ process: host, ms: sim.nowMs - beginMs })
      }
    }
    await sim.until(Promise.all(this.#honest.map(time)), SETTLE_MS)
    await sim.runUntil(() => this.#honest.every(({ chain }) => chain === this.#honest[0].chain), SETTLE_MS)
    return times
  }

  /** Heals the network, and waits until the honest members agree. The faulty ones keep misbehaving. */
  async #settle(): Promise<void> {
    const { sim } = this
    const honest = this.#honest
    const [first] = honest
    const isIdle = (): boolean => honest.every(({ pending }) => pending === 0)
    sim.heal()
    await sim.runUntil(isIdle, SETTLE_MS)
    for (const host of honest) host.send()
    // The others must fetch the snapshot, unless they have the state open already.
    for (const host of honest.slice(0, faultsMaxOf(this.list) + 1)) host.write(host === first ? COMPACTED_BYTES : 0)
    const isEqual = ({ chain, replica }: ChainHost): boolean =>
      chain === first.chain && (replica ?? first.replica)?.state === first.replica?.state
    await sim.runUntil(() => isIdle() && honest.every(isEqual), SETTLE_MS)
  }

  /** One after the other, the honest members open the state until it comes from a snapshot. */
  async #reopen(): Promise<Violation[]> {
    const { sim } = this
    const [first, ...others] = this.#honest
    const endMs = sim.nowMs + SETTLE_MS
    for (const host of [...others, first]) {
      // The changes of a faulty member may still arrive.
      const { replica } = host === first ? others[0] : first
      for (;;) {
        const violations = checkSnapshots([await sim.until(host.reopen())], replica!.state)
        if (violations.length === 0) break
        if (sim.nowMs >= endMs) return violations
        await sim.run(REOPEN_MS)
      }
    }
    return []
  }

  #figures(): Record<string, number> {
    const { lives, faulty } = this.sim.auditor
    const honest = [...lives.values()].filter(({ name }) => !faulty.has(name))
    const changes = honest.flatMap(({ frames }) => frames.flatMap(({ change }) => change ?? []))
    const rounds = (some: typeof changes): number => new Set(some.map(({ height, round }) => `${height} ${round}`)).size
    return {
      deliveries: honest.reduce((sum, { delivered }) => sum + delivered.length, 0),
      twins: this.#twins.length,
      liars: faulty.size - this.#twins.length,
      restarts: this.#restarts,
      pauses: this.#pauses,
      badDisks: this.#badDisks,
      overlappingRestarts: this.#overlaps,
      changesOfMembers: this.#changes,
      changesWithMemberDown: this.#absences,
      changesWithFailedSnapshots: this.#outages,
      roundChanges: rounds(changes),
      lockedRoundChanges: rounds(changes.filter(({ lock }) => lock !== null)),
      skipsToCheckpoints: this.#honest.reduce((sum, { group }) => sum + (group?.stats().exclusions ?? 0), 0),
      convictions: new Set(honest.flatMap(({ accused }) => accused)).size,
      ...this.#cluster.figures,
    }
  }
}
