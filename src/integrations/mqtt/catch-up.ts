import { setImmediate as nextTurn } from 'node:timers/promises'
import { type Replica, TuttiError, type ViewChange } from 'tutti'
import { NOTHING } from '../../base/async.js'
import type { BrokerChange, BrokerState } from '../../services/machines/mqtt/broker-state.js'
import type { PacketId } from '../../services/machines/mqtt/packet.js'
import type { Broker, ConnectedClient } from './aedes.js'
import { isDirect } from './direct-messages.js'

const HELD_BYTES_MAX = 64 * 2 ** 20

/**
 * Sends connected clients the queued messages that the emitter has not brought. aedes reads a queue only at CONNECT.
 * There are two causes:
 *
 * - This broker was outside the group when they were emitted.
 * - Their broker crashed or was excluded between queueing and emitting them.
 *
 * The emitter's deliveries are held meanwhile, because aedes drops a message that follows a later one.
 */
export class SessionCatchUp {
  readonly #broker: Broker
  readonly #replica: Replica<BrokerState, BrokerChange>
  readonly #post: (change: BrokerChange) => Promise<void>
  /** By incarnation: the id of the broker at that member, once it has queued a message. */
  readonly #brokerIds = new Map<string, string | undefined>()
  /** By the id of a living broker: the number of its last queued message. */
  readonly #lastQueued = new Map<string, number>()
  /** For each gap that is being filled: the clients that were connected at its end. */
  readonly #gaps = new Set<readonly ConnectedClient[]>()
  /** By the id of a broker: the number of its last message that was sent from a queue, until the emitter passes it. */
  readonly #sentAhead = new Map<string | undefined, number>()
  readonly #held: (() => void)[] = []
  #heldBytes = 0

  /** @param post  sends a change, and resolves when this broker's copy has it */
  constructor(
    broker: Broker,
    replica: Replica<BrokerState, BrokerChange>,
    post: (change: BrokerChange) => Promise<void>,
  ) {
    this.#broker = broker
    this.#replica = replica
    this.#post = post
    replica.on('change', (change, { from }) => {
      if (change[0] !== 'enqueue' || isDirect(change[2])) return
      const { brokerId, brokerCounter } = change[2]
      this.#brokerIds.set(from.incarnation, brokerId)
      this.#lastQueued.set(brokerId!, brokerCounter!)
    })
  }

  /** Takes the views of the emitter's channel, which are ordered with its messages. */
  onView({ left, stayed }: ViewChange): void {
    const departed = left.flatMap(({ incarnation }) => this.#brokerIds.get(incarnation) ?? [])
    for (const { incarnation } of left) this.#brokerIds.delete(incarnation)
    for (const brokerId of departed) this.#lastQueued.delete(brokerId)
    if (stayed.length === 0) void this.#fill(() => true)
    else if (departed.length > 0) void this.#fill(brokerId => departed.includes(brokerId))
  }

  /** Calls `deliver` once the clients have been sent what they have missed. */
  onMessage(message: PacketId, bytes: number, callListeners: () => void): void {
    const deliver = (): void => {
      this.#dropIfSentAhead(message)
      callListeners()
    }
    if (this.#gaps.size === 0) return deliver()
    if (this.#heldBytes > HELD_BYTES_MAX) {
      this.#disconnect()
      return deliver()
    }
    this.#held.push(deliver)
    this.#heldBytes += bytes
  }

  /** A connecting client is sent its queue. Makes aedes drop these messages if they are also on their way to it. */
  onResume({ duplicates }: ConnectedClient, queue: readonly PacketId[]): void {
    for (const packet of queue) {
      const { brokerId = '', brokerCounter = 0 } = packet
      // A higher number is from a predecessor with the same id, and would hide the messages of the living broker.
      const last = isDirect(packet) ? this.#broker.counter : (this.#lastQueued.get(brokerId) ?? 0)
      if (brokerCounter <= last && brokerCounter > (duplicates[brokerId] ?? 0)) duplicates[brokerId] = brokerCounter
    }
  }

  async #fill(mayHaveMissed: (brokerId: string) => boolean): Promise<void> {
    const clients = Object.values(this.#broker.clients).filter(({ clean }) => !clean)
    if (clients.length === 0) return
    this.#gaps.add(clients)
    await this.#post(['barrier'])
    for (const client of clients.filter(({ closed }) => !closed))
      for (const packet of this.#replica.state.sessions.get(client.id)?.outgoing ?? [])
        if (packet.messageId === undefined && mayHaveMissed(packet.brokerId!)) this.#sendAhead(client, packet)
    // aedes assigns the message IDs in the next turn. Until then, a duplicate would remove a message from its queue.
    await nextTurn()
    this.#gaps.delete(clients)
    if (this.#gaps.size === 0) this.#release()
  }

  #sendAhead(client: ConnectedClient, packet: PacketId): void {
    const { brokerId, brokerCounter = 0 } = packet
    this.#sentAhead.set(brokerId, Math.max(brokerCounter, this.#sentAhead.get(brokerId) ?? 0))
    client.deliverQoS({ ...packet, retain: false }, NOTHING)
  }

  /**
   * After an exclusion, a broker repeats its queued messages, also for clients that have acknowledged them meanwhile.
   * aedes does not send the duplicate now, but would do so at their next CONNECT.
   */
  #dropIfSentAhead({ brokerId, brokerCounter = 0 }: PacketId): void {
    const last = this.#sentAhead.get(brokerId)
    if (last === undefined) return
    if (brokerCounter > last) return void this.#sentAhead.delete(brokerId)
    for (const { id, clean, connecting, duplicates } of Object.values(this.#broker.clients))
      if (!clean && !connecting && duplicates[brokerId!] >= brokerCounter)
        void this.#post(['acknowledged', id, { brokerId, brokerCounter }])
  }

  /** The clients get their queues when they connect again. */
  #disconnect(): void {
    const problem = 'this broker has missed messages, and cannot catch up. The client has to resume its session'
    for (const client of [...this.#gaps].flat())
      if (!client.closed) client.emit('error', new TuttiError('ERR_TUTTI_EXCLUDED', problem))
    this.#gaps.clear()
    this.#release()
  }

  #release(): void {
    this.#heldBytes = 0
    for (const deliver of this.#held.splice(0)) deliver()
  }
}
