/** The faults of the network: cuts, partitions and impairments, between some members or between all. */

/** How the network treats packets. Probabilities range from 0 to 1, and are drawn for each packet at each receiver. */
export interface Impairment {
  /** The probability that a packet is lost. */
  readonly loss?: number
  /** The probability that a packet arrives twice. */
  readonly duplicate?: number
  /** The probability that a packet is delayed by up to 10 ms, so that later ones overtake it. */
  readonly reorder?: number
  /** The probability that some bits of a packet are flipped, or that it is truncated. */
  readonly corrupt?: number
  /** Delay of a datagram in addition to `latencyMs`, drawn from this range. Datagrams stay in order. */
  readonly delayMs?: readonly [min: number, max: number]
  /** Longer packets are lost, as on a path with a small MTU behind a firewall that drops ICMP. */
  readonly bytesMax?: number
}

/** The senders and receivers whose packets an impairment affects, by member name. Default: all. */
export interface Scope {
  readonly from?: string | readonly string[]
  readonly to?: string | readonly string[]
}

export interface CutOptions {
  /** Only multicast packets are lost, as when a switch forgets a multicast group. Default: false. */
  readonly multicastOnly?: boolean
  /** Only unicast packets are lost, as behind a firewall that opens only the group's port. Default: false. */
  readonly unicastOnly?: boolean
}

/** The combined faults on the path from one member to another. */
export interface PathFaults {
  isCut: boolean
  /** A firewall has cut it, and answers that the port is closed. */
  isRejected: boolean
  /** A lasting firewall does so. That must mislead no member. */
  isBarred: boolean
  isMulticastCut: boolean
  isUnicastCut: boolean
  /** Longer packets are lost. */
  bytesMax: number
  loss: number
  duplicate: number
  reorder: number
  corrupt: number
  delayMinMs: number
  delayMaxMs: number
}

interface Cut {
  readonly from: string
  readonly to: string
  readonly multicastOnly: boolean
  readonly unicastOnly: boolean
}

interface Partition {
  readonly sides: readonly ReadonlySet<string>[]
  readonly rejects: boolean
}

interface Barrier {
  readonly paths: readonly (readonly [from: string, to: string])[]
  readonly rejects: boolean
}

interface ScopedImpairment {
  readonly impairment: Impairment
  readonly from: ReadonlySet<string> | undefined
  readonly to: ReadonlySet<string> | undefined
}

export class Conditions {
  readonly #always: Impairment
  readonly #cuts = new Set<Cut>()
  readonly #partitions = new Set<Partition>()
  readonly #barriers = new Set<Barrier>()
  readonly #impairments = new Set<ScopedImpairment>()
  /** A cache by sender and receiver, because every packet needs this, and conditions seldom change. */
  readonly #ways = new Map<string, Map<string, PathFaults>>()

  constructor(always: Impairment) {
    checkImpairment(always)
    this.#always = always
  }

  /** Whether there are no faults besides the permanent impairment and the barriers. */
  get healed(): boolean {
    return this.#cuts.size + this.#partitions.size + this.#impairments.size === 0
  }

  /** `impair`, `cut` and `partition` each return a function that ends the fault. */
  impair(impairment: Impairment, scope: Scope): () => void {
    checkImpairment(impairment)
    return this.#begin(this.#impairments, { impairment, from: names(scope.from), to: names(scope.to) })
  }

  cut(from: string, to: string, options: CutOptions): () => void {
    return this.#begin(this.#cuts, { from, to, multicastOnly: false, unicastOnly: false, ...options })
  }

  partition(sides: readonly (readonly string[])[], rejects = false): () => void {
    return this.#begin(this.#partitions, { sides: sides.map(side => new Set(side)), rejects })
  }

  /** Cuts paths as a part of the network's design: `heal` does not end that. */
  separate(paths: Barrier['paths'], rejects: boolean): () => void {
    return this.#begin(this.#barriers, { paths, rejects })
  }

  heal(): void {
    this.#cuts.clear()
    this.#partitions.clear()
    this.#impairments.clear()
    this.#ways.clear()
  }

  way(from: string, to: string): PathFaults {
    // A thousand members have a million paths, which are usually all alike.
    const isWhole = this.#cuts.size + this.#partitions.size + this.#barriers.size === 0
    return isWhole && this.#areUniform ? this.#cached('', '') : this.#cached(from, to)
  }

  get #areUniform(): boolean {
    for (const { from, to } of this.#impairments) if (from !== undefined || to !== undefined) return false
    return true
  }

  #cached(from: string, to: string): PathFaults {
    let ways = this.#ways.get(from)
    if (ways === undefined) {
      ways = new Map()
      this.#ways.set(from, ways)
    }
    let way = ways.get(to)
    if (way === undefined) {
      way = this.#wayBetween(from, to)
      ways.set(to, way)
    }
    return way
  }

  #wayBetween(from: string, to: string): PathFaults {
    const cuts = [...this.#cuts].filter(cut => cut.from === from && cut.to === to)
    // Members that no side names form one more side: `findIndex` returns -1 for all of them.
    const partitions = [...this.#partitions].filter(
      ({ sides }) => sides.findIndex(side => side.has(from)) !== sides.findIndex(side => side.has(to)),
    )
    const isRejected = partitions.some(({ rejects }) => rejects)
    const barriers = [...this.#barriers].filter(({ paths }) => paths.some(([a, b]) => a === from && b === to))
    const isBarred = barriers.some(({ rejects }) => rejects)
    const isCut = partitions.length + barriers.length > 0 || cuts.some(cut => !cut.multicastOnly && !cut.unicastOnly)
    const isMulticastCut = isCut || cuts.some(cut => cut.multicastOnly)
    const isUnicastCut = isCut || cuts.some(cut => cut.unicastOnly)
    const clear = { bytesMax: Infinity, loss: 0, duplicate: 0, reorder: 0, corrupt: 0, delayMinMs: 0, delayMaxMs: 0 }
    const way: PathFaults = { ...clear, isCut, isRejected, isBarred, isMulticastCut, isUnicastCut }
    add(this.#always, way)
    for (const scoped of this.#impairments) {
      if (scoped.from?.has(from) === false || scoped.to?.has(to) === false) continue
      add(scoped.impairment, way)
    }
    return way
  }

  #begin<T>(set: Set<T>, item: T): () => void {
    set.add(item)
    this.#ways.clear()
    return () => {
      set.delete(item)
      this.#ways.clear()
    }
  }
}

const PROBABILITIES = ['loss', 'duplicate', 'reorder', 'corrupt']

/** A misspelt name must throw, because the run would use a perfect network and pass. */
function checkImpairment(impairment: Impairment): void {
  for (const [name, value] of Object.entries(impairment)) {
    if (name === 'bytesMax' && typeof value === 'number' && value > 0) continue
    const isDelay = name === 'delayMs' && Array.isArray(value) && value.every(ms => ms >= 0 && ms < Infinity)
    if (value === undefined || isDelay || (PROBABILITIES.includes(name) && value >= 0 && value <= 1)) continue
    const known = `${PROBABILITIES.join(', ')} (from 0 to 1), bytesMax and delayMs ([min, max])`
    throw new RangeError(`${name}: ${value} is not an impairment; use ${known}`)
  }
}

const names = (scope: string | readonly string[] | undefined): ReadonlySet<string> | undefined =>
  scope === undefined ? undefined : new Set(typeof scope === 'string' ? [scope] : scope)

// The probability that at least one of two independent causes affects a packet.
const either = (p: number, q: number | undefined): number => (q === undefined ? p : 1 - (1 - p) * (1 - q))

function add(impairment: Impairment, to: PathFaults): void {
  to.loss = either(to.loss, impairment.loss)
  to.duplicate = either(to.duplicate, impairment.duplicate)
  to.reorder = either(to.reorder, impairment.reorder)
  to.corrupt = either(to.corrupt, impairment.corrupt)
  to.bytesMax = Math.min(to.bytesMax, impairment.bytesMax ?? Infinity)
  if (impairment.delayMs) {
    to.delayMinMs += impairment.delayMs[0]
    to.delayMaxMs += impairment.delayMs[1]
  }
}
