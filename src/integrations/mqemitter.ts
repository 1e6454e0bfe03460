import mqemitter, { type Message, type MQEmitter } from 'mqemitter'
import { type Channel, type Message as Delivered, type Group, pack, unpack } from 'tutti'
import { closeChannel, openChannel } from './open-channel.js'

type Options = NonNullable<Parameters<typeof mqemitter>[0]>
type Callback = (error?: Error) => void

/** The function `mqemitter` is a class too. Its own `emit` calls the listeners of this process. */
const LocalEmitter = mqemitter as unknown as new (options: Options) => MQEmitter & { readonly closed: boolean }

/** Distinguishes the messages of this process, which may have several emitters. */
let lastId = 0

/**
 * An `mqemitter` whose messages reach the listeners of all members of a group, in one order. With it, several `aedes` brokers act as one for live messages:
 * `Aedes.createBroker({ mq: new MQEmitterTutti(group) })`. Messages consist of plain data and buffers.
 */
export class MQEmitterTutti extends LocalEmitter {
  readonly #channel: Promise<Channel>
  /** By number: the callbacks of messages that this process has not received yet. */
  readonly #callbacks = new Map<number, Callback>()

  /** @param options  those of `mqemitter`; `name` is that of the channel that the emitters of a group share */
  constructor(group: Group | Promise<Group>, { name = 'mqemitter', ...options }: Options & { name?: string } = {}) {
    super(options)
    this.#channel = openChannel(group, name, channel => {
      channel.on('message', message => this.#deliver(message, message.from.name === channel.self.name))
    })
  }

  /**
   * Sends a message to the listeners of all members. Calls back when those of this process have processed it, or with an error if the group has not delivered it.
   * Without a quorum the message waits.
   */
  override emit(message: Message, done: Callback = () => {}): void {
    if (this.closed) return super.emit(message, done)
    const id = ++lastId
    this.#callbacks.set(id, done)
    // After the delivery, the callback is not there any longer.
    const settle = (error?: Error): void => this.#take(id)?.(error)
    this.#send([id, message]).then(() => settle(), settle)
  }

  /** Ends this emitter. The member stays in the group. */
  override close(done: () => void): void {
    super.close(done)
    closeChannel(this.#channel)
  }

  async #send(content: [id: number, message: Message]): Promise<void> {
    const bytes = pack(content)
    const channel = await this.#channel
    await channel.send(bytes, { order: 'total', safe: true })
  }

  #deliver({ data }: Delivered, isOwn: boolean): void {
    const [id, message] = read(data)
    if (message !== undefined) super.emit(message, isOwn ? this.#take(id) : undefined)
  }

  #take(id: number): Callback | undefined {
    const done = this.#callbacks.get(id)
    this.#callbacks.delete(id)
    return done
  }
}

/** The content of a message; without the message if the bytes are malformed. */
function read(bytes: Uint8Array): [id: number, message?: Message] {
  try {
    const [id, message] = unpack<[number, Message]>(bytes)
    return typeof message.topic === 'string' ? [id, message] : [id]
  } catch {
    return [0]
  }
}
