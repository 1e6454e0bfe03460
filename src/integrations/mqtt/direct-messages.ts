import type { PacketId } from '../../services/machines/mqtt/packet.js'
import type { ConnectedClient } from './aedes.js'

const DIRECT = / direct \d$/

/**
 * aedes drops a message that follows a later one with the same broker id. The messages of `client.publish` overtake
 * those in the group, and each QoS waits for something else. So each QoS gets an id of its own.
 */
export function separateDirectMessages(client: ConnectedClient, brokerId: string): void {
  const publish = client.publish.bind(client)
  client.publish = (message, done) =>
    publish({ ...message, brokerId: message.brokerId || `${brokerId} direct ${message.qos || 0}` }, done)
}

export const isDirect = ({ brokerId = '' }: PacketId): boolean => DIRECT.test(brokerId)
