import { JOIN_MS_MAX } from '../../wire/timing.js'
import type { AgreedView, Peer } from '../../wire/view-codec.js'
import type { OrderedDelivery } from './ordered-delivery.js'

/** A busy sender is nearly always within a message. One that arrives this soon after its restart delays nobody. */
const QUICK_MS = 250
/** A message that has not grown for this long delays nobody either. */
const STALL_MS = 1_000
/** After this time, a view change that restarts the message anyway also lets the waiting newcomers in. */
const PATIENCE_MS = 30_000
/** They are admitted for this long, in which each of them repeats its request. */
const ADMISSION_MS = 2.5 * JOIN_MS_MAX

interface RestartedMessage {
  readonly rank: number
  /** The view in which it began. */
  readonly firstView: AgreedView
  /** From when newcomers wait for it. */
  readonly waitFromMs: number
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
 * A server that keeps restarting would prolong that wait for ever. So after PATIENCE_MS, the next restart of the
 * message lets the newcomers in, which costs the message little. The departure of a newcomer does not count as such a
 * restart. Otherwise each batch of visitors would let the next one in, and the message would never arrive.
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
      if (rank < 0) continue
      const earlier = former.#messages.get(incarnation)
      const isNew = earlier === undefined || former.#hasArrived(earlier)
      const firstView = isNew ? former.#view : earlier.firstView
      let waitFromMs = isNew ? nowMs + QUICK_MS : earlier.waitFromMs
      if (nowMs >= waitFromMs + PATIENCE_MS && !onlyVisitorsLeave(firstView, former.#view, this.#view))
        waitFromMs = nowMs + ADMISSION_MS
      this.#messages.set(incarnation, { rank, firstView, waitFromMs, bytes: 0, progressAtMs: nowMs })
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
      if (nowMs >= message.waitFromMs && nowMs < message.progressAtMs + STALL_MS)
        names.push(this.#view.members[message.rank].name)
    }
    return names
  }

  #hasArrived({ rank }: RestartedMessage): boolean {
    return this.#delivery.reader(rank).hasDelivered
  }
}

/** Whether `next` differs from `former` by the departure of members that have joined after the view `first`. */
function onlyVisitorsLeave(first: AgreedView, former: AgreedView, next: AgreedView): boolean {
  const lacks = ({ members }: AgreedView, peer: Peer): boolean =>
    members.every(({ incarnation }) => incarnation !== peer.incarnation)
  const left = former.members.filter(peer => lacks(next, peer))
  const hasJoiner = next.members.length > former.members.length - left.length
  return left.length > 0 && !hasJoiner && left.every(peer => lacks(first, peer))
}
