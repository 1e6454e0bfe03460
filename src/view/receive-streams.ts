import type { ReceiveStream } from './receive-stream.js'

/**
 * The streams of the other members of a view. Each is created on first use, because in a large view most members send
 * nothing.
 */
export class ReceiveStreams {
  /** Those that exist, in the order of their ranks. */
  readonly all: ReceiveStream[] = []
  readonly #byRank: (ReceiveStream | undefined)[]
  readonly #create: (rank: number) => ReceiveStream

  constructor(members: number, create: (rank: number) => ReceiveStream) {
    this.#byRank = new Array(members).fill(undefined)
    this.#create = create
  }

  /** Undefined: no packet of that member is known, or it is this member. */
  of(rank: number): ReceiveStream | undefined {
    return this.#byRank[rank]
  }

  /** @param rank  of another member */
  open(rank: number): ReceiveStream {
    return this.#byRank[rank] ?? this.#add(rank)
  }

  /** What the senders of these streams need for congestion control, as parallel lists; none if nothing was lost. */
  arrivals(origins: readonly number[]): { ahead?: number[]; missed?: number[] } {
    if (!origins.some(origin => (this.of(origin)?.missed ?? 0) !== 0)) return {}
    return {
      ahead: origins.map(origin => this.of(origin)?.ahead ?? 0),
      missed: origins.map(origin => this.of(origin)?.missed ?? 0),
    }
  }

  /** How long the requests of these streams have waited for a report; undefined if none waits. */
  waits(origins: readonly number[], nowMs: number): number[] | undefined {
    const waits = origins.map(origin => this.of(origin)?.waitedMs(nowMs) ?? Number.POSITIVE_INFINITY)
    return waits.some(Number.isFinite) ? waits : undefined
  }

  #add(rank: number): ReceiveStream {
    const stream = this.#create(rank)
    this.#byRank[rank] = stream
    this.all.splice(this.all.findLastIndex(each => each.rank < rank) + 1, 0, stream)
    return stream
  }
}
