import { Congester } from '../congestion.js'
import { SeededRandom } from '../random.js'
import { type Release, THIS_RELEASE } from '../release.js'
import { Simulation } from '../simulation.js'
import type { Verdict, Workload } from '../workload.js'
import { Application, type Stage } from './application.js'
import { checkHistory, STATE_CHECKERS } from './checkers/index.js'
import { figuresOf } from './figures.js'
import { History, STATES } from './history.js'
import { type HostPlan, planOf, type StateOptions } from './plan.js'

/** A member that was excluded several times waits for up to 30 s. */
const SETTLE_MS = 40_000
/** How long the operator watches a group without a quorum before calling `reform`. */
const REFORM_MS = 10_000

const FAULTS = [
  'restart',
  'restart with a late network',
  'restart behind a partition',
  'restart of all',
  'graceful restart',
  'partition',
  'holders cut off',
  'pause',
  'packet loss',
  'close and reopen',
] as const
type Fault = (typeof FAULTS)[number]

/** The faults that a group with older members must survive, one at a time. */
const MIXED_FAULTS: readonly Fault[] = ['restart', 'graceful restart', 'pause', 'packet loss']

/** Applications use a map, a custom replicated state, a lock, a leader and `runOnce`, while hosts and the network fail. */
export function stateWorkload(options: StateOptions = {}): Workload {
  return { guarantees: Object.keys(STATE_CHECKERS), run: seed => new StateRun(seed, options).play() }
}

class StateRun {
  readonly #random: SeededRandom
  readonly #sim: Simulation
  readonly #stage: Stage
  readonly #congester: Congester
  readonly #hosts: readonly HostPlan[]
  /** The latest process of each host. */
  readonly #running = new Map<HostPlan, Application>()
  readonly #starts = new Map<HostPlan, number>()
  readonly #installed: Map<HostPlan, Release>
  readonly #faults: Fault[] = []

  constructor(seed: number, options: StateOptions) {
    this.#random = new SeededRandom(seed).fork().fork()
    const plan = planOf(this.#random, options)
    this.#sim = new Simulation({ seed, latencyMs: plan.latencyMs })
    this.#stage = { sim: this.#sim, plan, entries: [], calls: 0 }
    this.#hosts = plan.members
    this.#congester = new Congester(
      this.#sim,
      plan.members.map(({ name }) => name),
      options,
    )
    this.#installed = new Map(plan.members.map(host => [host, options.release ?? THIS_RELEASE]))
  }

  async play(): Promise<Verdict> {
    const { sim, plan, entries } = this.#stage
    const { members, ...settings } = plan
    for (const part of [settings, ...members]) this.#say(JSON.stringify(part))
    try {
      await this.#schedule()
    } catch (error) {
      entries.push({ type: 'error', message: String((error as Error).stack), atMs: sim.nowMs, process: 'sim' })
    }
    for (const application of this.#running.values()) application.end()
    const history = new History(plan, entries)
    const { violations, exceptions } = checkHistory(history)
    const faults = FAULTS.map(kind => [`fault: ${kind}`, this.#faults.filter(fault => fault === kind).length])
    const figures = {
      ...figuresOf(plan, history),
      ...Object.fromEntries(faults),
      ...this.#congester.figures,
      ...exceptions,
    }
    return { seed: sim.seed, hash: sim.hash, violations, figures, lines: () => history.lines() }
  }

  async #schedule(): Promise<void> {
    const random = this.#random
    const { hasLogs, isMixed, faults } = this.#stage.plan
    // Logs of groups that were founded apart never merge.
    if (!hasLogs && !isMixed && random.chance(0.15)) {
      this.#partition(this.#some())
      this.#start(this.#hosts)
      await this.#work(2_500)
      this.#heal()
    } else if (!(await this.#settle())) return
    await this.#work(100)
    if (isMixed && !(await this.#upgrade())) return
    for (let i = 0; i < faults; i++) {
      this.#congester.strike(text => this.#say(`FAULT ${text}`))
      await this.#inflict(random.pick(FAULTS))
      if (random.chance(0.8)) this.#heal()
      await this.#work(random.pick([5, 50, 500, 1_500]))
    }
    this.#heal()
    if (!(await this.#settle())) return
    // A write through each copy shows that it is still attached.
    for (const application of this.#users) for (const state of application.host.mayOpen) application.open(state)
    if (!(await this.#settle())) return
    for (const application of this.#users) {
      application.update()
      application.append(true)
    }
    await this.#settle()
  }

  /** Replaces the older release, one host at a time. Returns whether the group has settled after each step. */
  async #upgrade(): Promise<boolean> {
    for (const host of this.#shuffled()) {
      if (!(await this.#settle())) return false
      this.#installed.set(host, THIS_RELEASE)
      await this.#inflict(this.#random.pick(['restart', 'graceful restart']), host)
      await this.#work(300)
      if (!(await this.#settle())) return false
      if (this.#random.chance(0.3)) await this.#inflict(this.#random.pick(MIXED_FAULTS))
      this.#heal()
    }
    return this.#settle()
  }

  async #inflict(fault: Fault, host = this.#random.pick(this.#hosts)): Promise<void> {
    const random = this.#random
    const victim = this.#running.get(host)!
    const durationMs = random.pick([300, 1_200, 2_500, 2_500, 4_000, 7_000])
    const state = random.pick(STATES)
    const holders = this.#users.filter(application => application.has(state))
    this.#faults.push(fault)
    this.#say(`FAULT ${fault}`)
    // The fault strikes while calls are under way.
    await this.#work(random.pick([0.3, 2, 20]))
    switch (fault) {
      case 'restart':
        return this.#restart([host])
      case 'restart of all':
        return this.#restart(this.#shuffled())
      case 'restart with a late network':
        this.#partition([host])
        await this.#restart([host])
        break
      case 'restart behind a partition': {
        const side = this.#some()
        await this.#restart(side, () => this.#partition(side))
        break
      }
      case 'graceful restart':
        victim.leave()
        for (let ms = 0; ms < 3_000 && !victim.isStopped; ms += 50) await this.#sim.run(50)
        return this.#restart([host])
      case 'partition':
        this.#partition(this.#some())
        break
      case 'holders cut off':
        for (const holder of holders.slice(1)) holder.close(state)
        await this.#work(50)
        this.#partition([holders[0]?.host ?? host])
        await this.#work(random.pick([1, 1_000]))
        for (const other of this.#users) if (other.host.mayOpen.includes(state)) other.open(state)
        break
      case 'pause':
        victim.pause(durationMs)
        break
      case 'packet loss':
        this.#sim.impair({ loss: 0.1 })
        return this.#work(1_000)
      case 'close and reopen':
        for (const holder of holders) {
          if (!holder.isActive) continue
          holder.close(state)
          if (random.chance(0.7)) holder.open(state)
          await this.#sim.run(random.pick([0, 1, 30]))
        }
        return
    }
    await this.#work(durationMs)
  }

  async #restart(hosts: readonly HostPlan[], meanwhile?: () => void): Promise<void> {
    for (const host of hosts) {
      const losesPower = this.#random.chance(0.4)
      this.#running.get(host)!.stop(losesPower ? 'power cut' : 'killed', { losesPower })
      await this.#work(this.#random.pick([1, 1, 100, 1_200]))
    }
    meanwhile?.()
    this.#start(hosts)
  }

  /** Lets time pass, with a few calls at random moments. Some periods are idle, so that not every side of a partition makes changes. */
  async #work(ms: number): Promise<void> {
    const random = this.#random
    const startMs = this.#sim.nowMs
    const moments = Array.from({ length: random.pick([0, 2, 4, 8]) }, () => startMs + random.between(0, ms))
    for (const atMs of moments.sort((a, b) => a - b)) {
      await this.#sim.run(atMs - this.#sim.nowMs)
      const act = this.#action()
      for (const application of this.#users) if (random.chance(0.5)) act(application)
    }
    await this.#sim.run(startMs + ms - this.#sim.nowMs)
  }

  /** Draws a call, which several members then make at the same time. */
  #action(): (application: Application) => void {
    const random = this.#random
    const key = `slot-${random.below(2 + this.#stage.calls / 15)}`
    return random.pick<(application: Application) => void>([
      application => application.set(),
      application => application.add(key),
      application => application.update(),
      application => application.append(true),
      application => application.append(random.chance(0.5)),
      application => application.runOnce(key),
      application => application.lock(random.pick([1, 1, 20, 20, 200, 1_500])),
      application => {
        for (const state of application.host.mayOpen) application.open(state)
        application.acceptLoss()
      },
    ])
  }

  /** Keeps all hosts running until they are in one view, with a leader and without pending calls. Returns whether that happened. */
  async #settle(): Promise<boolean> {
    const isCalm = () => {
      const all = [...this.#running.values()]
      const isLed = all.some(({ isLeader }) => isLeader) || !all.some(({ host }) => host.isCandidate)
      return isLed && all.every(({ isSettled }) => isSettled)
    }
    const endMs = this.#sim.nowMs + SETTLE_MS
    let reformMs = this.#sim.nowMs + REFORM_MS
    for (let calmMs = 0; calmMs < 300; calmMs = isCalm() ? calmMs + 100 : 0) {
      if (this.#sim.nowMs > endMs) {
        this.#stage.entries.push({ type: 'unsettled', atMs: this.#sim.nowMs, process: 'sim' })
        return false
      }
      const survivors = [...this.#running.values()].filter(({ isActive }) => isActive)
      if (this.#sim.nowMs > reformMs && !survivors.some(({ hasQuorum }) => hasQuorum)) {
        reformMs = Infinity
        survivors.sort((a, b) => b.viewAtMs - a.viewAtMs)[0]?.reform()
      }
      this.#start(this.#hosts)
      await this.#sim.run(100)
    }
    return true
  }

  #start(hosts: readonly HostPlan[]): void {
    for (const host of hosts) {
      if (this.#running.get(host)?.isStopped === false) continue
      const nth = (this.#starts.get(host) ?? 0) + 1
      this.#starts.set(host, nth)
      this.#running.set(host, new Application(`${host.name}#${nth}`, host, this.#stage, this.#installed.get(host)!))
    }
  }

  /** The processes that can make a call now. */
  get #users(): Application[] {
    return [...this.#running.values()].filter(({ isActive, host }) => isActive && !host.isWitness)
  }

  #shuffled(): HostPlan[] {
    const rest = [...this.#hosts]
    return this.#hosts.map(() => rest.splice(this.#random.below(rest.length), 1)[0])
  }

  /** At least one host, and not all. */
  #some(): HostPlan[] {
    return this.#shuffled().slice(1 + this.#random.below(this.#hosts.length - 1))
  }

  #partition(side: readonly HostPlan[]): void {
    const names = side.map(({ name }) => name)
    this.#say(`partition: ${names.join(' ')} | the others`)
    this.#sim.partition(names)
  }

  #heal(): void {
    this.#say('the network heals')
    this.#sim.heal()
  }

  #say(text: string): void {
    this.#stage.entries.push({ type: 'note', text, atMs: this.#sim.nowMs, process: 'sim' })
  }
}
