import { StateSize } from '../state-size.js'
import { type MqttPacket, originalOf, type PacketId } from './packet.js'

/** Estimates of what these take of the heap, without their texts and payloads. */
const SESSION_BYTES = 600
const SUBSCRIPTION_BYTES = 500
const PACKET_BYTES = 400
const PLACE_IN_QUEUE_BYTES = 12

/** 1 for what is added, and -1 for what is removed. */
type Times = 1 | -1

/** The memory that the brokers' state takes. A message counts once, however many queues have it. */
export class BrokerSize extends StateSize {
  /** By message: its number of places in queues. */
  readonly #places = new Map<PacketId, number>()

  countSession(times: Times): void {
    this.heapBytes += times * SESSION_BYTES
  }

  countSubscription(filter: string, times: Times): void {
    this.heapBytes += times * (SUBSCRIPTION_BYTES + filter.length)
  }

  countPacket(packet: Partial<MqttPacket> | undefined, times: Times): void {
    if (packet === undefined) return
    this.heapBytes += times * (PACKET_BYTES + lengthOf(packet.topic))
    this[typeof packet.payload === 'string' ? 'heapBytes' : 'binaryBytes'] += times * lengthOf(packet.payload)
  }

  countQueued(queued: PacketId, times: Times): void {
    const message: Partial<MqttPacket> = originalOf(queued)
    const before = this.#places.get(message) ?? 0
    const after = before + times
    if (after === 0) this.#places.delete(message)
    else this.#places.set(message, after)
    this.heapBytes += times * PLACE_IN_QUEUE_BYTES
    if (before === 0 || after === 0) this.countPacket(message, times)
  }
}

/** A PUBREL packet has neither a topic nor a payload. */
const lengthOf = (field: Buffer | string | undefined): number => field?.length ?? 0
