import { TuttiError } from '../errors.js'
import type { Driver } from '../runtime/driver.js'
import { checkName } from '../runtime/options.js'
import type { Pending } from '../runtime/wait-monitor.js'
import { type ConfirmationsHost, Durability } from '../services/durability.js'
import type { ReplicaManager } from '../services/replica/manager.js'
import { Requests } from '../services/requests.js'
import { countDrop } from '../view/counters.js'
import { channelTag, classOfChannel } from '../wire/channel-tags.js'
import { Channel } from './channel.js'
import type { Group } from './group.js'
import { Sender, type SenderHost } from './sender.js'

/** Channels of tutti itself have names that begin like this. */
const RESERVED = 'tutti:'

/** Opens and closes the channels of a group. */
export class Channels {
  /** Sends messages that belong to no channel. */
  readonly sender: Sender
  readonly replicas: ReplicaManager
  readonly requests: Requests
  readonly confirmations: Durability
  readonly #group: Group
  readonly #open: Map<number, Channel>
  readonly #host: ChannelsHost
  readonly #senderHost: SenderHost

  /** @param open  by tag */
  constructor(group: Group, open: Map<number, Channel>, replicas: ReplicaManager, host: ChannelsHost) {
    this.replicas = replicas
    const { journal } = host.driver
    this.#group = group
    this.#open = open
    this.#host = host
    this.#senderHost = {
      ...host,
      ask: (...request) => this.requests.ask(...request),
      confirm: () => this.confirmations.confirm(),
    }
    this.sender = new Sender(this.#senderHost, 0)
    this.requests = new Requests(this.#reserved('requests'), tag => (tag === 0 ? group : open.get(tag)))
    this.confirmations = new Durability(this.#reserved('durable'), { ...host, journal })
  }

  /** The call that waits for a channel of tutti itself, or null. */
  get pending(): Pending | null {
    return this.confirmations.pending ?? this.replicas.pending
  }

  /** The channel with that name. @throws TuttiError if the name is invalid */
  open(name: string): Channel {
    checkName('the channel name', name)
    if (name.startsWith(RESERVED)) throw wrong(`names of channels must not begin with '${RESERVED}': ${name}`)
    return this.#find(name)
  }

  /** This member's part in the group has ended, so it receives no answers. */
  abandon(): void {
    this.requests.abandon()
    this.replicas.abandon()
    this.confirmations.abandon()
  }

  /** A channel of tutti itself. The application does not learn of messages that it loses. */
  #reserved(name: string): Channel {
    this.#senderHost.sends.unreported.add(classOfChannel(channelTag(RESERVED + name)))
    return this.#find(RESERVED + name)
  }

  #find(name: string): Channel {
    const tag = channelTag(name)
    const channel = this.#open.get(tag)
    if (channel !== undefined && channel.name !== name)
      throw wrong(`the channels ${channel.name} and ${name} have the same tag: rename one of them`)
    return channel ?? this.#create(name, tag)
  }

  #create(name: string, tag: number): Channel {
    const channel = new Channel(name, this.#group, {
      consume: delivery => this.#group.consume(delivery),
      after: (ms, fire) => this.#host.driver.after(ms, fire),
      sender: new Sender(this.#senderHost, classOfChannel(tag)),
      closed: channel => {
        if (this.#open.get(tag) === channel) this.#open.delete(tag)
      },
      dropped: () => countDrop(this.#host.engine().counters, 'message'),
    })
    this.#open.set(tag, channel)
    return channel
  }
}

export interface ChannelsHost extends Omit<SenderHost, 'ask' | 'confirm'>, Omit<ConfirmationsHost, 'journal'> {
  readonly driver: Driver
}

const wrong = (message: string) => new TuttiError('ERR_TUTTI_OPTION', message)
