import type { Delivery } from '../../base/delivery.js'
import { Fifo } from '../../runtime/fifo.js'
import { type ChannelId, isSameChannel } from '../../wire/channel-id.js'
import { channelTag } from '../../wire/channel-tags.js'
import { TOPICS_PREFIX } from '../../wire/topics.js'
import { TOPIC_CHANGE, type TopicChange } from '../machines/topics.js'
import { REPLICAS_CHANNEL, TO_ALL } from '../replica/messages.js'
import type { Tailer } from './tailer.js'

/** A message of a bus's channel, or a change of its retained values. */
export type Content = Uint8Array | TopicChange

export interface OwnMessage {
  readonly content: Content
  /** Whether anybody still needs its fate. */
  isOpen: boolean
  /** `absent`: it will not be delivered, so an equal message must not pass for it. */
  state: 'expected' | 'arrived' | 'absent'
  /** Set when it arrives. */
  token: number
}

/**
 * The messages that this member has sent on one channel in one stint. They have no ids, but they arrive in order. So an
 * arrival belongs to the first expected message with the same content, both live and in the log.
 */
export class SentMessages {
  readonly channel: ChannelId
  /** Returns undefined for a message of the channel that is not the bus's. */
  readonly read: (data: Uint8Array) => Content | undefined
  /** From the first open one on. The others stay, because the log can have them between two open ones. */
  readonly #arrived = new Fifo<OwnMessage>()
  readonly #expected = new Fifo<OwnMessage>()

  static ofChannel(channel: ChannelId): SentMessages {
    return new SentMessages(channel, data => data)
  }

  static ofRetained(bus: string): SentMessages {
    const state = TOPICS_PREFIX + bus
    return new SentMessages({ tag: channelTag(REPLICAS_CHANNEL), check: 0 }, data => {
      const message = TO_ALL.read(data)
      return message?.[0] === 'change' && message[1] === state
        ? (TOPIC_CHANGE.read(message[2]) ?? undefined)
        : undefined
    })
  }

  private constructor(channel: ChannelId, read: SentMessages['read']) {
    this.channel = channel
    this.read = read
  }

  add(message: OwnMessage): void {
    this.#expected.push(message)
  }

  /** Takes this member's deliveries on any channel. */
  onDelivery(delivery: Delivery): void {
    if (this.#expected.size === 0 || !isSameChannel(this.channel, { tag: delivery.channel, check: delivery.check }))
      return
    let token = delivery.tokenBase + delivery.index!
    delivery.forEach((bytes, start, length) => {
      const message = this.#match(this.#expected, bytes.subarray(start, start + length), token++)
      if (message !== undefined && (message.isOpen || this.#arrived.size > 0)) this.#arrived.push(message)
    })
  }

  /** Forgets what precedes the first open message. */
  prune(): void {
    while (this.#arrived.first?.isOpen === false) this.#arrived.shift()
    dropDecided(this.#expected)
  }

  /**
   * Ends the stint. The result sets the state of its messages by what the log has: that can be more than has arrived
   * here, or less. It rejects if the log cannot be read, and resolves to false if this member closes first.
   * @param lastToken  of the last message of any sender that this member has delivered
   */
  endStint(lastToken: number): (follow: (channel: ChannelId, token: number) => Tailer) => Promise<boolean> {
    this.prune()
    const token = this.#arrived.size > 0 ? this.#arrived.first!.token - 1 : lastToken
    const messages = [...this.#arrived.takeAll(), ...this.#expected.takeAll()]
    return async follow => {
      const expected = new Fifo(messages.filter(({ state }) => state !== 'absent'))
      for (const message of expected.peek()) message.state = 'expected'
      const tailer = follow(this.channel, token)
      try {
        while (expected.size > 0) {
          const entry = tailer.shift()
          if (entry !== undefined)
            this.#match(expected, entry.bytes.subarray(entry.start, entry.end), entry.source.tokenBase + entry.index)
          else if (tailer.isEnded) return false
          else if (tailer.isCurrent) break
          else await tailer.changed()
        }
        return true
      } finally {
        tailer.close()
      }
    }
  }

  #match(expected: Fifo<OwnMessage>, data: Uint8Array, token: number): OwnMessage | undefined {
    const content = this.read(data)
    if (content === undefined || expected.size === 0) return undefined
    const first = expected.first!
    const message = isAwaiting(first, content) ? first : expected.peek().find(each => isAwaiting(each, content))
    if (message === undefined) return undefined
    message.state = 'arrived'
    message.token = token
    dropDecided(expected)
    return message
  }
}

function dropDecided(messages: Fifo<OwnMessage>): void {
  while (messages.size > 0 && messages.first!.state !== 'expected') messages.shift()
}

function isAwaiting({ state, content }: OwnMessage, other: Content): boolean {
  if (state !== 'expected') return false
  if (content instanceof Uint8Array) return Buffer.compare(content, other as Uint8Array) === 0
  const [kind, topic, value] = other as TopicChange
  return kind === content[0] && topic === content[1] && (kind === 'clear' || Buffer.compare(value!, content[2]!) === 0)
}
