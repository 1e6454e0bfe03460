import { Readable, type Writable } from 'node:stream'
import type { MqttPacket } from '../../services/machines/mqtt/packet.js'

/**
 * aedes pipes retained messages into a stream that sends one in each turn, between the live messages. A message that
 * waited in a buffer could be outdated when its turn comes. So `pipe` reads each message only when it can be sent.
 *
 * @param read  must look each message up when it is asked for it
 */
export function retainedStream(written: Promise<void> | undefined, read: () => Iterable<MqttPacket>): Readable {
  async function* packets(): AsyncGenerator<MqttPacket> {
    await written
    yield* read()
  }
  async function send(destination: Writable): Promise<void> {
    await written
    for (const packet of read()) if (await new Promise(resolve => destination.write(packet, resolve))) return
    destination.end()
  }
  return Object.assign(Readable.from(packets()), {
    pipe(destination: Writable): Writable {
      void send(destination)
      return destination
    },
  })
}
