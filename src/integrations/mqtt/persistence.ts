import { Readable } from 'node:stream'
import { type Group, type Replica, TuttiError } from 'tutti'
import { refuseForeignGroup } from '../../base/foreign-group.js'
import { PatternTree } from '../../base/pattern-tree.js'
import { MQTT_PREFIX } from '../../services/machines/adapters.js'
import {
  type BrokerChange,
  BrokerState,
  type MqttSubscriber,
  type MqttSubscription,
  TOPIC_FILTERS,
} from '../../services/machines/mqtt/broker-state.js'
import { BROKER_MACHINE } from '../../services/machines/mqtt/machine.js'
import { isPacket, type MqttPacket, type PacketId } from '../../services/machines/mqtt/packet.js'
import { watchOutages } from '../outages.js'
import { hasCode, type ReportFailure } from '../reporter.js'
import type { Broker, Client } from './aedes.js'
import { Backpressure } from './backpressure.js'
import { SessionCatchUp } from './catch-up.js'
import { ChangeQueue } from './change-queue.js'

/** No broker numbers more messages than this in a millisecond. */
const MESSAGES_PER_MS = 1_000

interface Numbered {
  readonly messageId: number
}

/**
 * Implements `aedes-persistence` on top of a replicated state. Two kinds of writes must not make aedes wait:
 *
 * - Those between numbering a message and emitting it. A later message would overtake it, and aedes would then drop it
 *   as a duplicate. The emitter waits for `stored` instead, in order.
 * - Those between restoring subscriptions and CONNACK. Messages would reach the client before its CONNACK.
 *
 * A read waits for such writes instead.
 */
export class Persistence {
  /** @internal Resolves when all messages so far are retained and queued. */
  stored: Promise<void> = Promise.resolve()
  /** @internal */
  readonly backpressure = new Backpressure()
  /** @internal Undefined until `setup` has ended. */
  catchUp: SessionCatchUp | undefined
  readonly #joining: Group | Promise<Group>
  readonly #name: string
  readonly #report: ReportFailure
  /** The unreleased QoS 2 messages of each connection. The state has their IDs, unless the session is clean. */
  readonly #incoming = new WeakMap<Client, Map<number, Numbered>>()
  /** The incarnations under which this broker has stored wills. */
  readonly #incarnations = new Set<string>()
  /** Sent packets whose message IDs are not in the state yet. The broker's 'ack' event needs them. */
  readonly #unrecorded = new Map<string, PacketId>()
  #group!: Group
  #broker!: Broker
  #replica: Replica<BrokerState, BrokerChange> | undefined
  #changes!: ChangeQueue
  /** Resolves when this broker's last retained message is in the state. */
  #lastRetained: Promise<void> | undefined
  #state = new BrokerState()

  /** @internal Use `MQEmitterTutti.persistence`. */
  constructor(group: Group | Promise<Group>, name: string, report: ReportFailure) {
    this.#joining = group
    this.#name = name
    this.#report = report
  }

  /** The broker that has called `setup`. */
  get broker(): Broker | undefined {
    return this.#broker
  }

  async setup(broker: Broker): Promise<void> {
    this.#broker = broker
    // A fixed id outlives the process. With the numbers of its predecessor, new messages would count as duplicates.
    if (broker.opts?.id) broker.counter = Date.now() * MESSAGES_PER_MS
    this.#group = await this.#joining
    refuseForeignGroup(this.#group)
    this.#replica = await this.#group.replicate<BrokerState, BrokerChange>(MQTT_PREFIX + this.#name, BROKER_MACHINE)
    this.#state = this.#replica.state
    this.#changes = new ChangeQueue(this.#group, this.#replica)
    this.catchUp = new SessionCatchUp(broker, this.#replica, change => this.#post(change))
    this.#replica.on('replaced', state => {
      this.#state = state
      this.#restoreClients()
    })
  }

  async storeRetained(packet: MqttPacket): Promise<void> {
    const { brokerId, brokerCounter, messageId, ...message } = packet
    this.#store(['retain', message])
    this.#lastRetained = this.stored
  }

  createRetainedStream(filter: string): Readable {
    return this.createRetainedStreamCombi([filter])
  }

  createRetainedStreamCombi(filters: readonly string[]): Readable {
    return streamAfter(this.#lastRetained, () => filters.flatMap(filter => this.#retainedFor(filter)))
  }

  addSubscriptions({ id }: Client, subscriptions: readonly MqttSubscription[]): Promise<void> {
    return this.#send(['subscribe', id, subscriptions.map(subscriptionOf)])
  }

  removeSubscriptions({ id }: Client, filters: readonly string[]): Promise<void> {
    return this.#send(['unsubscribe', id, filters])
  }

  async subscriptionsByClient({ id }: Client): Promise<MqttSubscription[]> {
    // The client's last broker may have applied changes that this one has yet to deliver.
    await this.#send(['barrier'])
    return [...(this.#state.sessions.get(id)?.subscriptions.values() ?? [])].map(subscriptionOf)
  }

  async subscriptionsByTopic(topic: string): Promise<MqttSubscriber[]> {
    return this.#state.subscribers.match(topic).filter(({ qos }) => qos > 0)
  }

  /** Counts the subscriptions with QoS 1 or 2, and the persistent sessions that have any subscription. */
  async countOffline(): Promise<{ subsCount: number; clientsCount: number }> {
    const counts = { subsCount: 0, clientsCount: 0 }
    for (const { subscriptions } of this.#state.sessions.values()) {
      if (subscriptions.size > 0) counts.clientsCount++
      for (const { qos } of subscriptions.values()) if (qos > 0) counts.subsCount++
    }
    return counts
  }

  /** Streams the IDs of the persistent sessions that have subscribed with exactly this filter. */
  getClientList(filter: string): Readable {
    return Readable.from(
      [...this.#state.sessions].flatMap(([id, { subscriptions }]) => (subscriptions.has(filter) ? id : [])),
    )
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
    this.#store(['enqueue', clientIds, { ...idOf(packet), messageId: undefined, ...contentOf(packet) }])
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
    const unrecorded = this.#unrecorded.get(`${packet.messageId} ${id}`)
    const queued = unrecorded ? undefined : this.#state.sessions.get(id)?.outgoing.find(isPacket(packet))
    void this.#post(['acknowledged', id, idOf(packet)])
    return queued ? copyOf(queued) : unrecorded
  }

  outgoingStream({ id, connecting }: Client): Readable {
    const read = (): PacketId[] => this.#state.sessions.get(id)?.outgoing.map(copyOf) ?? []
    // CONNECT has waited for the earlier writes already. During another wait, new messages would overtake the queue.
    return connecting ? Readable.from(read()) : streamAfter(this.#changes.settled(), read)
  }

  async incomingStorePacket(client: Client, packet: MqttPacket & Numbered): Promise<void> {
    const { cmd, messageId } = packet
    const packets = this.#incoming.get(client) ?? new Map()
    this.#incoming.set(client, packets.set(messageId, copyOf({ cmd, messageId, ...contentOf(packet) })))
    if (!client.clean) await this.#send(['received', client.id, messageId])
  }

  /** Of a packet from an earlier connection, only the ID is known. aedes has published it, and needs no more. */
  async incomingGetPacket(client: Client, packet: Numbered): Promise<Numbered> {
    const packets = this.#incoming.get(client)
    const ids = client.clean ? packets : this.#state.sessions.get(client.id)?.incoming
    if (!ids?.has(packet.messageId)) throw new Error('no such packet')
    return packets?.get(packet.messageId) ?? packet
  }

  async incomingDelPacket(client: Client, { messageId }: Numbered): Promise<void> {
    this.#incoming.get(client)?.delete(messageId)
    if (!client.clean) await this.#send(['released', client.id, messageId])
  }

  async cleanIncoming(client: Client): Promise<void> {
    this.#incoming.delete(client)
    // A clean session has nothing in the state. What is there belongs to a later connection with the same ID.
    const ids = client.clean ? [] : [...(this.#state.sessions.get(client.id)?.incoming ?? [])]
    await Promise.all(ids.map(messageId => this.#send(['released', client.id, messageId])))
  }

  async putWill({ id }: Client, packet: MqttPacket): Promise<void> {
    const { incarnation } = this.#group.self
    this.#incarnations.add(incarnation)
    void this.#post(['put will', id, { packet: contentOf(packet), brokerId: this.#broker.id, incarnation }])
  }

  async getWill({ id }: Client): Promise<MqttPacket | undefined> {
    await this.#changes.settled()
    return this.#willOf(id)
  }

  async delWill({ id, brokerId }: Client & { readonly brokerId?: string }): Promise<MqttPacket | undefined> {
    const will = this.#willOf(id)
    void this.#post(['delete will', id, brokerId ?? null])
    return will
  }

  /**
   * Streams the wills that dead brokers have left behind, and that this broker has to publish. Without an argument, it
   * streams all wills.
   */
  streamWill(heartbeats?: Readonly<Record<string, number>>): Readable {
    if (heartbeats !== undefined) return Readable.from(this.#abandonedWills(heartbeats))
    return streamAfter(this.#changes.settled(), () =>
      Array.from(this.#state.wills, ([clientId, { packet, brokerId }]) => ({ ...packet, clientId, brokerId })),
    )
  }

  /** Closes this broker's copy of the state, once its pending changes have been applied or the quorum is lost. */
  async destroy(): Promise<void> {
    if (this.#replica === undefined) return
    if (this.#group.internals.reachesQuorum) {
      const outage = Promise.withResolvers<void>()
      const stopWatching = watchOutages(this.#group, outage.resolve)
      // aedes deletes a will after the emitter has sent it. If the will stayed, another broker would publish it again.
      await Promise.race([this.backpressure.settled().then(() => this.#changes.settled()), outage.promise])
      stopWatching()
    }
    const hasMessages = this.#changes.pending.some(([kind]) => kind === 'enqueue' || kind === 'retain')
    if (hasMessages && !this.#group.internals.reachesQuorum)
      this.#report(
        'MQTT messages may be lost',
        new TuttiError('ERR_TUTTI_LEFT', 'the broker was closed while they waited for a quorum'),
      )
    this.#replica.close()
  }

  #retainedFor(filter: string): MqttPacket | MqttPacket[] {
    const { retained } = this.#state
    if (!/[+#]/.test(filter)) return retained.get(filter) ?? []
    const tree = new PatternTree<true>(TOPIC_FILTERS)
    tree.add(filter, true)
    return [...retained.values()].filter(({ topic }) => tree.match(topic).length > 0)
  }

  #willOf(clientId: string): MqttPacket | undefined {
    const will = this.#state.wills.get(clientId)
    return will && contentOf(will.packet)
  }

  /**
   * A will goes to the successor of its broker, which has the same id. Without a successor, it goes to the live broker
   * with the lowest id. A missing heartbeat alone does not prove that a broker is dead, because a new one has not sent
   * any yet.
   */
  #abandonedWills(heartbeats: Readonly<Record<string, number>>): MqttPacket[] {
    // An outdated copy may have wills that another broker has published since.
    if (!this.#group.hasQuorum || this.#replica?.inspection === undefined) return []
    const { id } = this.#broker
    const isLowest = Object.keys(heartbeats).every(other => other >= id)
    const living = new Set([...this.#incarnations, ...this.#group.view.members.map(({ incarnation }) => incarnation)])
    const abandoned = [...this.#state.wills].filter(
      ([, { brokerId, incarnation }]) =>
        !living.has(incarnation) && (brokerId === id || (isLowest && !heartbeats[brokerId])),
    )
    // With its `brokerId`, aedes would skip the will of a predecessor, and take others for duplicates.
    return abandoned.map(([clientId, { packet }]) => ({ ...packet, clientId }))
  }

  /** After a partition, the state of the other side lacks the clients that have connected here. */
  #restoreClients(): void {
    for (const client of Object.values(this.#broker.clients)) {
      if (client.will) void this.putWill(client, client.will)
      const subscriptions = Object.entries(client.subscriptions).map(([topic, options]) =>
        subscriptionOf({ topic, ...options }),
      )
      void this.#post(client.clean ? ['clean', client.id] : ['subscribe', client.id, subscriptions])
    }
  }

  #store(change: BrokerChange): void {
    const posted = this.#post(change)
    this.stored = this.stored.then(() => posted)
  }

  #send(change: BrokerChange): Promise<void> {
    return this.#changes.send(change)
  }

  /** Sends a change whose failure aedes would not see. */
  #post(change: BrokerChange): Promise<void> {
    return this.#send(change).catch(error => {
      if (!hasCode(error, 'ERR_TUTTI_LEFT')) this.#report(`an MQTT change ('${change[0]}') was not stored`, error)
    })
  }
}

function streamAfter(written: Promise<void> | undefined, read: () => Iterable<object>): Readable {
  async function* items(): AsyncGenerator<object> {
    await written
    yield* read()
  }
  return Readable.from(items())
}

/** A stored packet with the fields that aedes gives it. */
const copyOf = (packet: PacketId): PacketId & { readonly dup?: boolean } =>
  packet.cmd === 'pubrel'
    ? { cmd: packet.cmd, messageId: packet.messageId }
    : { messageId: undefined, dup: false, ...packet }

function subscriptionOf({ topic, qos, rh, rap, nl, subscriptionIdentifier }: MqttSubscription): MqttSubscription {
  const options = Object.entries({ rh, rap, nl, subscriptionIdentifier }).filter(([, value]) => value !== undefined)
  return { topic, qos, ...Object.fromEntries(options) }
}

/** Copies only the data, because the packets of aedes also hold callbacks. */
const contentOf = ({ topic, payload, qos, retain }: MqttPacket): MqttPacket => ({ topic, payload, qos, retain })
const idOf = ({ cmd, brokerId, brokerCounter, messageId }: PacketId): PacketId => ({
  cmd,
  brokerId,
  brokerCounter,
  messageId,
})
