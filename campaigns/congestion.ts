import { SeededRandom } from '../src/sim/random.js'
import type { Simulation } from '../src/sim/simulation.js'
import type { Link } from '../src/sim/switch/links.js'

/** Faults of the switch. Congested seeds have them in addition to their other faults. */
export const LINK_FAULT_KINDS = ['slow-port', 'small-queues', 'burst-loss', 'slow-multicast', 'tcp-flow'] as const

export type LinkFaultKind = (typeof LINK_FAULT_KINDS)[number]

export interface CongestionOptions {
  /** If true, every seed has congested links, and if false, none has. Default: a third of the seeds. */
  readonly congested?: boolean | undefined
}

export interface Congestion {
  readonly kind: LinkFaultKind
  readonly link: Link
  /** The host whose link changes, and to which a TCP flow goes. If undefined, all links change. */
  readonly host: string | undefined
}

const CONGESTED = 1 / 3
const MBIT = 125
const KIB = 1_024

/**
 * The generator for the congestion of a seed, or undefined if it has none. It is separate, so the other draws do not
 * depend on it.
 */
export function congestionRandom(seed: number, { congested }: CongestionOptions): SeededRandom | undefined {
  const random = new SeededRandom(seed).fork().fork().fork()
  const isDrawn = random.chance(CONGESTED)
  return (congested ?? isDrawn) ? random : undefined
}

export function congestionOf(kind: LinkFaultKind, hosts: readonly string[], random: SeededRandom): Congestion {
  const host = random.pick(hosts)
  const hostOrAll = random.chance(0.5) ? host : undefined
  const bytesPerMs = MBIT * random.pick([1, 2, 5, 10])
  const queueBytes = KIB * random.pick([8, 16, 32, 128])
  switch (kind) {
    case 'slow-port':
    case 'tcp-flow':
      return { kind, host, link: { bytesPerMs, queueBytes } }
    case 'small-queues': {
      const sendQueueBytes = random.chance(0.5) ? 4 * queueBytes : undefined
      const link = { bytesPerMs: 10 * bytesPerMs, queueBytes: queueBytes / 4, sendQueueBytes }
      return { kind, host: undefined, link }
    }
    case 'burst-loss':
      return {
        kind,
        host: hostOrAll,
        link: { loss: random.pick([0.01, 0.05, 0.1]), burstPackets: 3 + random.below(18) },
      }
    case 'slow-multicast': {
      const link = { multicastBytesPerMs: bytesPerMs, multicastLoss: random.pick([0, 0.05, 0.2]), queueBytes }
      return { kind, host: hostOrAll, link }
    }
  }
}

/** Returns a function that ends the congestion. */
export function congest(sim: Simulation, { kind, link, host }: Congestion): () => void {
  const ends = [sim.shape(link, host), ...(kind === 'tcp-flow' ? [sim.compete(host!)] : [])]
  return () => {
    for (const end of ends) end()
  }
}

/** The congestion of a workload that draws its faults while it runs. */
export class Congester {
  readonly #sim: Simulation
  readonly #random: SeededRandom | undefined
  #ends: (() => void)[] = []
  #strikes = 0

  constructor(sim: Simulation, options: CongestionOptions) {
    this.#sim = sim
    this.#random = congestionRandom(sim.seed, options)
  }

  get isCongested(): boolean {
    return this.#random !== undefined
  }

  get figures(): Record<string, number> {
    return { congestions: this.#strikes, 'packets dropped at ports': this.#sim.traffic.portDrops }
  }

  /** In a congested seed, replaces the last faults of the switch with one or two new ones, until `heal`. */
  strike(hosts: readonly string[]): void {
    const random = this.#random
    if (random === undefined) return
    for (const end of this.#ends) end()
    this.#ends = Array.from({ length: 1 + random.below(2) }, () => {
      const congestion = congestionOf(random.pick(LINK_FAULT_KINDS), hosts, random)
      this.#strikes++
      return congest(this.#sim, congestion)
    })
  }
}
