import type { Endpoint } from '../../src/base/types.js'
import type { SimNetworkPort } from '../../src/sim/sim-network.js'
import type { Simulation } from '../../src/sim/simulation.js'
import { isSame } from '../../src/wire/endpoints.js'
import { SEARCH_MS } from '../../src/wire/timing.js'
import type { WorkloadCheckers } from './checker.js'
import type { HostProcess } from './process.js'

/** A member with a quorum that was awake, and whose packets could get through to a new process and back. */
export interface ReachedMember {
  readonly process: string
  /** Since when that has been so without a break. */
  readonly sinceMs: number
  /** No packet was lost, and a round trip took at most a few milliseconds. */
  readonly isPrompt: boolean
}

/** The time from the start of a new process until its first view. */
export interface Search {
  readonly process: string
  readonly fromMs: number
  readonly untilMs: number
  /** Whether that view continues a group which was running without this process. */
  readonly hasFoundGroup: boolean
  readonly reached: readonly ReachedMember[]
}

export const FOUNDING_CHECKERS: WorkloadCheckers<readonly Search[]> = {
  /**
   * A new process neither founds a group nor completes a new one while it can reach a member that has a quorum. That
   * member must have been reachable for as long as a founder searches. A prompt one counts in a shorter search too.
   */
  *'no-second-group'(searches) {
    for (const { process, fromMs, untilMs, hasFoundGroup, reached } of searches) {
      const overlooked = reached.find(
        ({ sinceMs, isPrompt }) => sinceMs <= untilMs - SEARCH_MS || (isPrompt && sinceMs <= fromMs),
      )
      if (hasFoundGroup || overlooked === undefined) continue
      yield { process, atMs: untilMs, what: `has begun in a new group, although it could reach ${overlooked.process}` }
    }
  },
}

const LOOK_MS = 10
/** At this loss, all requests of a search fail less than once in a million times. */
const LOSS_MAX = 0.02
/** One-way delays. */
const DELAY_MS_MAX = 20
const PROMPT_MS_MAX = 2

interface Audited {
  readonly sim: Simulation
  readonly processes: readonly HostProcess[]
}

/** Records whom each new process could have reached while it searched for its group. */
export class FoundingAuditor {
  readonly searches: Search[] = []
  readonly #cluster: Audited
  readonly #ports = new WeakMap<HostProcess, SimNetworkPort>()

  constructor(cluster: Audited) {
    this.#cluster = cluster
  }

  /** Must be called before the member starts. */
  watch(process: HostProcess, port: SimNetworkPort): void {
    const { sim } = this.#cluster
    this.#ports.set(process, port)
    if (process.options.byzantine !== undefined) return
    let fromMs: number | undefined
    let reached: ReachedMember[] = []
    /** The endpoints of the members that have been in a group without this process. */
    const running = new Set<Endpoint>()
    const look = (): void => {
      fromMs ??= sim.nowMs
      const others = this.#cluster.processes.filter(other => other !== process && other.group !== undefined)
      reached = others.flatMap(other => this.#reach(port, other, reached) ?? [])
      for (const other of others)
        if (!other.group!.view.members.some(({ endpoint }) => isSame(endpoint, port.endpoint)) || fromMs === sim.nowMs)
          running.add(this.#ports.get(other)!.endpoint)
    }
    const keepLooking = (): void => {
      if (port.onReach === undefined || !process.isRunning) return
      if (port.process.isStarted) look()
      sim.at(sim.nowMs + (fromMs === undefined ? 0.1 : LOOK_MS), keepLooking)
    }
    port.onReach = endpoints => {
      if (endpoints.length === 0) return
      port.onReach = undefined
      // A member that passes a view before its start has it from its log, and restarts that group.
      if (!port.process.isStarted) return
      look()
      const hasFoundGroup = [...running].some(known => endpoints.some(endpoint => isSame(endpoint, known)))
      this.searches.push({ process: process.id, fromMs: fromMs!, untilMs: sim.nowMs, hasFoundGroup, reached })
    }
    keepLooking()
  }

  /** @param before  the result of the previous look */
  #reach(from: SimNetworkPort, member: HostProcess, before: readonly ReachedMember[]): ReachedMember | undefined {
    const { sim } = this.#cluster
    const to = this.#ports.get(member)!
    const isUp = member.isActive && !to.process.isPaused && member.group!.hasQuorum
    if (!isUp || sim.isCongested || to.isTranslated) return undefined
    if (from.peers !== undefined && !from.peers.addresses.includes(to.endpoint.address)) return undefined
    const ways = [sim.way(from.process.name, member.host), sim.way(member.host, from.process.name)]
    if (ways.some(way => way.isMulticastCut || way.isUnicastCut || way.bytesMax < Infinity)) return undefined
    const loss = Math.max(...ways.map(way => way.loss + way.corrupt))
    const delayMs = sim.latencyMsMax + Math.max(...ways.map(way => way.delayMaxMs + (way.reorder > 0 ? 10 : 0)))
    if (loss > LOSS_MAX || delayMs > DELAY_MS_MAX) return undefined
    const last = before.find(({ process }) => process === member.id) ?? { sinceMs: sim.nowMs, isPrompt: true }
    const isPrompt = last.isPrompt && loss === 0 && delayMs <= PROMPT_MS_MAX && !from.process.isPaused
    return { process: member.id, sinceMs: last.sinceMs, isPrompt }
  }
}
