import type { SeededRandom } from '../../src/sim/random.js'
import type { Simulation } from '../../src/sim/simulation.js'
import type { ClusterOptions } from './options.js'

type Path = readonly [from: string, to: string]

/** Which packets between clients do not pass. */
interface Layout {
  readonly name: string
  /** Whether a firewall answers each probe on a cut path as if the process had ended. */
  readonly rejects: boolean
  /** The cut paths between two clients. */
  between(a: string, b: string): Path[]
}

/**
 * The longest pause in the writes of a client, when barriers change in a healthy group. Followers test a path at most
 * once a second, and the two ends of a one-way cut find it one after the other.
 */
export const DETOUR_MS = 2_500
/** The share of the runs that begin with cuts. */
const CUT_RUNS = 0.6
/** The share of the clients of a run that are behind an address translator. */
const TRANSLATED_SHARES = [0, 0, 0.5, 0.5, 1]
/** Few, so that clients often share one. */
const GATEWAYS = ['198.51.100.1', '198.51.100.2']

/**
 * The firewalls and address translators that keep the clients of a cluster from each other. Every client still reaches
 * every server.
 *
 * Where servers relay, barriers are no fault that a group may wait out. So they outlast `heal`, and all checkers judge
 * such a network as a healthy one. Elsewhere there are only plain cuts, which `heal` ends.
 */
export class ClientBarriers {
  /** Whether servers relay. */
  readonly areLasting: boolean
  readonly #sim: Simulation
  readonly #random: SeededRandom
  readonly #translatedShare: number
  readonly #clients: string[] = []
  /** By gateway: makes it forget its ports. */
  readonly #gateways = new Map<string, () => void>()
  #layout: Layout | undefined
  #cuts: Path[] = []
  #lifts: (() => void)[] = []

  /** @param random  a generator of its own, so that the draws of the workload do not depend on the barriers */
  constructor(sim: Simulation, { peers = false }: ClusterOptions, random: SeededRandom) {
    this.areLasting = peers
    this.#sim = sim
    this.#random = random
    this.#translatedShare = random.pick(TRANSLATED_SHARES)
    if (this.areLasting && random.chance(CUT_RUNS)) this.#layout = this.#drawLayout()
  }

  get hasGateways(): boolean {
    return this.#gateways.size > 0
  }

  /** The clients to which the link of this one is cut in either direction. */
  cutFrom(client: string): string[] {
    return [...new Set(this.#cuts.filter(path => path.includes(client)).flat())].filter(each => each !== client)
  }

  /** Must be called before a client sends its first packet. */
  add(client: string): void {
    if (this.#clients.includes(client)) return
    if (this.areLasting) {
      this.#cutOff(client, this.#clients)
      if (this.#random.chance(this.#translatedShare)) this.#translate(client)
    }
    this.#clients.push(client)
  }

  /** Replaces the cuts by new ones among the clients that `hosts` has. Some links then work again. */
  rearrange(hosts: readonly string[]): void {
    for (const lift of this.#lifts.splice(0)) lift()
    this.#cuts = []
    this.#layout = this.#drawLayout()
    const clients = this.#clients.filter(client => hosts.includes(client))
    for (const [i, client] of clients.entries()) this.#cutOff(client, clients.slice(0, i))
  }

  /** One gateway restarts, if there is one. */
  forgetPorts(): void {
    if (!this.hasGateways) return
    const [gateway, forget] = this.#random.pick([...this.#gateways])
    this.#sim.faults.strike(`loss of the ports of the gateway ${gateway}`)
    forget()
  }

  #translate(client: string): void {
    const gateway = this.#random.pick(GATEWAYS)
    this.#gateways.set(gateway, this.#sim.translate([client], gateway))
    this.#sim.faults.begin('workload', `${client} behind the gateway ${gateway}`)
  }

  #cutOff(client: string, others: readonly string[]): void {
    const [sim, layout] = [this.#sim, this.#layout]
    const cuts = others.flatMap(other => layout?.between(client, other) ?? [])
    if (layout === undefined || cuts.length === 0) return
    this.#cuts.push(...cuts)
    if (!this.areLasting) return void this.#lifts.push(...cuts.map(([from, to]) => sim.cut(from, to)))
    const paths = cuts.map(path => path.join('>')).join(' ')
    const fault = `${layout.rejects ? 'rejecting' : 'dropping'} firewall ${layout.name}: ${paths}`
    this.#lifts.push(sim.separate(cuts, layout.rejects), sim.faults.begin('workload', fault))
  }

  #drawLayout(): Layout {
    const random = this.#random
    const sides = new Map<string, boolean>()
    const sideOf = (client: string): boolean => sides.getOrInsertComputed(client, () => random.chance(0.5))
    const both = (a: string, b: string): Path[] => [
      [a, b],
      [b, a],
    ]
    const one = (a: string, b: string): Path[] => [random.pick(both(a, b))]
    const [name, between] = random.pick<[string, Layout['between']]>([
      ['around each client', both],
      ['in one direction of each link', one],
      ['between two sets of clients', (a, b) => (sideOf(a) === sideOf(b) ? [] : both(a, b))],
      ['on some links', (a, b) => (random.chance(0.4) ? random.pick([both, both, one])(a, b) : [])],
    ])
    return { name, between, rejects: random.chance(0.4) }
  }
}
