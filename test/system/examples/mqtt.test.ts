// @module-tag slow

import mqtt from 'mqtt'
import { afterEach, expect, test } from 'vitest'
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
