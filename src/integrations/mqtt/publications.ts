import type { MqttPacket, PacketId } from '../../services/machines/mqtt/packet.js'
import type { Broker, Client, ConnectedClient } from './aedes.js'
import { PacketGate } from './packet-gate.js'

/** A call of `broker.publish`, until the group has delivered its message or has failed to. */
export interface MqttPublication {
  readonly client: ConnectedClient | undefined
  /** The ID under which the client has sent the message. */
  readonly messageId: number | undefined
  readonly acknowledge: (() => void) | undefined
  /** Why the message could not be retained or queued. */
  failure?: unknown
}

interface Publisher {
  readonly gate: PacketGate
  pendingCount: number
  onIdle?: (() => void) | undefined
}

/** Knows the publisher of each message. aedes passes the persistence and the emitter a copy that lacks it. */
export class Publications {
  readonly #brokerId: string
  readonly #byCounter = new Map<number | undefined, MqttPublication>()
  readonly #publishers = new WeakMap<Client, Publisher>()

  constructor(broker: Broker) {
    this.#brokerId = broker.id
    const publish = broker.publish
    broker.publish = (packet, clientOrDone, lastDone) => {
      // A message that has a number already is not the one that a client has just sent.
      if (packet.brokerCounter) return publish.call(broker, packet, clientOrDone, lastDone)
      const [client, done] = typeof clientOrDone === 'function' ? [null, clientOrDone] : [clientOrDone, lastDone]
      const counter = broker.counter + 1
      const publication = this.#begin(counter, packet, client ?? undefined)
      const end = (): void => this.#end(counter, publication)
      publish.call(broker, packet, client, function (this: unknown, ...results) {
        end()
        done?.apply(this, results)
      })
    }
  }

  /** From now on, the client's PUBACKs wait for `onDelivered`. */
  admit(client: ConnectedClient): void {
    this.#publishers.set(client, { gate: new PacketGate(client.conn), pendingCount: 0 })
  }

  of({ brokerId, brokerCounter }: PacketId): MqttPublication | undefined {
    return brokerId === this.#brokerId ? this.#byCounter.get(brokerCounter) : undefined
  }

  /** Does not wait for the listeners of this broker, so a subscriber that has stopped reading delays no PUBACK. */
  onDelivered({ brokerCounter }: PacketId, publication: MqttPublication): void {
    publication.acknowledge?.()
    this.#end(brokerCounter, publication)
  }

  /** Calls `onIdle` once no message of a closed connection is on its way. */
  whenIdle(client: Client, onIdle: () => void): void {
    const publisher = this.#publishers.get(client)
    if (publisher?.pendingCount) publisher.onIdle = onIdle
    else onIdle()
  }

  #begin(
    counter: number,
    { qos, messageId }: Partial<MqttPacket>,
    client: ConnectedClient | undefined,
  ): MqttPublication {
    const publisher = client && this.#publishers.get(client)
    const acknowledge = qos === 1 ? publisher?.gate.claim(messageId) : undefined
    const publication = { client, messageId, acknowledge }
    this.#byCounter.set(counter, publication)
    if (publisher) publisher.pendingCount++
    return publication
  }

  #end(counter: number | undefined, publication: MqttPublication): void {
    if (this.#byCounter.get(counter) !== publication) return
    this.#byCounter.delete(counter)
    const publisher = publication.client && this.#publishers.get(publication.client)
    if (!publisher || --publisher.pendingCount > 0) return
    const { onIdle } = publisher
    publisher.onIdle = undefined
    onIdle?.()
  }
}
