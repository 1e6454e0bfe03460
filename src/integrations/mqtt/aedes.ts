// What the adapter uses of the objects of aedes.

import type { Duplex } from 'node:stream'
import type { MqttSubscription } from '../../services/machines/mqtt/broker-state.js'
import type { MqttPacket } from '../../services/machines/mqtt/packet.js'

type Done = (this: unknown, ...results: unknown[]) => void

export interface Client {
  readonly id: string
  readonly clean?: boolean
  /** True from CONNECT until the client has been sent its queue. */
  readonly connecting?: boolean
}

export interface ConnectedClient extends Client {
  readonly closed: boolean
  readonly conn: Duplex
  /** By the id of a broker: the number of its last message that the client has had. */
  readonly duplicates: Record<string, number>
  readonly subscriptions: Readonly<Record<string, Omit<MqttSubscription, 'topic'>>>
  will?: MqttPacket | null | undefined
  /** Sends a message to this client alone. */
  publish(message: Partial<MqttPacket>, done?: Done): void
  /** Ends the connection, and publishes its will. */
  close(): void
  /** Sends a message, unless the client has had this or a later message of the same broker. */
  deliverQoS(packet: Partial<MqttPacket>, done: () => void): void
  /** Disconnects the client, and emits the broker's 'clientError'. */
  emit(event: 'error', error: Error): boolean
}

export interface Broker {
  readonly id: string
  readonly opts?: { readonly id?: string }
  readonly clients: Readonly<Record<string, ConnectedClient>>
  /** The number of the broker's last message. */
  counter: number
  readonly closed?: boolean
  publish(packet: Partial<MqttPacket>, client?: ConnectedClient | Done | null, done?: Done): void
}
