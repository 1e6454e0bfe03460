import { Duplex } from 'node:stream'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { Aedes, type AedesOptions } from 'aedes'
import { generate, type IConnectPacket, type Packet, parser } from 'mqtt-packet'
import type { Group } from 'tutti'
import { MQEmitterTutti } from 'tutti/mqemitter'
import type { Simulation } from 'tutti/sim'

export type QoS = 0 | 1 | 2

/** A broker as in the guide. */
export function brokerAt(group: Group, options: AedesOptions = {}): Promise<Aedes> {
  const mq = new MQEmitterTutti(group)
  return Aedes.createBroker({ ...options, mq, persistence: mq.persistence })
}

export const closeAll = (brokers: readonly Aedes[]): Promise<unknown> =>
  Promise.all(brokers.map(broker => new Promise<void>(resolve => broker.close(resolve))))

let packetCount = 0

/** Runs the brokers, which need real turns, and the simulated group until both are idle. */
export async function settle(sim: Simulation, groups: readonly Group[]): Promise<void> {
  const activity = () => groups.reduce((sum, group) => sum + group.stats().messagesIn, packetCount)
  for (let idle = 0; idle < 3;) {
    const before = activity()
    for (let i = 0; i < 4; i++) await nextTurn()
    await sim.run(10)
    idle = activity() === before ? idle + 1 : 0
  }
}

/** An MQTT client on an in-memory connection. It logs all that it sees, except for the message IDs, which are random. */
export class Device {
  readonly log: string[] = []
  /** The same in full. */
  readonly packets: Packet[] = []
  /** The device does not answer packets of this type. */
  ignored: 'publish' | 'pubrel' | 'pubrec' | undefined
  readonly #id: string
  #connection: Duplex | undefined
  #lastId = 0
  #protocolVersion = 4

  constructor(id: string) {
    this.#id = id
  }

  get isConnected(): boolean {
    return this.#connection?.destroyed === false
  }

  /** The broker's end of the connection. */
  get socket(): Duplex {
    return this.#connection!
  }

  get payloads(): string[] {
    return this.log.filter(line => line.startsWith('publish')).map(line => line.split(' ')[2])
  }

  connect(broker: Aedes, options: Partial<IConnectPacket> = {}): void {
    const packets = parser(options).on('packet', packet => this.#receive(packet))
    this.ignored = undefined
    this.#protocolVersion = options.protocolVersion ?? 4
    this.#connection = new Duplex({
      read() {},
      write(chunk, _, done) {
        packets.parse(chunk)
        done()
      },
    }).on('close', () => this.log.push('closed'))
    broker.handle(this.#connection)
    this.send({ cmd: 'connect', clientId: this.#id, clean: false, keepalive: 0, ...options })
  }

  subscribe(topic: string, qos: QoS): void {
    this.send({ cmd: 'subscribe', messageId: ++this.#lastId, subscriptions: [{ topic, qos }] })
  }

  unsubscribe(topic: string): void {
    this.send({ cmd: 'unsubscribe', messageId: ++this.#lastId, unsubscriptions: [topic] })
  }

  publish(topic: string, payload: string, qos: QoS, retain = false, messageId = ++this.#lastId): void {
    this.send({ cmd: 'publish', messageId, topic, payload, qos, retain, dup: false })
  }

  cut(): void {
    this.#connection!.destroy()
  }

  /** The broker reads the packets at once. */
  send(...packets: Packet[]): void {
    const options = { protocolVersion: this.#protocolVersion }
    this.#connection!.push(Buffer.concat(packets.map(packet => generate(packet, options))))
  }

  #receive(packet: Packet): void {
    packetCount++
    this.packets.push(packet)
    const { cmd, messageId = 0 } = packet
    if (cmd === 'publish') this.log.push(`publish ${packet.topic} ${packet.payload} ${packet.qos} ${packet.retain}`)
    else if (cmd === 'connack') this.log.push(`connack ${packet.returnCode} ${packet.sessionPresent}`)
    else this.log.push(cmd === 'suback' ? `suback ${packet.granted}` : cmd)
    if (cmd === this.ignored) return
    if (cmd === 'publish' && packet.qos > 0) this.send({ cmd: packet.qos === 1 ? 'puback' : 'pubrec', messageId })
    if (cmd === 'pubrec') this.send({ cmd: 'pubrel', messageId })
    if (cmd === 'pubrel') this.send({ cmd: 'pubcomp', messageId })
  }
}
