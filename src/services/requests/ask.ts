import { aborted, NOTHING, onAbort } from '../../base/async.js'
import type { Message } from '../../base/delivery.js'
import { TuttiError } from '../../base/errors.js'
import type { Member } from '../../base/types.js'
import type { Waiting } from '../../runtime/wait-monitor.js'
import type { ChannelId } from '../../wire/channel-id.js'
import { OPEN_REQUESTS_MAX } from './limit.js'
import { FOR_CHANNEL, HEADER_BYTES, NO_LISTENER, REPLY } from './messages.js'
import type { OutgoingRequests } from './outgoing.js'
import { OutgoingRequest } from './outgoing-request.js'
import { Reply } from './request.js'
import type { RequestRoute } from './route.js'
import type { RequestTally } from './tally.js'
import { type Callee, RequestTarget } from './target.js'

/** The listeners for requests on one channel of a member. */
export class ChannelTarget extends RequestTarget {
  readonly tally: RequestTally

  constructor(callee: Callee, { tag, check }: ChannelId, tally: RequestTally) {
    super(callee, FOR_CHANNEL, tag, check)
    this.tally = tally
  }
}

/** A call of `ask`: a request to one channel of one member. */
export class Ask extends OutgoingRequest {
  readonly reply: Promise<Reply>
  readonly #route: RequestRoute
  readonly #outgoing: OutgoingRequests
  #resolve!: (reply: Reply) => void
  #reject!: (error: TuttiError) => void
  #detach = NOTHING

  constructor(outgoing: OutgoingRequests, route: RequestRoute, frame: Uint8Array, calledAtMs: number) {
    super(frame, calledAtMs)
    this.#route = route
    this.#outgoing = outgoing
    this.reply = new Promise((resolve, reject) => {
      this.#resolve = resolve
      this.#reject = reject
    })
  }

  findRoute(): RequestRoute {
    return this.#route
  }

  get openMax(): number {
    return OPEN_REQUESTS_MAX
  }

  get hasTimeout(): boolean {
    return false
  }

  tallyOn({ targets: [target] }: RequestRoute): RequestTally {
    return target.tally
  }

  cancelOn(signal: AbortSignal): void {
    this.signal = signal
    this.#detach = onAbort(signal, () => this.reject(askAborted(this.#route.members[0], signal)))
  }

  onAnswer(kind: number, message: Message<'told'>): void {
    const { from } = message
    const content = message.dataFrom(HEADER_BYTES)
    if (kind === NO_LISTENER) return this.onRefused()
    if (kind !== REPLY) return this.reject(threw(from, content))
    this.#resolve(new Reply(from, content))
    this.#end(undefined)
  }

  onRefused(): void {
    this.reject(noListener(this.#route.members[0]))
  }

  onUndelivered(error: TuttiError): void {
    this.reject(error)
  }

  reject(error: TuttiError): void {
    this.#reject(error)
    this.#end(error)
  }

  waiting(route: RequestRoute, waitedMs: number): Waiting | undefined {
    return this.behindLimit('ask', route, waitedMs, 'wait for requests in turn')
  }

  #end(error: TuttiError | undefined): void {
    this.#detach()
    this.#outgoing.end(this, error)
  }
}

const askAborted = ({ name }: Member, signal: AbortSignal): TuttiError =>
  aborted(signal, `\`ask\` has had no reply from ${name}`)

const noListener = ({ name }: Member): TuttiError =>
  new TuttiError('ERR_TUTTI_NO_LISTENER', `${name} has no listener for requests: add one with on('request', …)`)

const threw = ({ name }: Member, why: Buffer): TuttiError =>
  new TuttiError('ERR_TUTTI_LISTENER', `the listener for requests at ${name} threw: ${why}`)
