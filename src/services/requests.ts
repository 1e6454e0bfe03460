import { aborted, type Deferred, deferred, onAbort } from '../base/async.js'
import type { Message } from '../base/delivery.js'
import { TuttiError } from '../base/errors.js'
import type { Member, ViewEvent } from '../base/types.js'
import type { MemberContext } from '../runtime/context.js'
import { checkSendOptions } from '../runtime/options.js'
import { addressee, bytesOf, type TellOptions } from '../runtime/send-options.js'
import type { Service } from '../runtime/service.js'
import type { ServiceChannel } from '../runtime/service-channel.js'
import { IN_ORDER, REQUEST as REQUEST_TRAFFIC, type Traffic } from '../runtime/traffic.js'
import { readU32, writeU32 } from '../wire/header.js'
import { Reply, Request } from './request.js'

export const REQUESTS_CHANNEL = 'tutti:requests'

/** The kind of a message: a request, or the end of one. The text of an error follows FAILED. */
const REQUEST = 0
const REPLY = 1
const NO_LISTENER = 2
const FAILED = 3

/**
 * Before the data: the kind (1 byte), the number of the request at the member that asks (4), and the tag of its channel
 * (4).
 */
const HEADER_BYTES = 9

/**
 * Number of requests from one member to another one that can be without a reply. Later ones wait at the member that
 * asks.
 */
const UNANSWERED_MAX = 256

/** Longest text of an error that another member receives. */
const REASON_CHARACTERS_MAX = 1_000

/** A request of this member. */
interface Asked {
  readonly id: number
  readonly to: Member
  readonly bytes: Uint8Array
  readonly signal: AbortSignal | undefined
  readonly reply: Deferred<Reply>
}

/** The requests to one member, in the order of the calls. */
class RequestPeer {
  /** The requests that wait until fewer are unanswered. */
  readonly waiting = new Set<Asked>()
  /** By number. */
  readonly unanswered = new Map<number, Asked>()
}

/** Requests to single members, and their replies. They are direct messages in a channel of their own. */
export class Requests implements Service {
  /** Tags of reserved channels whose requests get an empty reply, which shows that this member has their service. */
  readonly acknowledged = new Set<number>()
  readonly #channel: ServiceChannel
  readonly #context: MemberContext
  readonly #emit: (tag: number, request: Request) => boolean
  /** By incarnation. */
  readonly #peers = new Map<string, RequestPeer>()
  #lastId = 0
  /** Requests that arrived before `join` resolved. Null once it has. */
  #early: (() => void)[] | null = []

  /**
   * @param emit  passes a request to the listeners of the group (0) or of the channel with that tag. Returns false if
   *   there is none
   */
  constructor(channel: ServiceChannel, context: MemberContext, emit: (tag: number, request: Request) => boolean) {
    this.#channel = channel
    this.#context = context
    this.#emit = emit
  }

  /**
   * Whether that member's release lacks the service of an `acknowledged` channel, which shows in its having no listener
   * for a request there. False if either member leaves first.
   */
  lacksService(tag: number, member: Member): Promise<boolean> {
    return this.ask(tag, member, '').then(
      () => false,
      ({ code }: TuttiError) =>
        code === 'ERR_TUTTI_UNREAD' ? this.lacksService(tag, member) : code === 'ERR_TUTTI_NO_LISTENER',
    )
  }

  onView({ view: { members } }: ViewEvent): void {
    for (const incarnation of this.#peers.keys())
      if (!members.some(member => member.incarnation === incarnation)) this.#fail(incarnation, 'the member')
  }

  onTold({ from, data }: Message<'told'>): void {
    if (data.length < HEADER_BYTES) return this.#channel.countMalformed()
    const [kind, id, tag, content] = [data[0], readU32(data, 1), readU32(data, 5), data.subarray(HEADER_BYTES)]
    if (kind !== REQUEST) return this.#ended(from, kind, id, content)
    const answer = () => this.#answer(from, id, tag, content)
    if (this.#early === null) answer()
    else this.#early.push(answer)
  }

  /**
   * See `Group.ask`.
   * @param tag  the channel's tag, or 0 for the group itself
   */
  async ask(tag: number, to: string | Member, data: Uint8Array | string, options: TellOptions = {}): Promise<Reply> {
    checkSendOptions(options, true)
    const { signal } = options
    this.#context.lifecycle.check(signal)
    const member = addressee(to, this.#context.view)
    const id = ++this.#lastId % 2 ** 32
    const asked = { id, to: member, bytes: frame(REQUEST, id, tag, data), signal, reply: deferred<Reply>() }
    const peer = this.#peers.get(member.incarnation) ?? new RequestPeer()
    this.#peers.set(member.incarnation, peer)
    peer.waiting.add(asked)
    const detach = onAbort(signal, () => this.#reject(peer, asked, aborted(signal!)))
    this.#pump(peer)
    const end = this.#channel.readAhead.during({
      behind: 'told',
      awaits: incarnation => incarnation === member.incarnation,
      reject: error => this.#reject(peer, asked, error),
    })
    return asked.reply.promise.finally(() => {
      detach()
      end()
    })
  }

  onJoined(): void {
    const early = this.#early ?? []
    this.#early = null
    for (const answer of early) answer()
  }

  /** This member's part in the group has ended, so no reply reaches it. */
  abandon(): void {
    for (const incarnation of this.#peers.keys()) this.#fail(incarnation, 'this member')
  }

  #pump(peer: RequestPeer): void {
    for (const asked of peer.waiting) {
      if (peer.unanswered.size >= UNANSWERED_MAX) return
      peer.waiting.delete(asked)
      peer.unanswered.set(asked.id, asked)
      const { to, bytes, signal } = asked
      this.#tell(to, bytes, REQUEST_TRAFFIC, signal).catch(error => this.#reject(peer, asked, error))
    }
  }

  async #tell(to: Member, bytes: Uint8Array, traffic: Traffic, signal?: AbortSignal): Promise<unknown> {
    this.#context.lifecycle.check(signal)
    return this.#channel.tell(to.incarnation, bytes, traffic, signal)
  }

  /** Rejects all requests to that member. @param leaver  the member that has left */
  #fail(incarnation: string, leaver: string): void {
    const { waiting, unanswered } = this.#peers.get(incarnation)!
    this.#peers.delete(incarnation)
    const unknown = `${leaver} has left the group before the reply came; whether the request was processed is unknown`
    for (const { reply } of unanswered.values()) reply.reject(new TuttiError('ERR_TUTTI_FATE_UNKNOWN', unknown))
    const notSent = `${leaver} has left the group before the request was sent`
    for (const { reply } of waiting) reply.reject(new TuttiError('ERR_TUTTI_NOT_MEMBER', notSent))
  }

  /** Gives a request to the application. */
  #answer(from: Member, id: number, tag: number, data: Buffer): void {
    const end = (kind: number, content: Uint8Array | string) => this.#tell(from, frame(kind, id, 0, content), IN_ORDER)
    // If the other member has left, it needs no answer.
    const fail = (kind: number, why: string) => void end(kind, why).catch(() => {})
    const failed = (error: unknown) => fail(FAILED, String(error).slice(0, REASON_CHARACTERS_MAX))
    const request = new Request(from, data, { reply: content => void end(REPLY, content).catch(failed), failed })
    if (this.acknowledged.has(tag)) request.reply('')
    else if (!this.#emit(tag, request)) fail(NO_LISTENER, '')
  }

  /** A request of this member has ended. */
  #ended(from: Member, kind: number, id: number, content: Buffer): void {
    const peer = this.#peers.get(from.incarnation)
    const asked = peer?.unanswered.get(id)
    if (peer === undefined || asked === undefined) return
    if (kind !== REPLY) return this.#reject(peer, asked, kind === NO_LISTENER ? noListener(from) : threw(from, content))
    asked.reply.resolve(new Reply(from, content))
    this.#remove(peer, asked)
  }

  #reject(peer: RequestPeer, asked: Asked, error: TuttiError): void {
    asked.reply.reject(error)
    this.#remove(peer, asked)
  }

  #remove(peer: RequestPeer, asked: Asked): void {
    peer.waiting.delete(asked)
    if (peer.unanswered.delete(asked.id)) this.#pump(peer)
  }
}

function frame(kind: number, id: number, tag: number, data: Uint8Array | string): Uint8Array {
  const content = bytesOf(data, Number.POSITIVE_INFINITY)
  const bytes = new Uint8Array(HEADER_BYTES + content.length)
  bytes[0] = kind
  writeU32(bytes, 1, id)
  writeU32(bytes, 5, tag)
  bytes.set(content, HEADER_BYTES)
  return bytes
}

const noListener = ({ name }: Member) =>
  new TuttiError('ERR_TUTTI_NO_LISTENER', `${name} has no listener for requests: add one with on('request', …)`)

const threw = ({ name }: Member, why: Buffer) =>
  new TuttiError('ERR_TUTTI_LISTENER', `the listener for requests at ${name} threw: ${why}`)
