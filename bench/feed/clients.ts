import { createSocket } from 'node:dgram'
import { once } from 'node:events'
import { createRequire } from 'node:module'
import { importJoin } from '../harness/builds.js'
import { type BrokerName, findClient, LOOPBACK } from './brokers.js'

export type FeedSystem = 'tutti' | 'baseline' | 'bare UDP' | BrokerName

export interface FeedAddress {
  /** The name of the group, subject or channel. */
  readonly group: string
  readonly port: number
  /** The directory of the build that the system `baseline` runs. */
  readonly baseline: string | undefined
}

type Listener = (data: Uint8Array) => void
type Publish = (data: Buffer) => unknown
/** Connects in the usual way of its library, and subscribes if there is a listener. */
type Open = (address: FeedAddress, listener: Listener | undefined) => Promise<Publish>

export const SUBSCRIBERS = 2
const MULTICAST_ADDRESS = '239.255.7.7'

const requireClient = (name: BrokerName) => createRequire(import.meta.url)(findClient(name)!)

const openTutti: Open = async ({ group: name, port, baseline }, listener) => {
  const join = await importJoin(baseline)
  const receive = listener !== undefined
  const group = await join(name, { interface: LOOPBACK, port, expect: 1 + SUBSCRIBERS, receive, waiting: () => {} })
  if (receive) group.on('message', message => listener(message.data))
  return data => group.send(data)
}

export const FEED_CLIENTS: Record<FeedSystem, Open> = {
  tutti: (address, listener) => openTutti({ ...address, baseline: undefined }, listener),
  baseline: openTutti,
  async 'bare UDP'({ port }, listener) {
    const socket = createSocket({ type: 'udp4', reuseAddr: true })
    await once(listener ? socket.bind(port) : socket.bind(0, LOOPBACK), 'listening')
    socket.setMulticastInterface(LOOPBACK)
    if (listener) socket.on('message', listener).addMembership(MULTICAST_ADDRESS, LOOPBACK)
    return data => socket.send(data, port, MULTICAST_ADDRESS)
  },
  async NATS({ group, port }, listener) {
    const { connect }: typeof import('@nats-io/transport-node') = requireClient('NATS')
    const connection = await connect({ servers: `${LOOPBACK}:${port}` })
    if (listener) connection.subscribe(group, { callback: (_, message) => listener(message.data) })
    await connection.flush()
    return data => connection.publish(group, data)
  },
  async Redis({ group, port }, listener) {
    const Redis: typeof import('ioredis').Redis = requireClient('Redis')
    const client = new Redis(port, LOOPBACK)
    await once(client, 'ready')
    if (listener) await client.on('messageBuffer', (_, data) => listener(data)).subscribe(group)
    return data => client.publish(group, data)
  },
}
