import type { tutti } from '../../../wire/generated/control.js'
import { distance, serial } from '../../../wire/seqno.js'
import type { FeedbackOptions } from '../feedback.js'

/** A follower tells the core about an unstable stream that the core's heartbeats have omitted for this many periods. */
const UNMENTIONED_PERIODS = 2

/**
 * The streams with packets that are not known to be stable. Heartbeats list only these, so their size does not depend
 * on the view's. A member that is cut off from a sender learns from them which packets exist, and which are stable.
 */
export class UnstableStreams {
  /** The streams that were unstable when the last period ended. */
  lasting: ReadonlySet<number> = new Set()
  readonly #options: FeedbackOptions
  /** By origin: number of periods since the core has mentioned the stream. */
  readonly #periods = new Map<number, number>()

  constructor(options: FeedbackOptions) {
    this.#options = options
  }

  get size(): number {
    return this.#periods.size
  }

  get origins(): number[] {
    return [...this.#periods.keys()]
  }

  add(origin: number): void {
    if (!this.#periods.has(origin)) this.#periods.set(origin, 0)
  }

  /** Every member holds the stream of `origin`, another member, up to `seq`. */
  onStable(origin: number, seq: number): void {
    const { stability, incoming } = this.#options
    stability.onStable(origin, seq)
    const stream = incoming.of(origin)
    // No later packet may come that would release the last ones.
    if (stream !== undefined && distance(stream.window.received, seq) >= 0) stream.onStable(seq)
  }

  /**
   * Merges the streams listed in a heartbeat of `source`. Returns whether it has an outdated stable number for this
   * member's own stream.
   */
  merge(source: number, origins: readonly number[], received: readonly number[], stable: readonly number[]): boolean {
    const { rank, topology, stability, onAnnounced } = this.#options
    let isOwnOutdated = false
    for (const [i, origin] of origins.entries()) {
      const isOutdated = distance(stability.of(origin), serial(stable[i])) > 0
      if (origin === rank) isOwnOutdated = isOutdated
      else {
        onAnnounced(origin, serial(received[i]), source)
        this.onStable(origin, serial(stable[i]))
      }
      // The core answers with its next heartbeat.
      if (this.#periods.has(origin) || (isOutdated && !topology.isFollower(rank))) this.#periods.set(origin, 0)
    }
    return isOwnOutdated
  }

  digest(origins = this.origins): tutti.Beat.$Properties {
    const { received, stability } = this.#options
    return { origins, received: origins.map(received), stable: origins.map(origin => stability.of(origin)) }
  }

  /** Forgets the streams that have become stable. Returns those of which the core seems to know nothing. */
  endPeriod(): number[] {
    const { rank, out, incoming, stability } = this.#options
    const unmentioned: number[] = []
    for (const [origin, periods] of this.#periods) {
      const window = origin === rank ? out.window : incoming.of(origin)?.window
      if (window === undefined || stability.isStable(origin, window.last)) this.#periods.delete(origin)
      else {
        this.#periods.set(origin, periods + 1)
        if (periods >= UNMENTIONED_PERIODS) unmentioned.push(origin)
      }
    }
    this.lasting = new Set(this.#periods.keys())
    return unmentioned
  }
}
