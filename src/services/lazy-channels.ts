import { isReservedTag } from '../wire/channel-tags.js'
import { LAZY_CHANNELS_MAX } from '../wire/limits.js'

/**
 * The channels for which this member is lazy in the current view: it reads none of their messages before they are
 * durable. The sequencer then saves it the wake-up at their commit.
 *
 * A member becomes lazy when it has delivered a message that nobody read at once. It ceases as soon as the channel
 * gets a reader.
 */
export class LazyChannels {
  readonly #channels = new Set<number>()
  readonly #isRead: (channel: number) => boolean
  readonly #tell: (channel: number, isOn: boolean) => void

  /** @param tell  tells the sequencer */
  constructor(isRead: (channel: number) => boolean, tell: (channel: number, isOn: boolean) => void) {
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

  onReader(channel: number): void {
    if (this.#channels.delete(channel)) this.#tell(channel, false)
  }
}
