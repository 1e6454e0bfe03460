/** The broker and its counter identify a message. The message ID identifies its delivery to one client. */
export interface PacketId {
  readonly cmd?: string | undefined
  readonly brokerId?: string | undefined
  readonly brokerCounter?: number | undefined
  readonly messageId?: number | undefined
}

export interface MqttPacket extends PacketId {
  readonly topic: string
  readonly payload: Buffer | string
  readonly qos: number
  readonly retain: boolean
  /** Of MQTT 5. */
  readonly properties?: { readonly willDelayInterval?: number }
  /** The time of day at which aedes discards the message. */
  readonly messageExpiry?: number
}

/** The originals of the copies that `withMessageId` has made. */
const originals = new WeakMap<PacketId, PacketId>()

/** The object that all queues with this message share. */
export const originalOf = (queued: PacketId): PacketId => originals.get(queued) ?? queued

/** The message as it was sent to one client. */
export function withMessageId(queued: PacketId, messageId: number | undefined): PacketId {
  if (queued.messageId === messageId) return queued
  const copy = { ...queued, messageId }
  originals.set(copy, originalOf(queued))
  return copy
}

type Predicate = (queued: PacketId) => boolean

/**
 * Matches a queued copy of the message that has not been sent under another message ID. Overlapping subscriptions queue
 * one copy each.
 */
export function isUnsent({ brokerId, brokerCounter, messageId }: PacketId): Predicate {
  return queued =>
    queued.brokerCounter === brokerCounter &&
    queued.brokerId === brokerId &&
    (queued.messageId ?? messageId) === messageId
}

/** A packet that the broker withholds from the client has no message ID. */
export function isPacket(packet: PacketId): Predicate {
  return packet.messageId === undefined ? isUnsent(packet) : ({ messageId }) => messageId === packet.messageId
}
