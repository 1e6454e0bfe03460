import { Readable } from 'node:stream'
import { type Group, type Replica, TuttiError, type ViewChange } from 'tutti'
import { NOTHING } from '../../base/async.js'
import { refuseForeignGroup } from '../../base/foreign-group.js'
import { PatternTree } from '../../base/pattern-tree.js'
import { watchOutages } from '../../recipes/outages.js'
import { hasCode, type ReportFailure } from '../../recipes/reporter.js'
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
import type { Broker, Client, ConnectedClient } from './aedes.js'
import { Backpressure } from './backpressure.js'
import { SessionCatchUp } from './catch-up.js'
import { ChangeQueue } from './change-queue.js'
import { separateDirectMessages } from './direct-messages.js'
import { type MqttPublication, Publications } from './publications.js'
import { retainedStream } from './retained-stream.js'
import { Takeovers } from './takeovers.js'

/** No broker numbers more messages than this in a millisecond. */
const MESSAGES_PER_MS = 1_000

interface Numbered {
  readonly messageId: number
}

/** A QoS 2 message that its publisher has not released. */
interface Incoming {
  readonly packet: Numbered
  /** Resolves when the group has delivered the message. */
  delivered?: Promise<void>
}

/**
 * Implements `aedes-persistence` on top of a replicated state. Two kinds of writes must not make aedes wait:
 *
 * - Those between numbering a message and emitting it. A later message would overtake it, and aedes would then drop it
 *   as a duplicate. `emitOnceStored` waits for them instead, in order.
 * - Those between restoring subscriptions and CONNACK. Messages could then reach the client twice.
 *
 * A read waits for such writes instead.
 */
export class Persistence {
  /** @internal */
  readonly backpressure = new Backpressure()
  /** @internal Undefined until `setup` has ended. */
  catchUp: SessionCatchUp | undefined
  readonly #joining: Group | Promise<Group>
  readonly #name: string
  readonly #report: ReportFailure
  /** The unreleased QoS 2 messages of each connection. The state has their IDs, unless the session is clean. */
  readonly #incoming = new WeakMap<Client, Map<number, Incoming>>()
  /** The incarnations under which this broker has stored wills. */
  readonly #incarnations = new Set<string>()
  /** Sent packets whose message IDs are not in the state yet. The broker's 'ack' event needs them. */
  readonly #unrecorded = new Map<string, MqttPacket>()
  #group!: Group
  #broker!: Broker
  #replica: Replica<BrokerState, BrokerChange> | undefined
  #changes!: ChangeQueue
  #publications: Publications | undefined
  #takeovers: Takeovers | undefined
  /** Resolves when all messages so far are retained and queued. */
  #stored: Promise<void> = Promise.resolve()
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
    this.#publications = new Publications(broker)
    this.#group = await this.#joining
    refuseForeignGroup(this.#group)
    this.#replica = await this.#group.replicate<BrokerState, BrokerChange>(MQTT_PREFIX + this.#name, BROKER_MACHINE)
    this.#state = this.#replica.state
    this.#changes = new ChangeQueue(this.#group, this.#replica)
    this.catchUp = new SessionCatchUp(broker, this.#replica, change => this.#post(change))
    this.#takeovers = new Takeovers(broker, this.#group, this.#replica, change => this.#post(change))
    this.#replica.on('replaced', state => {
      this.#state = state
      this.#takeovers!.onReplaced()
      this.#restoreClients()
    })
  }

  /** @internal Takes the views of the emitter's channel. */
  onView(change: ViewChange): void {
    this.catchUp?.onView(change)
    this.#takeovers?.updateWaits()
  }

  /** @internal Calls `send` in order, once the message is retained and queued. Then acknowledges the message. */
  emitOnceStored(message: PacketId, send: () => Promise<void>): Promise<void> {
    const publication = this.#publications?.of(message)
    if (publication?.client === undefined) return this.#emit(message, publication, send)
    const { client, messageId } = publication
    // This broker may have been stalled. It must learn of a takeover before it sends a will, even one with QoS 0.
    if (client.closed || !this.#group.hasQuorum) this.#store(['barrier'], publication)
    const incoming = this.#incoming.get(client)?.get(messageId!)
    if (incoming === undefined || incoming.delivered !== undefined) return this.#emit(message, publication, send)
    // The ID follows its message. If a crash left only the ID, the next broker would confirm a message that nobody has.
    if (!client.clean) this.#store(['received', client.id, messageId!], publication)
    incoming.delivered = this.#emit(message, publication, send).catch(error => {
      if (publication.failure && !client.clean) void this.#post(['released', client.id, messageId!], client)
      throw error
    })
    return incoming.delivered
  }

  async storeRetained(packet: MqttPacket): Promise<void> {
    const { brokerId, brokerCounter, messageId, ...message } = packet
    this.#store(['retain', message], this.#publications!.of(packet))
    this.#lastRetained = this.#stored
  }

  createRetainedStream(filter: string): Readable {
    return this.createRetainedStreamCombi([filter])
  }

  createRetainedStreamCombi(filters: readonly string[]): Readable {
    return retainedStream(this.#lastRetained, () => this.#retainedFor(filters))
  }

  addSubscriptions(client: Client, subscriptions: readonly MqttSubscription[]): Promise<void> {
    return this.#send(['subscribe', client.id, subscriptions.map(subscriptionOf)], client)
  }

  removeSubscriptions(client: Client, filters: readonly string[]): Promise<void> {
    return this.#send(['unsubscribe', client.id, filters], client)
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

  cleanSubscriptions(client: Client): Promise<void> {
    return this.#send(['clean', client.id], client)
  }

  /** For `client.publish`, which does not use the emitter. */
  outgoingEnqueue({ clientId }: Pick<MqttSubscriber, 'clientId'>, packet: MqttPacket): Promise<void> {
    return this.#send(['enqueue', [clientId], queuedOf(packet)])
  }

  async outgoingEnqueueCombi(
    subscribers: readonly Pick<MqttSubscriber, 'clientId'>[],
    packet: MqttPacket,
  ): Promise<void> {
    if (subscribers.length === 0) return
    const clientIds = subscribers.map(({ clientId }) => clientId)
    this.#store(['enqueue', clientIds, queuedOf(packet)], this.#publications!.of(packet))
  }

  async outgoingUpdate(client: Client, packet: Partial<MqttPacket>): Promise<void> {
    const { id } = client
    const change = ['sent', id, idOf(packet)] as const
    // Exactly once: the broker that takes over must repeat the same packet with the same ID.
    if (packet.qos === 2 || packet.cmd === 'pubrel') return this.#send(change, client)
    const key = `${packet.messageId} ${id}`
    this.#unrecorded.set(key, packet as MqttPacket)
    void this.#post(change, client).then(() => this.#unrecorded.delete(key))
  }

  async outgoingClearMessageId(client: Client, packet: PacketId): Promise<PacketId | undefined> {
    const { id, clean, connecting } = client
    // aedes 1 clears the duplicates that it drops, even if it has yet to send them from the queue.
    if (clean || (connecting && packet.messageId === undefined)) return undefined
    const unrecorded = this.#unrecorded.get(`${packet.messageId} ${id}`)
    const queued = unrecorded ? undefined : this.#state.sessions.get(id)?.outgoing.find(isPacket(packet))
    void this.#post(['acknowledged', id, idOf(packet)], client)
    return unrecorded ? copyOf({ ...idOf(unrecorded), ...contentOf(unrecorded) }) : queued && copyOf(queued)
  }

  outgoingStream(client: Client): Readable {
    const read = (): PacketId[] => this.#state.sessions.get(client.id)?.outgoing.map(copyOf) ?? []
    if (!client.connecting) return streamAfter(this.#changes.settled(), read)
    // CONNECT has waited for the earlier writes already. During another wait, new messages would overtake the queue.
    const queue = read()
    if (isConnection(client) && !client.clean) this.catchUp!.onResume(client, queue)
    return Readable.from(queue)
  }

  /** The state gets the ID in `emitOnceStored`. */
  async incomingStorePacket(client: Client, packet: MqttPacket & Numbered): Promise<void> {
    const { cmd, messageId } = packet
    const packets = this.#incoming.get(client) ?? new Map()
    this.#incoming.set(client, packets.set(messageId, { packet: copyOf({ cmd, messageId, ...contentOf(packet) }) }))
  }

  /** Of a packet from an earlier connection, only the ID is known. aedes has published it, and needs no more. */
  async incomingGetPacket(client: Client, packet: Numbered): Promise<Numbered> {
    const incoming = this.#incoming.get(client)?.get(packet.messageId)
    // aedes answers a repeated message with PUBREC at once.
    if (incoming?.delivered !== undefined) await incoming.delivered
    const isOnlyHere = incoming !== undefined && (client.clean || incoming.delivered === undefined)
    if (!isOnlyHere && !this.#isReceived(client, packet)) throw new Error('no such packet')
    return incoming?.packet ?? packet
  }

  async incomingDelPacket(client: Client, packet: Numbered): Promise<void> {
    this.#incoming.get(client)?.delete(packet.messageId)
    if (this.#isReceived(client, packet)) await this.#send(['released', client.id, packet.messageId], client)
  }

  async cleanIncoming(client: Client): Promise<void> {
    this.#incoming.delete(client)
    // A clean session has nothing in the state. What is there belongs to a later connection with the same ID.
    const ids = client.clean ? [] : [...(this.#state.sessions.get(client.id)?.incoming ?? [])]
    await Promise.all(ids.map(messageId => this.#send(['released', client.id, messageId], client)))
  }

  async putWill(client: Client, packet: MqttPacket): Promise<void> {
    const { incarnation } = this.#group.self
    this.#incarnations.add(incarnation)
    if (isConnection(client)) this.#takeovers!.hold(client)
    // A new connection cancels a delayed will, so it has nothing to wait for.
    const isHandedOver = !packet.properties?.willDelayInterval
    const will = { packet: contentOf(packet), brokerId: this.#broker.id, incarnation, isHandedOver }
    void this.#post(['put will', client.id, will], client)
  }

  async getWill({ id }: Client): Promise<MqttPacket | undefined> {
    await this.#changes.settled()
    return this.#willOf(id)
  }

  /** aedes calls this during each CONNECT, and with a `brokerId` when a connection that has a will has ended. */
  async delWill(client: Client & { readonly brokerId?: string }): Promise<MqttPacket | undefined> {
    const { id, brokerId = null } = client
    const takeovers = this.#takeovers!
    if (isConnection(client) && client.connecting) await this.#admit(client)
    const will = this.#willOf(id)
    const holder = takeovers.holderOf(id)
    const remove = (): void => {
      if (takeovers.holderOf(id) !== holder) return
      takeovers.release(id)
      void this.#post(['delete will', id, brokerId])
    }
    if (holder === undefined || brokerId !== this.#broker.id) remove()
    // The deletion lets a new connection begin. If the holder is still open, it is that new connection.
    else if (holder.closed) this.#publications!.whenIdle(holder, remove)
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
    this.#takeovers!.close()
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

  /** Waits until the client's connection at another broker has ended. */
  async #admit(client: ConnectedClient): Promise<void> {
    this.#publications!.admit(client)
    separateDirectMessages(client, this.#broker.id)
    // A connection that ends before it is accepted has no will.
    const { will } = client
    client.will = null
    if (!client.closed) await this.#takeovers!.takeOver(client.id)
    if (this.#broker.closed) client.close()
    // aedes would go on, and close the client's other connections in favour of this one.
    if (client.closed) await new Promise(NOTHING)
    client.will = will
  }

  async #emit(message: PacketId, publication: MqttPublication | undefined, send: () => Promise<void>): Promise<void> {
    await this.#stored
    if (publication === undefined) return send()
    if (publication.failure) throw publication.failure
    if (publication.client && this.#takeovers!.isSuperseded(publication.client))
      throw new TuttiError('ERR_TUTTI_EXCLUDED', 'the message was dropped, because another broker has its client now')
    await send()
    this.#publications!.onDelivered(message, publication)
  }

  #isReceived({ id }: Client, { messageId }: Numbered): boolean {
    return this.#state.sessions.get(id)?.incoming.has(messageId) ?? false
  }

  *#retainedFor(filters: readonly string[]): Generator<MqttPacket> {
    for (const topic of filters.flatMap(filter => this.#retainedTopicsFor(filter))) {
      const packet = this.#state.retained.get(topic)
      if (packet !== undefined) yield packet
    }
  }

  #retainedTopicsFor(filter: string): string[] {
    if (!/[+#]/.test(filter)) return [filter]
    const tree = new PatternTree<true>(TOPIC_FILTERS)
    tree.add(filter, true)
    return [...this.#state.retained.keys()].filter(topic => tree.match(topic).length > 0)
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
      if (client.closed) continue
      if (client.will) void this.putWill(client, client.will)
      const subscriptions = Object.entries(client.subscriptions).map(([topic, options]) =>
        subscriptionOf({ topic, ...options }),
      )
      void this.#post(client.clean ? ['clean', client.id] : ['subscribe', client.id, subscriptions], client)
    }
  }

  /** If the change fails, so does the publication. */
  #store(change: BrokerChange, publication: MqttPublication | undefined): void {
    const sent = this.#send(change, publication?.client).catch(error => {
      if (publication !== undefined) publication.failure ??= error
      this.#reportUnstored(change, error)
    })
    this.#stored = this.#stored.then(() => sent)
  }

  /** @param client  the connection that causes the change. The change is dropped if that has been superseded */
  #send(change: BrokerChange, client?: Client): Promise<void> {
    return this.#changes.send(change, client && (() => this.#takeovers!.isSuperseded(client)))
  }

  /** Sends a change whose failure aedes would not see. */
  #post(change: BrokerChange, client?: Client): Promise<void> {
    return this.#send(change, client).catch(error => this.#reportUnstored(change, error))
  }

  #reportUnstored([kind]: BrokerChange, error: unknown): void {
    if (!hasCode(error, 'ERR_TUTTI_LEFT')) this.#report(`an MQTT change ('${kind}') was not stored`, error)
  }
}

/** aedes and applications also pass objects that have only the ID. */
const isConnection = (client: Client): client is ConnectedClient => 'conn' in client

function streamAfter(written: Promise<void> | undefined, read: () => Iterable<object>): Readable {
  async function* items(): AsyncGenerator<object> {
    await written
    yield* read()
  }
  return Readable.from(items())
}

/** A stored packet with the fields that aedes gives it. aedes changes the properties of the result. */
function copyOf(packet: Partial<MqttPacket>): PacketId & { readonly dup?: boolean } {
  const { cmd, messageId, properties } = packet
  if (cmd === 'pubrel') return { cmd, messageId }
  return { messageId, dup: false, ...packet, ...(properties && { properties: { ...properties } }) }
}

function subscriptionOf({ topic, qos, rh, rap, nl, subscriptionIdentifier }: MqttSubscription): MqttSubscription {
  const options = Object.entries({ rh, rap, nl, subscriptionIdentifier }).filter(([, value]) => value !== undefined)
  return { topic, qos, ...Object.fromEntries(options) }
}

/** Copies only the data, because the packets of aedes also hold callbacks. */
const contentOf = ({ topic, payload, qos, retain, properties, messageExpiry }: MqttPacket): MqttPacket => ({
  topic,
  payload,
  qos,
  retain,
  ...(properties && { properties }),
  ...(messageExpiry !== undefined && { messageExpiry }),
})
const queuedOf = (packet: MqttPacket): MqttPacket => ({ ...idOf(packet), messageId: undefined, ...contentOf(packet) })
const idOf = ({ cmd, brokerId, brokerCounter, messageId }: PacketId): PacketId => ({
  cmd,
  brokerId,
  brokerCounter,
  messageId,
})
