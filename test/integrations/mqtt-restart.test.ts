// @module-tag slow

import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { createServer } from 'node:net'
import { setTimeout as sleep } from 'node:timers/promises'
import mqtt from 'mqtt'
import { join } from 'tutti'
import { expect, onTestFinished, test } from 'vitest'
import { temporaryDirectory } from '../compat/loopback.js'
import { freeRange } from '../ports.js'
import { examples, killExamples } from '../system/examples/example.js'
import { allowWarnings } from '../warnings/warnings.js'
import { brokerAt, closeAll } from './mqtt-world.js'

test('every acknowledged QoS 1 message arrives although all servers are killed', { timeout: 240_000 }, async () => {
  // The last server to return may be the only one that logged a message in flight, which was never acknowledged.
  allowWarnings('TUTTI_MESSAGES_REMOVED')
  const [cwd, port, secret] = [temporaryDirectory(), freeRange(), randomBytes(32).toString('hex')]
  onTestFinished(killExamples)
  const run = examples({ cwd, env: { TUTTI_SECRET: secret } })
  const command = `serve orders --interface 127.0.0.1 --peers 127.0.0.1 --port ${port} --name`.split(' ')
  const serve = () => [...'abc'].map(name => run('../dist/src/cli/main.js', ...command, name))

  async function startBroker(name: string): Promise<number> {
    const group = await join('orders', { name, voter: false, interface: '127.0.0.1', peers: '127.0.0.1', port, secret })
    const broker = await brokerAt(group)
    const server = createServer(broker.handle).listen(0, '127.0.0.1')
    onTestFinished(async () => {
      server.close()
      await closeAll([broker])
      await group.leave()
    })
    await once(server, 'listening')
    return server.address().port
  }

  function connect(port: number, clientId: string) {
    const received = new Set<string>()
    const client = mqtt.connect({ host: '127.0.0.1', port, clientId, clean: false, reconnectPeriod: 100 })
    // It reconnects after an error.
    client.on('error', () => {}).on('message', (_, payload) => received.add(`${payload}`))
    onTestFinished(() => client.endAsync(true))
    return { client, received }
  }

  const servers = serve()
  const [x, y] = await Promise.all(['x', 'y'].map(startBroker))
  const [near, far, absent, writer] = [
    connect(x, 'near'),
    connect(y, 'far'),
    connect(x, 'absent'),
    connect(x, 'writer'),
  ]
  for (const { client } of [near, far, absent]) await client.subscribeAsync('orders', { qos: 1 })
  await absent.client.endAsync()

  const acknowledged: string[] = []
  async function publishUntil(isOver: () => boolean): Promise<void> {
    while (!isOver()) {
      await sleep(20)
      await writer.client.publishAsync('orders', `${acknowledged.length}`, { qos: 1 })
      acknowledged.push(`${acknowledged.length}`)
    }
  }

  await publishUntil(() => far.received.size >= 20)
  const killed = Promise.all(servers.map(server => server.kill()))
  const atRestart = acknowledged.length + 20
  const traffic = publishUntil(() => far.received.size >= atRestart + 20)
  await killed
  serve()
  await traffic
  for (const { received } of [near, far]) await expect.poll(() => received).toEqual(new Set(acknowledged))
  const { received } = connect(y, 'absent')
  await expect.poll(() => [...received]).toEqual(acknowledged)
})
