import { CHANGES_TAG, isReservedTag } from '../wire/channel-tags.js'
import { LAZY_CHANNELS_MAX } from '../wire/limits.js'

/**
 * The channels for which this member is lazy in the current view: it reads none of their messages before they are
 * durable. The sequencer then saves it the wake-up at their commit.
 *
 * A member becomes lazy when it has delivered a message that nobody read at once. It ceases as soon as the channel
 * gets a reader.
 */
export class LazyChannels {
  readonly #channels: Set<number>
  readonly #isRead: (channel: number) => boolean
  readonly #tell: (channel: number, isOn: boolean) => void

  /**
   * @param channels  the empty set in which the engine looks them up
   * @param tell  tells the sequencer
   */
  constructor(
    channels: Set<number>,
    isRead: (channel: number) => boolean,
    tell: (channel: number, isOn: boolean) => void,
  ) {
    this.#channels = channels
    this.#isRead = isRead
    this.#tell = tell
  }

  onDelivered(channel: number): void {
    const channels = this.#channels
    if (channels.has(channel) || channels.size === LAZY_CHANNELS_MAX) return
    if (isReservedTag(channel) || this.#isRead(channel)) return
    channels.add(channel)
    this.#tell(channel, true)
  }

  /**
   * Every member is lazy for the changes of replicated states until it calls this. A change that it knows to be
   * committed closes its gate. So a request or a reply that follows the change cannot overtake it.
   */
  expectChanges(): void {
    this.#tell(CHANGES_TAG, false)
  }

  onReader(channel: number): void {
    if (this.#channels.delete(channel)) this.#tell(channel, false)
  }
}
