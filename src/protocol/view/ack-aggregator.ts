// Schedule C1 is described in docs/internals/schedules.md.

import type { tutti } from '../../wire/generated/control.js'
import { distance, earlier, later, serial } from '../../wire/seqno.js'
import type { FeedbackOptions } from './feedback.js'
import type { SafeReports } from './safe-reports.js'

/**
 * Collects the reports on safe packets at the sequencer, for all streams at once.
 *
 *      each member ── Ack ──▶ rank 0 ── Ack with `stable` ──▶ all
 *
 * Nothing here is repeated. A member that keeps waiting asks the origins, as `SafeReports` decides.
 */
export class AckAggregator {
  /** At rank 0: some stream may have become stable. */
  #hasNews = false
  readonly #options: FeedbackOptions
  readonly #safe: SafeReports
  /** By origin: the last number that this member has sent. */
  readonly #told: Int32Array

  constructor(options: FeedbackOptions, safe: SafeReports) {
    this.#options = options
    this.#safe = safe
    this.#told = new Int32Array(options.topology.size).fill(options.out.window.last)
  }

  /** Reports the streams that are not known to be stable. */
  report(): void {
    const { rank: self, incoming, stability, contacts, received, control } = this.#options
    this.#hasNews = self === 0
    if (self === 0) return
    const unstable = incoming.all.filter(({ rank, window }) => distance(window.received, stability.of(rank)) > 0)
    const origins = unstable.map(({ rank }) => rank)
    control(contacts.endpoints[0], { ack: { origins, received: origins.map(received) } })
  }

  /** Returns false if the frame is malformed. */
  onAck(rank: number, { origins, received, stable }: tutti.Ack.$Properties): boolean {
    const { rank: self, topology, stability, onAnnounced } = this.#options
    if (origins!.length !== received!.length || origins!.some(origin => origin >= topology.size)) return false
    if ((stable ? rank : self) !== 0) return false
    for (const [i, origin] of origins!.entries()) {
      const seq = serial(received![i])
      onAnnounced(origin, seq, rank)
      if (stable) this.#onStable(origin, seq)
      else stability.onReport(rank, origin, seq)
    }
    this.#hasNews = true
    return true
  }

  /** Rank 0 announces what has become stable. It must not be wedged, because it speaks for its own packets too (C1). */
  endTurn(): void {
    const { rank, incoming, stability, control } = this.#options
    if (rank !== 0 || !this.#hasNews) return
    this.#hasNews = false
    const origins: number[] = []
    for (const origin of [rank, ...incoming.all.map(stream => stream.rank)]) {
      const stable = earlier(later(stability.of(origin), stability.reportedOf(origin)), this.#options.received(origin))
      if (stable === this.#told[origin]) continue
      this.#told[origin] = stable
      this.#onStable(origin, stable)
      origins.push(origin)
    }
    if (origins.length > 0)
      control(null, { ack: { origins, received: origins.map(each => this.#told[each]), stable: true } })
  }

  /** A status message has arrived, which reports on all streams too. */
  onStatus(): void {
    this.#hasNews = true
  }

  #onStable(origin: number, seq: number): void {
    const { rank, out, stability, received } = this.#options
    // Only a forged frame names packets that this member lacks.
    if (distance(received(origin), seq) < 0) return
    stability.onStable(origin, seq)
    if (origin !== rank) return
    out.received.raiseAll(seq)
    this.#safe.onStableSent(seq)
  }
}
