import type { TuttiError } from '../base/errors.js'
import { INSPECT, type Inspect, print } from '../base/inspect.js'
import type { Member, View } from '../base/types.js'
import { countDrop } from '../protocol/contract/counters.js'
import { Discarder } from '../runtime/unread/discarder.js'
import { channelIdOf } from '../wire/channel-id.js'
import type { Group } from './group.js'
import type { ChannelEvents } from './listeners.js'
import { type Messaging, Messenger } from './messenger.js'

export interface ChannelOptions {
  /**
   * If false, the channel discards its messages while it has neither a listener for them nor an iterator, so it holds
   * up no sender. If true, the messages wait for a reader. Default: the option `receive` of `join`.
   */
  receive?: boolean | undefined
}

/**
 * A separate sequence of messages within a group, so that several parts of a program can share one group. All channels
 * share the group's views, its total order and its window. A channel has the messaging methods and events of `Group`,
 * and each view arrives in order with the channel's messages.
 *
 * A member receives a channel's messages from the moment it opens the channel. Unread messages keep the senders'
 * windows closed, as those of the group do, unless the channel has `receive: false`.
 */
export class Channel extends Messenger<ChannelEvents> {
  readonly name: string
  readonly group: Group
  /** @internal See `ChannelOptions`. */
  readonly receive: boolean
  /** @internal For `tutti/bus`. */
  readonly messaging: Messaging
  readonly #onClosed: () => void

  /** @internal Use `group.channel(name)`. */
  constructor(name: string, group: Group, messaging: Messaging, receive: boolean, closed: () => void) {
    super(`${group.name}, channel ${name}`, channelIdOf(name), receive ? 'warn' : 'discard')
    this.name = name
    this.group = group
    this.receive = receive
    this.#onClosed = closed
    this.messaging = messaging
    this.connect(messaging)
    if (!receive) this.events.discarder = new Discarder(this.events, messaging.context)
    this.events.begin()
  }

  get self(): Member {
    return this.group.self
  }

  get view(): View {
    return this.group.view
  }

  /** Closes the channel at this member, and drops its unread messages. The member stays in the group. */
  close(): void {
    this.#onClosed()
    this.events.close()
  }

  [Symbol.dispose](): void {
    this.close()
  }

  /** @internal For `tutti/bus`: counts a message that was dropped as malformed. */
  countMalformed(): void {
    countDrop(this.messaging.context.engine.counters, 'message')
  }

  [INSPECT](depth: number, options: object, inspect: Inspect): string {
    return print('Channel', { name: this.name, group: this.group.name }, depth, options, inspect)
  }

  /** @internal An application with an 'error' listener at the group need not add one to each channel. */
  protected override raise(error: TuttiError): void {
    if (this.listenerCount('error') > 0) super.raise(error)
    else this.group.emit('error', error)
  }
}
