import type { SeededRandom } from '../../../src/sim/random.js'
import { shuffled } from '../../../src/sim/random.js'
import { type Release, THIS_RELEASE } from '../../../src/sim/release.js'
import { CLUSTER_FAULTS, MAJORITY_FAULTS } from '../../cluster/fault-kinds.js'
import { type Exemption, FaultInjector } from '../../cluster/faults.js'
import type { Deployment, OutageHost } from './deployment.js'

const FAULTS = [
  'crash',
  'crash at a step',
  'crash of several',
  'power cut',
  'power cut of all',
  'loss during maintenance',
  'reboot',
  'reboot with a late link',
  'partition',
  'reboot of the switch',
  'leave',
  'rolling restart',
  'confirm off and on',
  'replacement',
  'scaling up',
  'scaling down',
] as const
const DISK_FAULTS = ['hung disk', 'full disk', 'lost disk'] as const
const RELEASE_FAULTS = ['rolling upgrade', 'older joiner'] as const
const OWN_FAULTS = [...FAULTS, ...DISK_FAULTS, ...RELEASE_FAULTS]
const EXEMPTIONS: readonly Exemption[] = [
  {
    faults: [...MAJORITY_FAULTS, 'restart with a late network', 'graceful restart'],
    because: 'the oracle must follow each host and process, so crashes, reboots and leaves have their own versions',
  },
  { faults: ['failing disk', 'damaged log'], because: 'the oracle counts a disk as working, bad or lost' },
]
const COMMON_FAULTS = CLUSTER_FAULTS.filter(fault => !EXEMPTIONS.some(({ faults }) => faults.includes(fault)))
/** An own fault replaces the common one of the same name. */
export const OUTAGE_FAULTS = [...new Set([...OWN_FAULTS, ...COMMON_FAULTS])]
export type OutageFault = (typeof OUTAGE_FAULTS)[number]

/** How much more often than others a fault is drawn. These end in a lost quorum, or are seldom possible. */
const WEIGHTS: Partial<Record<OutageFault, number>> = {
  'crash of several': 2,
  'loss during maintenance': 3,
  reboot: 2,
  'reboot with a late link': 2,
  'cuts between clients': 3,
  'forgotten ports': 3,
  'rolling upgrade': 8,
  'older joiner': 8,
}
/** The most hosts that scaling adds to those of the plan. */
const GROWTH_MAX = 2
const DURATIONS_MS = [300, 1_200, 2_500, 4_000, 7_000]

/** Draws the faults of one run, and the calls of the applications between them. */
export class OutageSchedule {
  readonly #random: SeededRandom
  readonly #site: Deployment
  readonly #common: FaultInjector

  constructor(random: SeededRandom, site: Deployment) {
    this.#random = random
    this.#site = site
    this.#common = new FaultInjector(site.cluster, random, {
      durationsMs: DURATIONS_MS,
      leadsMs: [],
      work: ms => this.#work(ms),
    })
  }

  /** Starts the servers for the first time. One may be missing, and some may have a late link. */
  async found(): Promise<void> {
    const random = this.#random
    const site = this.#site
    const hosts = shuffled(this.#random, site.hosts).slice(random.chance(0.15) ? 1 : 0)
    if (site.plan.hasLogs && site.plan.size === 'servers' && random.chance(0.2)) await this.#abandonStart()
    const isLate = random.chance(0.3)
    if (isLate) this.#partition(this.#some())
    for (const host of hosts) {
      site.start(host)
      await site.sim.run(random.pick([0, 0, 100, 700]))
    }
    if (isLate) await site.sim.run(this.#durationMs)
    site.heal()
  }

  /** All servers but one start, and are killed while they wait for it. One of them then gets an empty disk. */
  async #abandonStart(): Promise<void> {
    const site = this.#site
    const hosts = shuffled(this.#random, site.hosts).slice(1)
    site.cluster.timeline.count('sim', 'abandoned first starts')
    for (const host of hosts) {
      site.start(host)
      await site.sim.run(this.#random.pick([100, 2_000]))
    }
    for (const host of hosts) site.kill(host)
    site.loseDisk(this.#random.pick(hosts))
  }

  /**
   * One to three faults, which may overlap. In the end the network works, and some hosts and disks may still be away.
   */
  async outage(): Promise<void> {
    const random = this.#random
    const site = this.#site
    await this.#work(random.pick([50, 500, 3_500]))
    for (let faults = random.pick([1, 2, 2, 3]); faults > 0; faults--) {
      if (site.cluster.isCongested) {
        site.disturb()
        site.cluster.congest()
      }
      await this.#inflict(random.pick(this.#possible))
      await this.#work(random.pick([5, 300, 1_500, 4_000]))
      if (random.chance(0.4)) site.heal()
      if (random.chance(0.3)) this.repair(0.5)
    }
    this.repair(random.pick([0, 0, 0.5, 0.5, 1]))
    await this.#work(random.pick([0, 0, 300, 2_500]))
    site.heal()
  }

  /** Each host that is down, stopped or has a bad disk returns with that probability. */
  repair(probability: number): void {
    const site = this.#site
    for (const host of site.hosts) {
      if (!this.#random.chance(probability)) continue
      site.setDisk(host, 'working')
      site.start(host)
    }
  }

  get #possible(): OutageFault[] {
    const { plan, voters, takesBlankDisk, cluster } = this.#site
    // Only a standby with a log may stay.
    const further = plan.hasFurtherVoters ? plan.extraPods + GROWTH_MAX : Number(plan.hasLogs)
    const mayGrow = takesBlankDisk && voters.length < plan.servers + further
    const hasOld = cluster.processes.some(({ isOld }) => isOld)
    const isPossible: Partial<Record<OutageFault, boolean>> = {
      replacement: takesBlankDisk,
      'scaling up': mayGrow,
      'scaling down': this.#servers.length > 1 && voters.length >= plan.servers,
      'confirm off and on': cluster.usesMajority,
      'hung disk': plan.hasLogs,
      'full disk': plan.hasLogs,
      'slow disk': plan.hasLogs,
      'broken link': cluster.hosts.length > 1,
      'cuts between clients': cluster.options.peers === true && cluster.clients.length > 1,
      'forgotten ports': cluster.barriers.hasGateways,
      'rejecting firewall': cluster.hosts.length > 1,
      'lost disk': plan.hasLogs && takesBlankDisk,
      'rolling upgrade': plan.hasUpgrade && hasOld,
      'older joiner': plan.hasUpgrade && !hasOld && mayGrow,
    }
    const possible = OUTAGE_FAULTS.filter(fault => isPossible[fault] ?? true)
    return possible.flatMap(fault => Array<OutageFault>(WEIGHTS[fault] ?? 1).fill(fault))
  }

  async #inflict(fault: OutageFault): Promise<void> {
    const random = this.#random
    const site = this.#site
    const voter = random.pick(site.voters)
    if (OWN_FAULTS.some(own => own === fault)) site.cluster.timeline.count('sim', `fault: ${fault}`)
    // The fault strikes while calls are under way.
    await this.#work(random.pick([0.3, 2, 20]))
    switch (fault) {
      case 'crash':
        return site.kill(random.pick(site.hosts))
      case 'crash at a step':
        site.disturb()
        return this.#common.ambush(voter.name, victim => site.kill(site.hosts.find(({ name }) => name === victim)!))
      case 'crash of several':
        return this.#each(this.#some(), host => site.kill(host))
      case 'power cut':
        return this.#each(random.chance(0.6) ? [voter] : this.#some(), host => site.power(host, false))
      case 'power cut of all':
        return this.#each(shuffled(this.#random, site.hosts), host => site.power(host, false))
      case 'loss during maintenance':
        return this.#loseDuringMaintenance()
      case 'reboot':
        return this.#reboot(this.#some())
      case 'reboot with a late link': {
        const hosts = this.#some()
        // They may reach each other, as in one rack, or nobody.
        const sides = random.chance(0.5) ? [hosts] : hosts.map(host => [host])
        await this.#reboot(hosts, () => this.#partition(...sides))
        return this.#work(this.#durationMs)
      }
      case 'partition':
        this.#partition(this.#some())
        return this.#work(this.#durationMs)
      case 'reboot of the switch':
        return this.#rebootSwitch()
      case 'leave':
        return site.stop(random.chance(0.6) ? [voter] : shuffled(this.#random, site.hosts).slice(random.below(2)))
      case 'rolling restart':
        return this.#roll()
      case 'confirm off and on':
        site.cluster.switchConfirm()
        await this.#roll()
        site.cluster.switchConfirm()
        return this.#roll()
      case 'rolling upgrade':
        return this.#roll(THIS_RELEASE)
      case 'replacement':
        return this.#replace(voter)
      case 'scaling up':
        return site.start(site.add(site.serverRole))
      case 'older joiner':
        return site.start(site.add(site.serverRole), site.cluster.options.release)
      case 'scaling down':
        return this.#retire(random.pick(this.#servers))
      case 'hung disk':
        return site.setDisk(voter, 'hung')
      case 'full disk':
        return site.setDisk(voter, 'full')
      case 'lost disk':
        return site.loseDisk(voter)
      default:
        site.disturb()
        // A slow disk works again in the end, which the oracle would not know of a bad one.
        if (fault === 'slow disk' && voter.diskState !== 'working') return
        return this.#common.inflict(fault, voter.name)
    }
  }

  /** A minority is away. When the view has shrunk, others fail, and then the first ones return. */
  async #loseDuringMaintenance(): Promise<void> {
    const random = this.#random
    const site = this.#site
    const voters = shuffled(this.#random, site.voters)
    const minority = Math.max(1, (site.plan.servers - 1) >> 1)
    const away = voters.splice(0, minority)
    if (random.chance(0.5)) await site.stop(away)
    else await this.#each(away, host => site.power(host, false))
    await this.#work(random.pick([300, 2_500, 4_000]))
    const isSilent = random.chance(0.6)
    await this.#each(voters.slice(0, minority), host => (isSilent ? site.power(host, false) : site.kill(host)))
    await this.#work(this.#durationMs)
    await this.#each(away, host => site.start(host))
  }

  /** The hosts are silent for a time. Then they refuse packets, until their processes start. */
  async #reboot(hosts: readonly OutageHost[], whileDown?: () => void): Promise<void> {
    const site = this.#site
    if (this.#random.chance(0.3)) await site.stop(hosts)
    await this.#each(hosts, host => site.power(host, false))
    await this.#work(this.#durationMs)
    whileDown?.()
    await this.#each(hosts, host => site.power(host, true))
    await this.#work(this.#random.pick([1, 300, 2_000]))
    await this.#each(hosts, host => site.start(host))
  }

  /** No packet passes. Multicast may then need longer than unicast, until the switch has learnt its groups again. */
  async #rebootSwitch(): Promise<void> {
    const site = this.#site
    const names = site.hosts.map(({ name }) => name)
    const connect = site.disturb().partition(...names.map(name => [name]))
    await this.#work(this.#durationMs)
    connect()
    if (this.#random.chance(0.6)) return
    const ends = names.flatMap(from => names.map(to => site.sim.cut(from, to, { multicastOnly: true })))
    await this.#work(this.#random.pick([300, 2_500]))
    for (const end of ends) end()
  }

  /** Restarts one host after another, each once the previous one has joined or timed out. */
  async #roll(release?: Release): Promise<void> {
    const site = this.#site
    for (const host of shuffled(this.#random, site.hosts)) {
      await site.stop([host])
      site.start(host, release)
      for (let ms = 0; ms < 3_000 && !site.application(host)?.process.isActive; ms += 200) await this.#work(200)
    }
  }

  /** A host with a new name, address and disk starts before the old one goes, or afterwards. */
  async #replace(host: OutageHost): Promise<void> {
    const site = this.#site
    const steps = [async () => site.start(site.add(host.role)), () => this.#retire(host)]
    if (this.#random.chance(0.5)) steps.reverse()
    await steps[0]()
    await this.#work(this.#random.pick([1, 300, 2_500]))
    await steps[1]()
  }

  async #retire(host: OutageHost): Promise<void> {
    const site = this.#site
    if (this.#random.chance(0.6)) await site.stop([host])
    else site.kill(host)
    if (this.#random.chance(0.6)) site.power(host, false)
    site.retire(host)
  }

  /** All at once, or with pauses in which the others may notice. */
  async #each(hosts: readonly OutageHost[], act: (host: OutageHost) => void): Promise<void> {
    const isStaggered = this.#random.chance(0.4)
    for (const host of hosts) {
      act(host)
      if (isStaggered) await this.#work(this.#random.pick([1, 100, 700, 1_500]))
    }
  }

  /** Lets time pass, with a few calls at random moments. */
  async #work(ms: number): Promise<void> {
    const random = this.#random
    const { cluster, plan } = this.#site
    await cluster.work(random, ms, random.pick([0, 1, 2, 4]), () => {
      const op = random.pick(['write', 'lock', plan.hasLogs ? 'send' : 'write'] as const)
      for (const application of cluster.applications)
        if (random.chance(0.5)) application.use(op, random.pick([1, 20, 200, 1_000]))
    })
    this.#site.supervise()
  }

  #partition(...sides: (readonly OutageHost[])[]): void {
    const names = sides.map(side => side.map(({ name }) => name))
    this.#site.disturb().partition(...names)
  }

  get #durationMs(): number {
    return this.#random.pick(DURATIONS_MS)
  }

  get #servers(): OutageHost[] {
    return this.#site.hosts.filter(({ role }) => role === this.#site.serverRole)
  }

  /** At least one host, and not all unless there is only one. It is more often a majority than a minority. */
  #some(): OutageHost[] {
    const { hosts } = this.#site
    const draw = () => 1 + this.#random.below(hosts.length - 1)
    return shuffled(this.#random, hosts).slice(0, Math.max(draw(), draw()))
  }
}
