import mqemitter, { type Message, type MQEmitter } from 'mqemitter'
import { type Channel, type Message as Delivered, type Group, pack, TuttiError, unpack } from 'tutti'
import { bound } from '../base/async-scope.js'
import { refuseForeignGroup } from '../base/foreign-group.js'
import { rejectUnknownOptions } from '../base/unknown-options.js'
import { type ReportFailure, reporter, warnOfFailure } from '../recipes/reporter.js'
import type { PacketId } from '../services/machines/mqtt/packet.js'
import { jsonMethodOf } from '../services/msgpack/instances.js'
import { Persistence } from './mqtt/persistence.js'

type Options = NonNullable<Parameters<typeof mqemitter>[0]>
type Callback = (error?: Error) => void

const OPTIONS = new Set(['name', 'concurrency', 'matchEmptyLevels', 'separator', 'wildcardOne', 'wildcardSome'])

/** The function `mqemitter` also works as a class. Its own `emit` calls the listeners of this process. */
const LocalEmitter = mqemitter as unknown as new (options: Options) => MQEmitter & { readonly closed: boolean }

/** The matcher of `mqemitter` throws if a topic has more levels. */
const TOPIC_LEVELS_MAX = 100

/** About what a waiting message takes besides its bytes. So a bound on bytes also bounds the number of messages. */
const OVERHEAD_BYTES = 1_024

/** Distinguishes the messages of this process, which may have several emitters. */
let lastId = 0

/**
 * An `mqemitter` whose messages reach the listeners on all members of a group, in the same order. It lets several
 * `aedes` brokers act as one: `Aedes.createBroker({ mq, persistence: mq.persistence })`. Messages may consist of plain
 * data and buffers.
 */
export class MQEmitterTutti extends LocalEmitter {
  /**
   * Pass this as the `persistence` option of `aedes`, so that the brokers share sessions, retained messages and wills.
   */
  readonly persistence: Persistence
  readonly #report: ReportFailure
  readonly #separator: string
  readonly #channel: Promise<Channel>
  /** The callbacks of this emitter's messages that have not been delivered yet, by id. */
  readonly #callbacks = new Map<number, Callback>()

  /** @param options  the options of `mqemitter`, and `name`, the channel that the emitters of a group share */
  constructor(group: Group | Promise<Group>, given: Options & { name?: string } = {}) {
    rejectUnknownOptions('MQEmitterTutti', given, OPTIONS)
    const { name = 'mqemitter', ...options } = given
    super(options)
    this.#separator = options.separator || '/'
    this.#report = reporter(group)
    this.persistence = new Persistence(group, name, this.#report)
    const open = (joined: Group): Channel => {
      refuseForeignGroup(joined)
      const channel = joined.channel(name)
      channel.isOfAdapter = true
      return channel
        .on('view', (_, change) => this.persistence.onView(change))
        .on('message', message => this.#deliver(message, message.from.name === joined.self.name))
    }
    // If the group has already joined, add the listener synchronously, so that no message is missed.
    this.#channel = 'then' in group ? group.then(open) : Promise.resolve(open(group))
    this.#channel.catch(error => warnOfFailure(group, `the emitter ${name} cannot open`, error))
  }

  /**
   * Sends a message to the listeners on all members. Calls `done` when the listeners of this process have handled it,
   * or with an error if the group has not delivered it. Without a quorum, the message waits.
   */
  override emit(
    message: Message,
    done: Callback = error => error && this.#report('a message was not emitted', error),
  ): void {
    if (this.closed) return super.emit(message, done)
    const id = ++lastId
    this.#callbacks.set(id, bound(done))
    // If the message has been delivered, `#deliver` has already taken the callback.
    const settle = (error?: Error): void => this.#take(id)?.(error)
    let bytes: Uint8Array
    try {
      // The listeners get the JSON form, so that must have the topic.
      const data = (jsonMethodOf(Object(message))?.call(message) ?? message) as Message
      this.#checkTopic(data)
      bytes = pack([id, data])
    } catch (error) {
      return queueMicrotask(() => settle(error as Error))
    }
    const sent = this.#send(message, bytes).then(() => settle(), settle)
    const { broker, backpressure } = this.persistence
    if (broker !== undefined) backpressure.add(sent, bytes.length + OVERHEAD_BYTES, broker.clients[message.clientId])
  }

  /** Closes this emitter. The member stays in the group. */
  override close(done: () => void): void {
    const destroyed = this.persistence.destroy()
    super.close(() => void destroyed.then(done))
    this.#channel.then(
      channel => channel.close(),
      () => {},
    )
  }

  #send(message: Message, bytes: Uint8Array): Promise<void> {
    return this.persistence.emitOnceStored(message as PacketId, async () => {
      const channel = await this.#channel
      await channel.send(bytes, { order: 'total', safe: true })
    })
  }

  #deliver({ data }: Delivered, isOwn: boolean): void {
    const [id, message] = read(data)
    if (message === undefined) return
    const done = isOwn ? this.#take(id) : undefined
    const { catchUp } = this.persistence
    if (catchUp === undefined) this.#callListeners(message, done)
    else catchUp.onMessage(message as PacketId, data.length + OVERHEAD_BYTES, () => this.#callListeners(message, done))
  }

  #callListeners(message: Message, onHandled: Callback | undefined): void {
    let waiting = onHandled
    const done: Callback = error => {
      const callback = waiting
      waiting = undefined
      callback?.(error)
    }
    try {
      super.emit(message, done)
    } catch (error) {
      if (waiting) done(error as Error)
      else this.#report('a message did not reach all listeners', error)
    }
  }

  #checkTopic(message: Message): void {
    if (typeof message?.topic !== 'string') throw new TuttiError('ERR_TUTTI_OPTION', 'the topic must be a string')
    if (message.topic.split(this.#separator, TOPIC_LEVELS_MAX + 1).length > TOPIC_LEVELS_MAX)
      throw new TuttiError('ERR_TUTTI_OPTION', `the topic has more than ${TOPIC_LEVELS_MAX} levels`)
  }

  #take(id: number): Callback | undefined {
    const done = this.#callbacks.get(id)
    this.#callbacks.delete(id)
    return done
  }
}

/** Decodes a message. If the bytes are malformed, the result has only an id. */
function read(bytes: Uint8Array): [id: number, message?: Message] {
  try {
    const [id, message] = unpack<[number, Message]>(bytes)
    return typeof message.topic === 'string' ? [id, message] : [id]
  } catch {
    return [0]
  }
}
