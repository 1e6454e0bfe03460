// @module-tag slow

import mqtt from 'mqtt'
import { afterEach, expect, test } from 'vitest'
import { expectShown } from '../../repo/docs/outputs.js'
import { examples, killExamples } from './example.js'

const run = examples({ join: { expect: 2, failureTimeoutMs: 10_000 } })
afterEach(killExamples)

test('a client of one broker receives the message of a client of the other one', async () => {
  const brokers = [run('mqtt/broker.mjs', '0'), run('mqtt/broker.mjs', '0')]
  const urls = await Promise.all(brokers.map(async broker => (await broker.shows(/^mqtt.+/m))[0]))
  const [subscriber, publisher] = await Promise.all(urls.map(url => mqtt.connectAsync(url)))
  const received = new Promise<string>(resolve => {
    subscriber.on('message', (topic, payload) => resolve(`${topic}: ${payload}`))
  })
  await subscriber.subscribeAsync('press/+', { qos: 1 })
  await publisher.publishAsync('press/temperature', '81', { qos: 1 })
  expect(await received).toBe('press/temperature: 81')
  await Promise.all([subscriber, publisher].map(client => client.endAsync()))
})

test('the commands of the guide subscribe at one broker, and publish at the other', async () => {
  const brokers = [run('mqtt/broker.mjs', '0'), run('mqtt/broker.mjs', '0')]
  const ports = await Promise.all(brokers.map(async broker => (await broker.shows(/^mqtt.+:(\d+)$/m))[1]))
  const client = (command: string) => run('../node_modules/mqtt/build/bin/mqtt.js', ...command.split(' '))
  const subscriber = client(`subscribe -p ${ports[0]} -t press/+ -v`)
  // The subscriber does not say when it is ready, so the message is repeated until it arrives.
  while (subscriber.output === '')
    expect(await client(`publish -p ${ports[1]} -t press/temperature -m 81`).ended).toBe(0)
  expectShown('docs/integrations/mqtt.md', 'subscriber', subscriber.output.split('\n')[0])
})
