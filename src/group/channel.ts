import type { TuttiError } from '../errors.js'
import { INSPECT, type Inspect, print } from '../inspect.js'
import type { Member, View } from '../types.js'
import { channelTag } from '../wire/channel-tags.js'
import type { Group } from './group.js'
import { type Messaging, Messenger } from './messenger.js'

/**
 * A stream of messages of its own within a group, so that several parts of a program can use one group. All channels share the group's views, its total
 * order and its window. The methods and events are those of `Group`; each view comes at its place among the channel's messages.
 *
 * A member receives the messages that others send to the channel from the time it has opened the channel. Unread messages keep the senders'
 * windows closed, as those of the group do.
 */
export class Channel extends Messenger {
  readonly name: string
  readonly group: Group
  readonly #closed: () => void

  /** @internal Use `group.channel(name)`. */
  constructor(name: string, group: Group, messaging: Messaging, closed: () => void) {
    super(`${group.name}, channel ${name}`, channelTag(name))
    this.name = name
    this.group = group
    this.#closed = closed
    this.connect(messaging)
    this.events.begin()
  }

  get self(): Member {
    return this.group.self
  }

  get view(): View {
    return this.group.view
  }

  /** Ends this member's part in the channel. Its unread messages are dropped, and the member stays in the group. */
  close(): void {
    this.#closed()
    this.events.close()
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
