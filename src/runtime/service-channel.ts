import { type DeliveredEvent, Delivery } from '../delivery.js'
import type { Engine } from '../engine/engine.js'
import { TuttiError } from '../errors.js'
import type { View } from '../types.js'
import { countDrop } from '../view/counters.js'
import { channelTag, classOfChannel, TAG_BYTES } from '../wire/channel-tags.js'
import type { SendManager } from './send-manager.js'
import { bytesOf, classOf } from './send-options.js'
import type { Service } from './service.js'

export interface ServiceChannelHost {
  readonly sends: SendManager
  engine(): Engine
  view(): View | null
  /** Throws once the member has closed. */
  checkOpen(): void
  consume(delivery: Delivery): void
}

export interface MulticastOptions {
  readonly safe: boolean
  /** Withdraws the message while it waits for the window. */
  readonly signal?: AbortSignal | undefined
  /** The protocol bounds these messages itself, and other members wait for them: `waitingSendsMax` does not apply. */
  readonly isControl?: boolean
}

/** The reserved channel of one service. Unlike the application, a service can still send while the member leaves. */
export class ServiceChannel {
  readonly tag: number
  readonly #class: number
  readonly #host: ServiceChannelHost
  #events: DeliveredEvent[] = []

  constructor(name: string, host: ServiceChannelHost) {
    this.tag = channelTag(name)
    this.#class = classOfChannel(this.tag)
    this.#host = host
    host.sends.unreported.add(this.#class)
  }

  get payloadBytesMax(): number {
    return this.#host.engine().messageBytesMax - TAG_BYTES
  }

  /** Sends to all members in total order. Settles as `group.send` does. */
  async multicast(data: Uint8Array, { safe, signal, isControl }: MulticastOptions): Promise<unknown> {
    const { sends, engine, checkOpen } = this.#host
    checkOpen()
    const messageClass = this.#class + classOf('total', safe || engine().isLogged)
    return sends.toGroup.send(bytesOf(data, this.payloadBytesMax), messageClass, signal, isControl)
  }

  async tell(incarnation: string, data: Uint8Array): Promise<unknown> {
    const { sends, view, checkOpen } = this.#host
    checkOpen()
    if (!view()?.members.some(member => member.incarnation === incarnation))
      throw new TuttiError('ERR_TUTTI_NOT_MEMBER', 'the member has left the group')
    return sends.to(incarnation).send(bytesOf(data, this.payloadBytesMax), this.#class, undefined)
  }

  countMalformed(): void {
    countDrop(this.#host.engine().counters, 'message')
  }

  push(event: DeliveredEvent): void {
    this.#events.push(event)
  }

  /** Passes the events that were pushed to the service. */
  flush(service: Service): void {
    if (this.#events.length === 0) return
    for (const event of this.#events.splice(0)) {
      if (event.type === 'view') service.onView(event)
      if (!(event instanceof Delivery)) continue
      const reader = event.reader()
      for (let message = reader.next(); message !== null; message = reader.next()) {
        if (message.type === 'told') service.onTold(message)
        else service.onMessage(message)
      }
      this.#host.consume(event)
    }
  }
}
