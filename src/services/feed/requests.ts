import { NOTHING } from '../../base/async.js'
import type { MemberContext } from '../../runtime/context.js'
import type { ServiceChannel } from '../../runtime/service-channel.js'
import { CONTROL } from '../../runtime/traffic.js'
import type { Peer } from '../../wire/view-codec.js'
import { pack } from '../msgpack/index.js'
import { ANSWER, type FeedReply, type FeedRequest, NO_REPLY } from './messages.js'
import type { FeedServer } from './server.js'

/** The pause before the servers are asked again. */
export const RETRY_MS = 200
const PATIENCE_MAX = 64

interface OpenRequest {
  readonly id: number
  readonly server: string
  readonly parts: Uint8Array[]
  readonly answered: PromiseWithResolvers<FeedReply>
}

/** Asks the servers. A member has one open request, so it cannot fill a server's memory or link. */
export class FeedRequests {
  /** Another object whenever data has arrived. */
  progress = {}
  readonly #channel: ServiceChannel
  readonly #context: MemberContext
  readonly #own: Pick<FeedServer, 'reply'>
  #asking: Promise<unknown> = Promise.resolve()
  #open: OpenRequest | undefined
  #lastId = 0
  /** For how many failure timeouts a server may be silent, in this view. */
  #patience = 1
  /** The incarnation of the server that has sent the last data. */
  #preferred: string | undefined

  constructor(channel: ServiceChannel, context: MemberContext, own: Pick<FeedServer, 'reply'>) {
    this.#channel = channel
    this.#context = context
    this.#own = own
  }

  /** The servers in the order in which to ask them. Members begin at different ones, and spare the sequencer. */
  get servers(): Peer[] {
    const { latestView, rank, engine } = this.#context
    if (latestView === null) return []
    const [first, ...others] = latestView.members.filter(({ hasLog }) => hasLog)
    const at = Math.max(0, rank) % (others.length || 1)
    const all = first === undefined ? [] : [...others.slice(at), ...others.slice(0, at), first]
    const self = engine.self.incarnation
    const merit = ({ incarnation }: Peer): number =>
      incarnation === self ? 2 : Number(incarnation === this.#preferred && incarnation !== first.incarnation)
    return all.sort((a, b) => merit(b) - merit(a))
  }

  /** @param requestOf  called when the turn of the request has come. Returns undefined if it is no longer wanted */
  ask({ incarnation: server }: Peer, requestOf: (id: number) => FeedRequest | undefined): Promise<FeedReply> {
    const reply = this.#asking.then(() => {
      const request = requestOf(++this.#lastId)
      if (request === undefined) return NO_REPLY
      const open: OpenRequest = { id: request[1], server, parts: [], answered: Promise.withResolvers() }
      const settle = (reply: FeedReply): void => void (this.#open === open && this.#settle(reply))
      this.#open = open
      this.#restartTimeout()
      if (server === this.#context.engine.self.incarnation) void this.#own.reply(request).then(settle)
      else
        this.#channel.tell(server, pack(request), CONTROL).catch(error => {
          this.#context.onSendError(error)
          settle(NO_REPLY)
        })
      return open.answered.promise
    })
    this.#asking = reply.then(NOTHING)
    return reply
  }

  /** Resolves when it is time to ask again. */
  pause(): Promise<void> {
    return new Promise(resolve => this.#context.driver.after(RETRY_MS, resolve))
  }

  onPart(from: string, id: number, part: Uint8Array): void {
    if (this.#open?.id !== id || this.#open.server !== from) return
    // An answer without data has one part.
    if (this.#open.parts.push(part) > 1) this.progress = {}
    this.#restartTimeout()
  }

  onEnd(from: string, id: number, runsParts: number): void {
    if (this.#open?.id !== id || this.#open.server !== from) return
    const { parts } = this.#open
    const answer = ANSWER.read(Buffer.concat(parts.slice(runsParts)))
    if (answer === null) this.#channel.countMalformed()
    this.#settle(answer === null ? NO_REPLY : { answer, runs: parts.slice(0, runsParts) })
  }

  onView(): void {
    this.#patience = 1
    if (this.#open !== undefined && this.#context.member(this.#open.server) === undefined) this.giveUp()
  }

  /** No answer to the open request will come. */
  giveUp(): void {
    this.#settle(NO_REPLY)
  }

  #restartTimeout(): void {
    const { driver, latestView } = this.#context
    driver.cancel(this.#onTimeout)
    driver.after(this.#patience * (latestView?.failureTimeoutMs ?? RETRY_MS), this.#onTimeout)
  }

  /** Every server may need longer for a page, so the next request gets more time. */
  readonly #onTimeout = (): void => {
    this.#patience = Math.min(PATIENCE_MAX, 2 * this.#patience)
    this.giveUp()
  }

  #settle(reply: FeedReply): void {
    if (this.#open === undefined) return
    if (reply.answer[0] === 'page' || reply.answer[0] === 'excerpt') {
      this.#preferred = this.#open.server
      this.progress = {}
    }
    this.#context.driver.cancel(this.#onTimeout)
    this.#open.answered.resolve(reply)
    this.#open = undefined
  }
}
