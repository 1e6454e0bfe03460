import { type PatternSyntax, PatternTree } from '../../../base/pattern-tree.js'
import { BrokerSize } from './broker-size.js'
import { isPacket, isUnsent, type MqttPacket, type PacketId, withMessageId } from './packet.js'

export const TOPIC_FILTERS: PatternSyntax = {
  separator: '/',
  anyOne: '+',
  anyRest: '#',
  mayRestBeEmpty: true,
  // [MQTT-4.7.2-1]: a filter that starts with a wildcard does not match a topic that starts with `$`.
  isHidden: (levels, depth) => depth === 0 && levels[0].startsWith('$'),
}

export interface MqttSubscription {
  readonly topic: string
  readonly qos: number
  /** The options of MQTT 5: retain handling, retain as published, no local, and the identifier. */
  readonly rh?: number
  readonly rap?: boolean
  readonly nl?: boolean
  readonly subscriptionIdentifier?: number
}

export interface MqttSubscriber extends MqttSubscription {
  readonly clientId: string
}

export interface Session {
  /** By topic filter. */
  readonly subscriptions: Map<string, MqttSubscriber>
  /** PUBLISH and PUBREL packets that the client has not acknowledged. */
  readonly outgoing: PacketId[]
  /** IDs of the client's QoS 2 messages that it has not released. */
  readonly incoming: Set<number>
}

interface Will {
  readonly packet: MqttPacket
  readonly brokerId: string
  /** The incarnation of the member on which that broker runs. */
  readonly incarnation: string
  /** If another broker asks for the client, that broker publishes and deletes the will at once. */
  readonly isHandedOver?: boolean
}

type SessionChange =
  | readonly ['subscribe', clientId: string, subscriptions: readonly MqttSubscription[]]
  | readonly ['unsubscribe', clientId: string, filters: readonly string[]]
  | readonly ['sent' | 'acknowledged', clientId: string, packet: PacketId]
  | readonly ['received' | 'released', clientId: string, messageId: number]
  | readonly ['clean', clientId: string]

export type BrokerChange =
  | SessionChange
  | readonly ['retain', packet: MqttPacket]
  | readonly ['enqueue', clientIds: readonly string[], packet: MqttPacket]
  | readonly ['put will', clientId: string, will: Will]
  | readonly ['delete will', clientId: string, brokerId: string | null]
  /** Changes nothing. With arguments, it asks a broker to close a client's connection. */
  | readonly ['barrier', clientId?: string, brokerId?: string]

export type Tables = [sessions: Map<string, Session>, retained: Map<string, MqttPacket>, wills: Map<string, Will>]

export interface Capture<Value> {
  readonly keys: readonly string[]
  readonly values: readonly Value[]
}

const captureOf = <Value>(table: Map<string, Value>): Capture<Value> => ({
  keys: [...table.keys()],
  values: [...table.values()],
})

/**
 * The state machine that all brokers replicate: persistent sessions and wills by client ID, and retained messages by
 * topic.
 */
export class BrokerState {
  readonly sessions: Map<string, Session>
  readonly retained: Map<string, MqttPacket>
  readonly wills: Map<string, Will>
  /** An index of the subscriptions of all sessions. */
  readonly subscribers: PatternTree<MqttSubscriber>
  readonly memory: BrokerSize
  /** The sessions that no snapshot shares. Any other one is copied before it changes. */
  #unshared = new WeakSet<Session>()

  constructor(
    [sessions, retained, wills]: Tables = [new Map(), new Map(), new Map()],
    subscribers = new PatternTree<MqttSubscriber>(TOPIC_FILTERS),
    memory = new BrokerSize(),
  ) {
    this.sessions = sessions
    this.retained = retained
    this.wills = wills
    this.subscribers = subscribers
    this.memory = memory
  }

  /** The tables as they are now. Later changes do not affect the result. */
  capture(): [sessions: Capture<Session>, retained: Capture<MqttPacket>, wills: Capture<Will>] {
    this.#unshared = new WeakSet()
    return [captureOf(this.sessions), captureOf(this.retained), captureOf(this.wills)]
  }

  apply(change: BrokerChange): undefined {
    switch (change[0]) {
      case 'retain': {
        const [, packet] = change
        const isCleared = packet.payload.length === 0
        this.memory.countPacket(this.retained.get(packet.topic), -1)
        if (isCleared) this.retained.delete(packet.topic)
        else {
          this.retained.set(packet.topic, packet)
          this.memory.countPacket(packet, 1)
        }
        break
      }
      case 'enqueue':
        for (const clientId of change[1]) {
          this.#session(clientId).outgoing.push(change[2])
          this.memory.countQueued(change[2], 1)
        }
        break
      case 'put will':
        this.memory.countPacket(this.wills.get(change[1])?.packet, -1)
        this.memory.countPacket(change[2].packet, 1)
        this.wills.set(change[1], change[2])
        break
      case 'delete will': {
        // When a client moves, its old broker deletes the old will after the new broker has stored the new one.
        const [, clientId, brokerId] = change
        const will = this.wills.get(clientId)
        if (brokerId !== null && will?.brokerId !== brokerId) break
        this.wills.delete(clientId)
        this.memory.countPacket(will?.packet, -1)
        break
      }
      case 'barrier':
        break
      default:
        this.#changeSession(change)
    }
  }

  #changeSession(change: SessionChange): void {
    const clientId = change[1]
    const session = this.#session(clientId)
    const { subscriptions, outgoing, incoming } = session
    switch (change[0]) {
      case 'subscribe':
        for (const { topic, ...options } of change[2]) {
          const subscriber = { clientId, topic, ...options }
          const old = subscriptions.get(topic)
          if (old) this.subscribers.delete(topic, old)
          else this.memory.countSubscription(topic, 1)
          subscriptions.set(topic, subscriber)
          this.subscribers.add(topic, subscriber)
        }
        break
      case 'unsubscribe':
        this.#unsubscribe(session, change[2])
        break
      case 'sent': {
        const packet = change[2]
        const isRelease = packet.cmd === 'pubrel'
        const at = outgoing.findIndex(isRelease ? isPacket(packet) : isUnsent(packet))
        if (at < 0) break
        this.memory.countQueued(outgoing[at], -1)
        outgoing[at] = isRelease ? packet : withMessageId(outgoing[at], packet.messageId)
        this.memory.countQueued(outgoing[at], 1)
        break
      }
      case 'acknowledged': {
        const at = outgoing.findIndex(isPacket(change[2]))
        if (at >= 0) this.memory.countQueued(outgoing.splice(at, 1)[0], -1)
        break
      }
      case 'received':
        incoming.add(change[2])
        break
      case 'released':
        incoming.delete(change[2])
        break
      case 'clean':
        this.#unsubscribe(session, [...subscriptions.keys()])
        for (const packet of outgoing.splice(0)) this.memory.countQueued(packet, -1)
        incoming.clear()
    }
    if (subscriptions.size + outgoing.length + incoming.size > 0) return
    this.sessions.delete(clientId)
    this.memory.countSession(-1)
  }

  #unsubscribe({ subscriptions }: Session, filters: readonly string[]): void {
    for (const filter of filters) {
      const subscriber = subscriptions.get(filter)
      if (subscriber === undefined) continue
      this.subscribers.delete(filter, subscriber)
      this.memory.countSubscription(filter, -1)
      subscriptions.delete(filter)
    }
  }

  #session(clientId: string): Session {
    const known = this.sessions.get(clientId)
    if (known !== undefined && this.#unshared.has(known)) return known
    const session = {
      subscriptions: new Map(known?.subscriptions),
      outgoing: known?.outgoing.slice() ?? [],
      incoming: new Set(known?.incoming),
    }
    if (known === undefined) this.memory.countSession(1)
    this.#unshared.add(session)
    this.sessions.set(clientId, session)
    return session
  }
}
