import { invariant } from '../../base/errors.js'
import type { EventQueue } from '../../runtime/event-queue.js'
import { type ChannelId, isSameChannel } from '../../wire/channel-id.js'
import type { Listeners } from '../listeners.js'

/** The group or a channel, as its member sees it. */
export interface OpenChannel {
  readonly name: string
  readonly channelId: ChannelId
  readonly events: EventQueue
  readonly outlet: Listeners
}

/** The channels that the application has open, by their tags. The group itself has the tag 0. */
export class OpenChannels<Channel extends OpenChannel = OpenChannel> {
  readonly #group: OpenChannel
  readonly #byTag = new Map<number, Channel>()
  readonly #queues: Map<number, EventQueue>

  constructor(group: OpenChannel) {
    this.#group = group
    this.#queues = new Map([[0, group.events]])
  }

  /** Without the group. */
  get byTag(): ReadonlyMap<number, Channel> {
    return this.#byTag
  }

  /** Those of the group and of the channels. */
  get queues(): ReadonlyMap<number, EventQueue> {
    return this.#queues
  }

  /** The listeners of the group or of that channel. Undefined if the channel is not open. */
  listenersOf(id: ChannelId): Listeners | undefined {
    const open = id.tag === 0 ? this.#group : this.#byTag.get(id.tag)
    return open !== undefined && isSameChannel(open.channelId, id) ? open.outlet : undefined
  }

  add(channel: Channel): void {
    const { tag } = channel.channelId
    invariant(!this.#queues.has(tag), 'each open channel has a tag of its own')
    this.#byTag.set(tag, channel)
    this.#queues.set(tag, channel.events)
  }

  /** Returns false if the channel was closed before. */
  delete(channel: Channel): boolean {
    const { tag } = channel.channelId
    if (this.#byTag.get(tag) !== channel) return false
    this.#byTag.delete(tag)
    this.#queues.delete(tag)
    return true
  }
}
