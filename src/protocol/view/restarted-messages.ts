import type { AgreedView } from '../../wire/view-codec.js'
import type { OrderedDelivery } from './ordered-delivery.js'

/** A busy sender is nearly always within a message. One that arrives this soon after its restart delays nobody. */
const QUICK_MS = 250
/** A message that has not grown for this long delays nobody either. */
const STALL_MS = 1_000

interface RestartedMessage {
  readonly rank: number
  /** When a view change first interrupted it. */
  readonly sinceMs: number
  /** How much of it had arrived in this view at `progressAtMs`. */
  bytes: number
  progressAtMs: number
}

/**
 * The messages that the last view change has interrupted, and that their senders are sending again from the beginning.
 *
 * A message is delivered in one view, to all members of that view. So one that takes longer than the time between two
 * view changes would never arrive. The coordinator prevents that by admitting no newcomer while such a message makes
 * progress (membership/discovery/admission.ts).
 *
 * Senders announce nothing. If a stream ends within a message, every receiver knows that the sender's next stream
 * begins with that message (`Views.install`).
 */
export class RestartedMessages {
  readonly #view: AgreedView
  readonly #delivery: OrderedDelivery
  /** By the sender's incarnation. */
  readonly #messages = new Map<string, RestartedMessage>()

  constructor(view: AgreedView, delivery: OrderedDelivery) {
    this.#view = view
    this.#delivery = delivery
  }

  /** Notes the messages that were incomplete when the view before this one closed. */
  inherit(former: RestartedMessages, nowMs: number): void {
    for (const formerRank of former.#delivery.ranksWithinMessage) {
      const { incarnation } = former.#view.members[formerRank]
      const rank = this.#view.members.findIndex(member => member.incarnation === incarnation)
      const earlier = former.#messages.get(incarnation)
      const sinceMs = earlier === undefined || former.#hasArrived(earlier) ? nowMs : earlier.sinceMs
      if (rank >= 0) this.#messages.set(incarnation, { rank, sinceMs, bytes: 0, progressAtMs: nowMs })
    }
  }

  /** Names of the members whose restarted messages are slow, but still make progress. */
  senders(nowMs: number): string[] {
    const names: string[] = []
    for (const message of this.#messages.values()) {
      if (this.#hasArrived(message)) continue
      const bytes = this.#delivery.reader(message.rank).partialBytes
      if (bytes > message.bytes) message.progressAtMs = nowMs
      message.bytes = bytes
      if (nowMs >= message.sinceMs + QUICK_MS && nowMs < message.progressAtMs + STALL_MS)
        names.push(this.#view.members[message.rank].name)
    }
    return names
  }

  #hasArrived({ rank }: RestartedMessage): boolean {
    return this.#delivery.reader(rank).hasDelivered
  }
}
