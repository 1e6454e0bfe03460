import type { Batch, GroupEvent, Message } from '../base/delivery.js'
import type { TuttiError } from '../base/errors.js'
import type { Member, Order, View, ViewChange } from '../base/types.js'
import type { Group } from '../group/group.js'
import type { SendOptions } from '../runtime/send-options.js'
import type { Sent } from '../runtime/send-queue.js'
import type { AgreementEvent, Payload, TraceCommand, TraceEvent, TraceLine, TraceMember } from './trace.js'

type Body<T> = T extends unknown ? Omit<T, 'process' | 't'> : never

/** The group's defaults for messages without an order or safety. */
export interface SendDefaults {
  readonly order?: Order
  readonly safe?: boolean
  readonly state?: object | undefined
  readonly witness?: boolean
}

/**
 * Records the trace of one member. It wraps the methods of the Group object: calls are recorded when they are made, and
 * events when the application gets them. The application sees no difference.
 */
export class Recorder {
  readonly #process: string
  readonly #write: (line: TraceLine) => void
  readonly #clock: { readonly nowMs: number }
  readonly #defaults: SendDefaults
  /** The default order then depends on the view, so the checkers take it from the deliveries. */
  readonly #mayHaveState: () => boolean
  #sends = 0
  #events = 0
  readonly #ids = new WeakMap<Sent, string>()
  #group: Group | undefined
  #hasView = false
  #hasLeft = false
  #leaveError: TuttiError | null = null
  #lastError: TuttiError | null = null
  #isLeaving = false
  #isDead = false

  constructor(
    process: string,
    write: (line: TraceLine) => void,
    clock: { readonly nowMs: number },
    defaults: SendDefaults = {},
    mayHaveState = (): boolean => false,
  ) {
    this.#process = process
    this.#write = write
    this.#clock = clock
    this.#defaults = defaults
    this.#mayHaveState = mayHaveState
  }

  /** @param servers  see the event `ready` */
  attach(group: Group, servers?: number): Group {
    const { name, incarnation } = group.self
    this.#group = group
    this.#event({ event: 'ready', name, incarnation, group: group.name, ...(servers && { servers }) })
    this.#recordCalls(group)
    this.#recordEvents(group)
    return group
  }

  /** Undefined until `join` has resolved. */
  get incarnation(): string | undefined {
    return this.#group?.self.incarnation
  }

  /**
   * The lines that end the trace for a check. An application that uses only maps or channels reads no events of the
   * group, so its trace shows neither its member's view nor its incarnation.
   */
  get closingLines(): TraceLine[] {
    const group = this.#group
    if (group === undefined || this.#isDead || this.#hasLeft || group.events.hasReader) return []
    const { lineage, id, members } = group.view
    const { incarnation } = group.self
    return [
      { process: this.#process, event: 'unread-view', lineage, id, members: traceMembersOf(members), incarnation },
    ]
  }

  /** Ends the record. The Group object of a crashed process may still emit events, which are ignored. */
  onCrashed(): void {
    if (this.#hasLeft) return
    this.#event({ event: 'crashed' })
    this.#isDead = true
  }

  /** @param at  identifies the position at every member */
  state(at: string, state: string): void {
    this.#event({ event: 'state', at, state })
  }

  agreement(event: AgreementEvent): void {
    this.#line(event)
  }

  #recordCalls(group: Group): void {
    const { send, offer, tell, leave, channel, replicate, answer } = group
    group.send = (data, options) => {
      if (!isPayload(data)) return send.call(group, data, options)
      const id = this.#command(this.#send(data, options))
      return this.#answer(id, send.call(group, data, options))
    }
    group.offer = (data, options) => {
      const taken = offer.call(group, data, options)
      if (taken) this.#line(this.#send(data, options))
      return taken
    }
    group.tell = (to, data, options) => {
      const name = typeof to === 'string' ? to : to?.name
      if (name === undefined || !isPayload(data)) return tell.call(group, to, data, options)
      const id = this.#command({ op: 'tell', to: name, data: payloadOf(data) })
      return this.#answer(id, tell.call(group, to, data, options))
    }
    group.channel = (name, options) => {
      this.#line({ op: 'channel', name })
      return channel.call(group, name, options)
    }
    group.replicate = (name, options) => {
      this.#line({ op: 'channel', name })
      return Reflect.apply(replicate, group, [name, options])
    }
    const { internals } = group
    // Transactions and calls have indices too.
    Object.defineProperty(internals, 'commitService', {
      get: () => {
        this.#line({ op: 'channel', name: 'transactions' })
        return Reflect.get(Object.getPrototypeOf(internals), 'commitService', internals)
      },
    })
    group.answer = (handler, options) => {
      this.#line({ op: 'channel', name: 'calls' })
      return answer.call(group, handler, options)
    }
    group.leave = () => {
      this.#command({ op: 'leave' })
      this.#isLeaving = true
      const leaving = leave.call(group)
      leaving.catch((error: TuttiError) => {
        this.#leaveError = error
      })
      return leaving
    }
  }

  #send(data: Uint8Array | string, options: SendOptions | undefined): Body<TraceCommand> {
    const usual = this.#mayHaveState() ? undefined : 'fifo'
    const { order = this.#defaults.order ?? usual, safe = this.#defaults.safe ?? false } = options ?? {}
    return { op: 'send', data: payloadOf(data), ...(order && { order }), ...(safe && { safe }) }
  }

  #recordEvents(group: Group): void {
    const { emit } = group
    group.emit = (name: string | symbol, ...args: unknown[]) => {
      if (name === 'view') this.#onView(args[0] as View, args[1] as ViewChange)
      else if (name === 'message' || name === 'told') this.#onMessage(args[0] as Message)
      // A group with both kinds of listeners also emits each message by itself.
      else if (name === 'batch' && group.listenerCount('message') === 0)
        for (const message of (args[0] as Batch).messages()) this.#onMessage(message)
      else if (name === 'excluded') this.#event({ event: 'excluded', incarnation: args[0] as string })
      else if (name === 'merged') this.#event({ event: 'merged', lineage: args[0] as string, won: args[1] as boolean })
      else if (name === 'blocked') this.#event({ event: 'blocked', reason: args[0] as string })
      else if (name === 'unblocked') this.#event({ event: 'unblocked', reason: args[0] as string })
      else if (name === 'recovered') this.#onRecovered(args[0] as { orphans: number })
      else if (name === 'lost') this.#onLost(args[0] as Sent, args[1] as TuttiError)
      else if (name === 'error') this.#onError(args[0] as TuttiError)
      else if (name === 'left') this.#onLeft()
      return Reflect.apply(emit, group, [name, ...args])
    }
    const iterate = group[Symbol.asyncIterator]
    group[Symbol.asyncIterator] = () => {
      const iterator = iterate.call(group)
      const next = iterator.next.bind(iterator)
      iterator.next = (...args) => {
        const result = next(...args)
        // The loop must await the same promise as in production: see `traceBody`. It also gets any error.
        result.then(
          ({ done, value }) => done || this.#onTaken(value),
          () => {},
        )
        return result
      }
      return iterator
    }
  }

  #onTaken(event: GroupEvent): void {
    if (event.type === 'view') this.#onView(event.view, event.change)
    else if (event.type === 'excluded') this.#event({ event: 'excluded', incarnation: event.incarnation })
    else if (event.type === 'merged') this.#event({ event: 'merged', lineage: event.lineage, won: event.won })
    else if (event.type === 'recovered') this.#onRecovered(event)
    else this.#onMessage(event)
  }

  #onRecovered({ orphans }: { orphans: number }): void {
    const { state, witness } = this.#defaults
    this.#event({ event: 'recovered', orphans, ...((state || witness) && { upTo: this.#group?.events.position }) })
  }

  #onView({ lineage, id, members, primary }: View, { joined, left, stayed }: ViewChange): void {
    const transfer = namesIn(stayed)
    const change = { joined: namesIn(joined), left: namesIn(left) }
    // The state of this member from before may differ from the group's.
    const reset = this.#hasView && stayed.length === 0 && members.length > 1
    this.#hasView = true
    this.#event({ event: 'view', lineage, id, members: traceMembersOf(members), primary, transfer, reset, change })
  }

  #onMessage(message: Message): void {
    const { name: from, incarnation } = message.from
    const data = payloadOf(message.data)
    if (message.type === 'told') this.#event({ event: 'told', from, incarnation, data })
    else {
      const { view, order, index, token, safe, replay } = message
      const place = index === undefined ? {} : { index, token: Number(token) }
      this.#event({
        event: 'message',
        from,
        incarnation,
        view,
        order,
        ...place,
        ...(safe && { safe }),
        ...(replay && { replay }),
        data,
      })
    }
  }

  #onError(error: TuttiError): void {
    const { code, message } = error
    if (code === 'ERR_TUTTI_FATE_UNKNOWN') this.#event({ event: 'error', code, message })
    else this.#lastError = error
  }

  #onLost(sent: Sent, { code, message }: TuttiError): void {
    const id = this.#ids.get(sent)
    if (id !== undefined) this.#event({ event: 'error', code, message, id })
  }

  // Records that the member has left. An application that iterates may still read earlier events after this.
  #onLeft(): void {
    this.#hasLeft = true
    // `leave` settles right after this event, and its error must precede the last line.
    queueMicrotask(() =>
      queueMicrotask(() => {
        const error = this.#isLeaving ? this.#leaveError : this.#lastError
        if (error !== null) this.#event({ event: 'error', code: error.code, message: error.message })
        this.#event({ event: 'left' })
      }),
    )
  }

  // Records the result of a send, and passes it on to the caller, which must handle a rejection.
  #answer(id: string, sent: Promise<Sent>): Promise<Sent> {
    return sent.then(
      answer => {
        this.#ids.set(answer, id)
        this.#event({ event: 'sent', id, ...answer })
        return answer
      },
      (error: unknown) => {
        // `instanceof` would fail, because an older release has its own class.
        const given = (error as Partial<TuttiError> | undefined)?.code
        const code = given?.startsWith('ERR_TUTTI_') ? given : 'ERR_TUTTI_FATE_UNKNOWN'
        this.#event({ event: 'error', code, message: String(error), id })
        throw error
      },
    )
  }

  #command(command: Body<TraceCommand>): string {
    const id = String(++this.#sends)
    this.#line({ ...command, id })
    return id
  }

  #event(event: Body<TraceEvent>): void {
    this.#line({ ...event, n: ++this.#events })
  }

  #line(body: object): void {
    if (this.#isDead) return
    const t = Math.round(this.#clock.nowMs * 1_000) / 1_000
    this.#write({ process: this.#process, t, ...body } as TraceLine)
  }
}

/** Other data is refused by the group, and is not recorded. */
const isPayload = (data: unknown): boolean => typeof data === 'string' || data instanceof Uint8Array

const utf8 = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true })

function payloadOf(data: Uint8Array | string): Payload {
  if (typeof data === 'string') return data
  try {
    return utf8.decode(data)
  } catch {
    return { base64: Buffer.from(data.buffer, data.byteOffset, data.length).toString('base64') }
  }
}

const traceMembersOf = (members: readonly Member[]): TraceMember[] =>
  members.map(({ name, incarnation, voter }) => ({ name, incarnation, voter }))
const namesIn = (members: readonly Member[]): string[] => members.map(({ name }) => name)
