import { Readable } from 'node:stream'
import type { Group, Replica } from 'tutti'
import { PatternTree } from '../../base/pattern-tree.js'
import { MQTT_PREFIX } from '../../services/machines/adapters.js'
import {
  type BrokerChange,
  BrokerState,
  isPacket,
  type MqttPacket,
  type MqttSubscriber,
  type MqttSubscription,
  type PacketId,
  TOPIC_FILTERS,
} from '../../services/machines/mqtt/broker-state.js'
import { BROKER_MACHINE } from '../../services/machines/mqtt/machine.js'
import { hasCode, type ReportFailure } from '../reporter.js'

interface Client {
  readonly id: string
  readonly clean?: boolean
}

interface ConnectedClient extends Client {
  readonly subscriptions: Readonly<Record<string, { readonly qos: number }>>
  readonly will?: MqttPacket | null
}

interface Broker {
  readonly id: string
  readonly clients: Readonly<Record<string, ConnectedClient>>
}

interface Numbered {
  readonly messageId: number
}

/**
 * Implements `aedes-persistence` on top of a replicated state. Two kinds of writes must not make aedes wait:
 *
 * - Those between numbering a message and emitting it. A later message would overtake it, and aedes would then drop it
 *   as a duplicate. The emitter waits for `stored` instead, in order.
 * - Those between restoring subscriptions and CONNACK. Messages would reach the client before its CONNACK.
 */
export class Persistence {
  /** @internal Resolves when all messages so far are retained and queued. */
  stored: Promise<void> = Promise.resolve()
  readonly #joining: Group | Promise<Group>
  readonly #name: string
  readonly #report: ReportFailure
  /** Unreleased QoS 2 messages of clean sessions, which end with their connection. */
  readonly #incoming = new WeakMap<Client, Set<number>>()
  /** Sent packets whose message IDs are not in the state yet. The broker's 'ack' event needs them. */
  readonly #unrecorded = new Map<string, PacketId>()
  #group!: Group
  #broker!: Broker
  #replica: Replica<BrokerState, BrokerChange> | undefined
  #state = new BrokerState()

  /** @internal Use `MQEmitterTutti.persistence`. */
  constructor(group: Group | Promise<Group>, name: string, report: ReportFailure) {
    this.#joining = group
    this.#name = name
    this.#report = report
  }

  async setup(broker: Broker): Promise<void> {
    this.#broker = broker
    this.#group = await this.#joining
    this.#replica = await this.#group.replicate<BrokerState, BrokerChange>(MQTT_PREFIX + this.#name, BROKER_MACHINE)
    this.#state = this.#replica.state
    this.#replica.on('replaced', state => {
      this.#state = state
      this.#restoreClients()
    })
  }

  async storeRetained(packet: MqttPacket): Promise<void> {
    this.#store(['retain', contentOf(packet)])
  }

  createRetainedStream(filter: string): Readable {
    return this.createRetainedStreamCombi([filter])
  }

  createRetainedStreamCombi(filters: readonly string[]): Readable {
    const { retained } = this.#state
    const packets = filters.flatMap(filter => {
      if (!/[+#]/.test(filter)) return retained.get(filter) ?? []
      const tree = new PatternTree<true>(TOPIC_FILTERS)
      tree.add(filter, true)
      return [...retained.values()].filter(({ topic }) => tree.match(topic).length > 0)
    })
    return Readable.from(packets)
  }

  addSubscriptions({ id }: Client, subscriptions: readonly MqttSubscription[]): Promise<void> {
    return this.#send(['subscribe', id, subscriptions.map(({ topic, qos }) => ({ topic, qos }))])
  }

  removeSubscriptions({ id }: Client, filters: readonly string[]): Promise<void> {
    return this.#send(['unsubscribe', id, filters])
  }

  async subscriptionsByClient({ id }: Client): Promise<MqttSubscription[]> {
    // The client's last broker may have applied changes that this one has yet to deliver.
    await this.#send(['barrier'])
    return [...(this.#state.sessions.get(id)?.subscriptions.values() ?? [])].map(({ topic, qos }) => ({ topic, qos }))
  }

  async subscriptionsByTopic(topic: string): Promise<MqttSubscriber[]> {
    return this.#state.subscribers.match(topic).filter(({ qos }) => qos > 0)
  }

  cleanSubscriptions({ id }: Client): Promise<void> {
    return this.#send(['clean', id])
  }

  outgoingEnqueue(subscriber: Pick<MqttSubscriber, 'clientId'>, packet: MqttPacket): Promise<void> {
    return this.outgoingEnqueueCombi([subscriber], packet)
  }

  async outgoingEnqueueCombi(
    subscribers: readonly Pick<MqttSubscriber, 'clientId'>[],
    packet: MqttPacket,
  ): Promise<void> {
    if (subscribers.length === 0) return
    const clientIds = subscribers.map(({ clientId }) => clientId)
    this.#store(['enqueue', clientIds, { ...idOf(packet), ...contentOf(packet) }])
  }

  async outgoingUpdate({ id }: Client, packet: Partial<MqttPacket>): Promise<void> {
    const change = ['sent', id, idOf(packet)] as const
    // Exactly once: the broker that takes over must repeat the same packet with the same ID.
    if (packet.qos === 2 || packet.cmd === 'pubrel') return this.#send(change)
    const key = `${packet.messageId} ${id}`
    this.#unrecorded.set(key, packet)
    void this.#post(change).then(() => this.#unrecorded.delete(key))
  }

  async outgoingClearMessageId({ id, clean }: Client, packet: PacketId): Promise<PacketId | undefined> {
    if (clean) return undefined
    const find = () => this.#state.sessions.get(id)?.outgoing.find(isPacket(packet))
    const acknowledged = this.#unrecorded.get(`${packet.messageId} ${id}`) ?? find()
    void this.#post(['acknowledged', id, idOf(packet)])
    return acknowledged
  }

  outgoingStream({ id }: Client): Readable {
    return Readable.from([...(this.#state.sessions.get(id)?.outgoing ?? [])])
  }

  async incomingStorePacket(client: Client, { messageId }: Numbered): Promise<void> {
    if (client.clean) this.#incoming.set(client, (this.#incoming.get(client) ?? new Set<number>()).add(messageId))
    else await this.#send(['received', client.id, messageId])
  }

  async incomingGetPacket(client: Client, packet: Numbered): Promise<Numbered> {
    const ids = client.clean ? this.#incoming.get(client) : this.#state.sessions.get(client.id)?.incoming
    if (!ids?.has(packet.messageId)) throw new Error('no such packet')
    return packet
  }

  async incomingDelPacket(client: Client, { messageId }: Numbered): Promise<void> {
    if (client.clean) this.#incoming.get(client)?.delete(messageId)
    else await this.#send(['released', client.id, messageId])
  }

  async putWill({ id }: Client, packet: MqttPacket): Promise<void> {
    const { incarnation } = this.#group.self
    void this.#post(['put will', id, { packet: contentOf(packet), brokerId: this.#broker.id, incarnation }])
  }

  async delWill({ id, brokerId }: Client & { readonly brokerId?: string }): Promise<void> {
    void this.#post(['delete will', id, brokerId ?? null])
  }

  /**
   * Streams the wills that dead brokers have left behind. Only one of the live brokers gets them. A missing heartbeat
   * alone does not prove that a broker is dead, because a new one has not sent any yet.
   */
  streamWill(heartbeats: Readonly<Record<string, number>> = {}): Readable {
    if (Object.keys(heartbeats).some(id => id < this.#broker.id) || !this.#group.hasQuorum) return Readable.from([])
    const members = new Set(this.#group.view.members.map(({ incarnation }) => incarnation))
    const abandoned = [...this.#state.wills].filter(
      ([, { brokerId, incarnation }]) => !heartbeats[brokerId] && !members.has(incarnation),
    )
    return Readable.from(abandoned.map(([clientId, { packet }]) => ({ ...packet, clientId })))
  }

  /** Closes this broker's copy of the state, once its pending changes have been applied. */
  async destroy(): Promise<void> {
    if (this.#replica === undefined) return
    if (this.#group.internals.reachesQuorum) await this.#post(['barrier'])
    this.#replica.close()
  }

  /** After a partition, the state of the other side lacks the clients that have connected here. */
  #restoreClients(): void {
    for (const client of Object.values(this.#broker.clients)) {
      if (client.will) void this.putWill(client, client.will)
      const subscriptions = Object.entries(client.subscriptions).map(([topic, { qos }]) => ({ topic, qos }))
      void this.#post(client.clean ? ['clean', client.id] : ['subscribe', client.id, subscriptions])
    }
  }

  #store(change: BrokerChange): void {
    const posted = this.#post(change)
    this.stored = this.stored.then(() => posted)
  }

  #send(change: BrokerChange): Promise<void> {
    return this.#replica!.send(change)
  }

  /** Sends a change whose failure aedes would not see. */
  #post(change: BrokerChange): Promise<void> {
    return this.#send(change).catch(error => {
      if (!hasCode(error, 'ERR_TUTTI_LEFT')) this.#report(`an MQTT change ('${change[0]}') was not stored`, error)
    })
  }
}

/** Copies only the data, because the packets of aedes also hold callbacks. */
const contentOf = ({ topic, payload, qos, retain }: MqttPacket): MqttPacket => ({ topic, payload, qos, retain })
const idOf = ({ cmd, brokerId, brokerCounter, messageId }: PacketId): PacketId => ({
  cmd,
  brokerId,
  brokerCounter,
  messageId,
})
