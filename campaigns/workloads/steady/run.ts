import type { JoinOptions } from '../../../src/runtime/join-options.js'
import { PacketCensus } from '../../../src/sim/packet-census.js'
import { SeededRandom } from '../../../src/sim/random.js'
import { judge } from '../../cluster/checker.js'
import { SimCluster } from '../../cluster/cluster.js'
import { clusterWorkload } from '../../cluster/workload.js'
import type { Verdict, Workload } from '../../workload.js'
import { SteadyApplication } from './application.js'
import { STEADY_CHECKERS } from './checkers.js'
import { describeCalls, type Setback, type SteadyCall, type SteadyHistory, type Step } from './history.js'
import { callOf, install, LATENCY_MS, planOf, type SteadyOptions, type SteadyPlan } from './plan.js'

const LARGE_BYTES = 60_000
const CHATTERERS_MAX = 10
/** A step that takes this long is stuck. */
const STEP_MS_MAX = 10_000

/**
 * A workload whose members never change, on a network with mild trouble. A view change clears any stall, so only this
 * workload shows the delays of a stable group.
 */
export function steadyWorkload(options: SteadyOptions = {}): Workload {
  const guarantees = Object.keys(STEADY_CHECKERS)
  return clusterWorkload(options, {
    name: 'steady',
    guarantees,
    hasDrills: false,
    ownOptions: ['members'],
    Run: SteadyRun,
  })
}

class SteadyRun {
  readonly #random: SeededRandom
  readonly #plan: SteadyPlan
  readonly #cluster: SimCluster<SteadyApplication>
  readonly #census = new PacketCensus(false)
  readonly #steps: Step[] = []
  readonly #viewChanges: SteadyHistory['viewChanges'][number][] = []
  #trouble: 'none' | 'loss' | 'pauses' = 'none'
  /** The hosts with the odd link or with loss. They make half of the calls. */
  readonly #troubled: string[]
  /** How many messages and writes have been made. */
  #effects = 0
  /** How many calls have not resolved. */
  #open = 0
  /** How many packets the network has dropped, and when the last of them was noticed. */
  #drops = { count: 0, atMs: Number.NEGATIVE_INFINITY }

  constructor(seed: number, options: SteadyOptions) {
    this.#random = new SeededRandom(seed).fork().fork()
    this.#plan = planOf(seed, options, this.#random)
    const { hosts, site, link, receiveBufferBytes } = this.#plan
    this.#troubled = [link.host]
    this.#cluster = new SimCluster(
      seed,
      { ...options, logs: site.disks > 0, peers: site.hasPeers },
      {
        group: 'steady',
        errorsBreak: 'steady-progress',
        hosts,
        // The bounds are those of direct paths.
        clients: 'spared',
        network: { latencyMs: LATENCY_MS, receiveBufferBytes },
        run: process => new SteadyApplication(process, this.#cluster.timeline, this.#optionsOf(process.host)),
      },
    )
  }

  play(): Promise<Verdict> {
    const history = { site: this.#plan.site, steps: this.#steps, viewChanges: this.#viewChanges }
    return this.#cluster.verdict(this.#schedule(), () => judge(STEADY_CHECKERS, history))
  }

  #optionsOf(host: string): JoinOptions {
    const { hosts } = this.#plan
    const { servers = hosts.length } = this.#cluster.options
    return hosts.indexOf(host) < servers ? {} : { voter: false, servers: undefined, log: undefined }
  }

  async #schedule(): Promise<void> {
    const cluster = this.#cluster
    const { sim } = cluster
    const { link } = this.#plan
    await this.#form()
    // The first window of a sender is a guess, which is worst behind the odd link.
    await this.#step([{ kind: 'send', host: link.host, bytes: LARGE_BYTES, order: 'fifo', safe: false }])
    await this.#work(25)

    this.#trouble = 'loss'
    this.#losePackets()
    await this.#work(80)
    if (link.isShared) {
      const end = sim.compete(link.host)
      await this.#work(25)
      end()
    }

    this.#trouble = 'pauses'
    await this.#work(15)
    await this.#chatter()
    cluster.heal()
  }

  async #form(): Promise<void> {
    const cluster = this.#cluster
    const { sim } = cluster
    const { site, link } = this.#plan
    cluster.note(`${JSON.stringify(site)}, and the link ${JSON.stringify(link)}`)
    install(sim, link)
    await cluster.mustSettle({ calmMs: 1_500 })
    cluster.note(`the members by rank: ${cluster.processes[0].group!.view.members.map(({ name }) => name).join(' ')}`)
    for (const { host, group } of cluster.processes) {
      const note = (): void => void this.#viewChanges.push({ process: host, atMs: sim.nowMs })
      group!.on('view', note).on('excluded', note)
    }
    sim.count(this.#census)
  }

  #losePackets(): void {
    const cluster = this.#cluster
    const random = this.#random
    for (const host of cluster.shuffled(random).slice(0, 1 + random.below(3))) {
      const loss = random.pick([0.01, 0.05, 0.05])
      for (const way of random.pick([['to'], ['from'], ['to', 'from']])) cluster.sim.impair({ loss }, { [way]: host })
      this.#troubled.push(host)
    }
  }

  async #work(steps: number): Promise<void> {
    for (let i = 0; i < steps && this.#steps.at(-1)!.finishedAtMs !== undefined; i++)
      await this.#step(this.#drawCalls())
  }

  /** Draws a lone call, a burst of one member, or bursts of several. */
  #drawCalls(): SteadyCall[] {
    const random = this.#random
    const { hosts } = this.#plan
    const call = (bytes: number, callers = random.pick([hosts, this.#troubled])): SteadyCall =>
      callOf(random.pick(callers), bytes, hosts, random)
    // A burst may have left the window of its sender closed.
    const { calls: last } = this.#steps.at(-1)!
    if (last.length > 1) return [call(100, [random.pick(last).host])]
    if (random.chance(0.85)) return [call(random.chance(0.04) ? LARGE_BYTES : random.pick([20, 100, 100, 1_000]))]
    const burst = (): SteadyCall[] => Array(random.pick([5, 10, 30])).fill(call(random.pick([100, 1_000, 2_000])))
    return Array.from({ length: random.pick([1, 3, 6]) }, burst).flat()
  }

  /** Many members keep calling while others pause. The step at the end waits for all of these calls. */
  async #chatter(): Promise<void> {
    const random = this.#random
    const { hosts } = this.#plan
    const draw = (): SteadyCall[] => hosts.slice(0, CHATTERERS_MAX).map(host => callOf(host, 2_000, hosts, random))
    for (let round = 0; round < 25; round++) {
      for (const call of draw()) this.#make(call)
      if (random.chance(0.3)) this.#pause()
      await this.#cluster.sim.run(20)
    }
    await this.#step(draw())
  }

  #make(call: SteadyCall): void {
    const cluster = this.#cluster
    this.#open++
    if (call.kind !== 'request') this.#effects++
    const made = cluster.application(call.host)!.make(call)
    made.then(
      () => this.#open--,
      error => cluster.timeline.onFailed(call.host, error),
    )
  }

  /** Makes the calls, waits for them, and stays silent for a while. No other traffic can free a call that is stuck. */
  async #step(calls: readonly SteadyCall[]): Promise<void> {
    const { sim, timeline, applications } = this.#cluster
    const atMs = sim.nowMs
    const { host } = calls[0]
    this.#pollDrops()
    const lastDropMs = this.#drops.atMs
    timeline.count(host, calls.length === 1 ? 'lone calls' : 'bursts', `begin: ${describeCalls(calls)}`)
    for (const call of calls) this.#make(call)
    const setbacks = this.#trouble === 'pauses' ? [this.#pause()] : []
    const resumeMs = setbacks[0]?.untilMs ?? atMs

    const isFinished = (): boolean => this.#open === 0 && applications.every(({ effects }) => effects === this.#effects)
    await sim.runUntil(() => {
      if (this.#pollDrops()) setbacks.push({ atMs: sim.nowMs, untilMs: sim.nowMs })
      return isFinished() || sim.nowMs > atMs + STEP_MS_MAX
    })
    const finishedAtMs = isFinished() ? sim.nowMs : undefined
    const times = setbacks.map(({ untilMs }) => (untilMs - atMs).toFixed(1)).join(' ')
    timeline.note(host, `${isFinished() ? 'finished' : 'is stuck'}${times && `, with setbacks after ${times} ms`}`)

    const isCalm = this.#trouble === 'none'
    const silenceMs = isCalm ? 60 : this.#random.pick([0, 1, 5, 20, 100])
    await sim.run(Math.max(0, resumeMs - sim.nowMs) + silenceMs)
    this.#steps.push({ calls, atMs, finishedAtMs, setbacks, lastDropMs, isCalm, packets: this.#census.take() })
  }

  /** Returns whether the network has dropped a packet since the last call. */
  #pollDrops(): boolean {
    const { traffic, nowMs } = this.#cluster.sim
    if (traffic.packetsLost === this.#drops.count) return false
    this.#drops = { count: traffic.packetsLost, atMs: nowMs }
    return true
  }

  /** Pauses a member, unless it is paused already. */
  #pause(): Setback {
    const cluster = this.#cluster
    const ms = this.#random.pick([5, 20, 80, 200])
    cluster.pause(this.#random.pick(cluster.hosts), ms)
    return { atMs: cluster.sim.nowMs, untilMs: cluster.sim.nowMs + ms }
  }
}
