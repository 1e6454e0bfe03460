import { once } from 'node:events'
import { type AddressInfo, createServer, type Server } from 'node:net'
import type { Aedes } from 'aedes'
import mqtt, { type MqttClient } from 'mqtt'
import type { Group } from 'tutti'
import { afterEach, expect, test } from 'vitest'
import { leaveAll, localMembers } from './local-members.js'
import { brokerAt } from './mqtt-world.js'

const brokers: { readonly aedes: Aedes; readonly server: Server }[] = []
const clients: MqttClient[] = []

afterEach(async () => {
  await Promise.all(clients.splice(0).map(client => client.endAsync(true)))
  for (const { aedes, server } of brokers.splice(0)) {
    await new Promise<void>(resolve => aedes.close(resolve))
    server.close()
  }
  await leaveAll()
})

/** Starts a broker at a member. Returns its port. */
async function startBroker(group: Group): Promise<number> {
  const aedes = await brokerAt(group)
  const server = createServer(aedes.handle)
  brokers.push({ aedes, server })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  return (server.address() as AddressInfo).port
}

async function connect(port: number, clientId: string): Promise<MqttClient> {
  const client = await mqtt.connectAsync(`mqtt://127.0.0.1:${port}`, { clientId, clean: false })
  clients.push(client)
  return client
}

test('clients of two brokers receive the QoS 1 messages of both in the order of each sender', {
  tags: 'slow',
}, async () => {
  const ports = await Promise.all((await localMembers(2)).map(startBroker))
  const both = await Promise.all(ports.map((port, i) => connect(port, `client-${i}`)))
  const logs = both.map(client => {
    const log: string[] = []
    client.on('message', (topic, payload) => log.push(`${topic} ${payload}`))
    return log
  })
  await Promise.all(both.map(client => client.subscribeAsync('machine/+', { qos: 1 })))
  const numbers = Array.from({ length: 200 }, (_, i) => String(i))
  await Promise.all(both.flatMap((client, i) => numbers.map(n => client.publishAsync(`machine/${i}`, n, { qos: 1 }))))
  await expect.poll(() => logs.map(({ length }) => length)).toEqual([400, 400])
  for (const log of logs) {
    for (const i of [0, 1]) {
      const expected = numbers.map(n => `machine/${i} ${n}`)
      expect(log.filter(line => line.startsWith(`machine/${i}`))).toEqual(expected)
    }
  }
  expect(logs[0]).toEqual(logs[1])
})

test('a client that connects to another broker with the same id is disconnected from the first one', async () => {
  const ports = await Promise.all((await localMembers(2)).map(startBroker))
  const first = await connect(ports[0], 'same')
  first.options.reconnectPeriod = 0
  const closed = new Promise<void>(resolve => first.once('close', resolve))
  await connect(ports[1], 'same')
  await closed
})
