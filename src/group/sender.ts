import type { Engine } from '../engine/engine.js'
import { TuttiError } from '../errors.js'
import { type CheckedOptions, checkSendOptions } from '../runtime/options.js'
import type { SendManager } from '../runtime/send-manager.js'
import { addressee, bytesOf, classOf, classWith, type SendOptions, type TellOptions } from '../runtime/send-options.js'
import type { Sent } from '../runtime/send-queue.js'
import type { Reply } from '../services/request.js'
import type { Member, View } from '../types.js'
import { TAG_BYTES, tagOfClass } from '../wire/channel-tags.js'

export interface SenderHost {
  readonly options: CheckedOptions
  readonly sends: SendManager
  /** Throws if this member accepts no messages, or if the signal is aborted. */
  check(signal: AbortSignal | undefined): void
  view(): View | null
  /** This member's engine; another one after it was excluded. */
  engine(): Engine
  /** See `Requests.ask`. */
  ask(tag: number, to: string | Member, data: Uint8Array | string, options?: TellOptions): Promise<Reply>
  /** Resolves when everything that this member has delivered is on the disks of a quorum. */
  confirm(): Promise<void>
}

/** All messages of a logged group have a final index. Total order is also causal and FIFO. */
const LOGGED_CLASS = classOf('total', true)

/** Checks the messages of the application, and sends them: to the group, to one of its channels, or to one member. */
export class Sender {
  readonly #host: SenderHost
  /** The part of the message class that stands for the channel; 0: none. */
  readonly #channelClass: number
  /** Message class of a message without options. */
  readonly #class: number

  constructor(host: SenderHost, channelClass: number) {
    const { order, safe } = host.options
    this.#host = host
    this.#channelClass = channelClass
    this.#class = classOf(order, safe)
  }

  offer(data: Uint8Array | string, options?: SendOptions): boolean {
    const messageClass = this.#classOf(options)
    const bytes = this.#check(data, options?.signal)
    return this.#host.sends.offer(bytes, messageClass)
  }

  async send(data: Uint8Array | string, options?: SendOptions): Promise<Sent> {
    const messageClass = this.#classOf(options)
    const sent = await this.#host.sends.toGroup.send(this.#check(data, options?.signal), messageClass, options?.signal)
    if (options?.durable) await this.#host.confirm()
    return sent
  }

  async tell(to: string | Member, data: Uint8Array | string, options?: TellOptions): Promise<Sent> {
    if (options !== undefined) checkSendOptions(options, true)
    const bytes = this.#check(data, options?.signal)
    const { incarnation } = addressee(to, this.#host.view())
    return this.#host.sends.to(incarnation).send(bytes, this.#channelClass, options?.signal)
  }

  async ask(to: string | Member, data: Uint8Array | string, options?: TellOptions): Promise<Reply> {
    return this.#host.ask(tagOfClass(this.#channelClass), to, data, options)
  }

  #classOf(options: SendOptions | undefined): number {
    const messageClass = classWith(options, this.#host.options, this.#class)
    const isLogged = this.#host.engine().isLogged
    if (options?.durable && !isLogged)
      throw new TuttiError('ERR_TUTTI_OPTION', 'the group keeps no logs: found it with the option `log`')
    return this.#channelClass + (isLogged ? LOGGED_CLASS : messageClass)
  }

  #check(data: Uint8Array | string, signal: AbortSignal | undefined): Uint8Array {
    this.#host.check(signal)
    return bytesOf(data, this.#host.engine().messageBytesMax - (this.#channelClass === 0 ? 0 : TAG_BYTES))
  }
}
