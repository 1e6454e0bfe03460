// How callers find the responders of a topic:
//
//   responder  ── its prefixes ────►  all members     a control frame, repeated at growing intervals
//   caller     ── watch ───────────►  responder       at the first request to a topic with one of those prefixes
//   responder  ── open … listed ───►  caller          then each later open and close
//
// The announcement is no message of the group. So it enters no log, and does not give a lineage a history that would
// count in a merge. A caller opens direct streams only to the members that may respond to its topics.
import type { Message } from '../../base/delivery.js'
import type { ViewEvent } from '../../base/types.js'
import type { MemberContext } from '../../runtime/context.js'
import { bytesOf } from '../../runtime/send-options.js'
import type { Service } from '../../runtime/service.js'
import type { ServiceChannel } from '../../runtime/service-channel.js'
import { IN_ORDER } from '../../runtime/traffic.js'
import { pack } from '../msgpack/index.js'
import type { RequestSink, Requests } from '../requests/service.js'
import { ResponderDirectory } from './directory.js'
import { NOTICES, type ResponderNotice, type SendNotice } from './messages.js'
import { OwnResponders } from './own-responders.js'

export class Responders implements Service {
  readonly directory: ResponderDirectory
  readonly #own: OwnResponders
  readonly #channel: ServiceChannel
  readonly #context: MemberContext

  constructor(channel: ServiceChannel, context: MemberContext, requests: Requests) {
    // A notice must not overtake the replies, nor they the notice.
    const tell: SendNotice = (to, notice) => void channel.tell(to, pack(notice), IN_ORDER).catch(context.onSendError)
    const onAnnounced = (prefixes: readonly number[]): void =>
      this.directory.onAnnounced(context.engine.self.incarnation, prefixes)
    this.directory = new ResponderDirectory(context, requests, tell)
    this.#own = new OwnResponders(context, requests, tell, onAnnounced)
    this.#channel = channel
    this.#context = context
  }

  /** See `OwnResponders.open`. @throws TuttiError if the pattern does not fit into a message */
  open(bus: string, pattern: string, handler: RequestSink): () => void {
    bytesOf(pack(['open', 2 ** 31, bus, pattern] satisfies ResponderNotice), this.#channel.payloadBytesMax)
    return this.#own.open(bus, pattern, handler)
  }

  onView({ view, change }: ViewEvent): void {
    const present = new Set(view.members.map(({ incarnation }) => incarnation))
    this.directory.keep(incarnation => present.has(incarnation))
    if (change.stayed.length === 0 && view.members.length > 1) this.directory.onEntered()
    this.#own.forgetFormerMembers()
    if (change.stayed.length < view.members.length) this.#own.announceAgain()
  }

  onTold({ from, data }: Message<'told'>): void {
    const notice = NOTICES.read(data)
    if (notice === null) return this.#channel.countMalformed()
    if (this.#context.member(from.incarnation) === undefined) return
    if (notice[0] === 'watch') this.#own.onWatch(from.incarnation)
    else if (notice[0] === 'open') this.directory.onOpen(from, notice[1], notice[2], notice[3])
    else if (notice[0] === 'listed') this.directory.onListed(from)
    else this.directory.onClose(from, notice[1], notice[2])
  }

  abandon(): void {
    this.directory.keep(() => false)
  }
}
