// @module-tag slow

import { createConnection } from 'node:net'
import { createInterface } from 'node:readline'
import { connect } from 'nats'
import { type Subscription, TopicBus } from 'tutti/bus'
import { SeededRandom, Simulation } from 'tutti/sim'
import { expect, onTestFinished, test } from 'vitest'
import { SOAK } from '../../tier.js'
import { isInstalled, nats, RunningServer } from './export-servers.js'

/** Few tokens, so that many patterns match. A wildcard within a token, or in a topic, is an ordinary character. */
const TOKENS = ['a', 'a', 'a', 'b', 'b', 'A', 'ab', 'ü', 'a*', '>b', '**', '*', '>', '']
const STEPS = 60

/** In NATS, no wildcard matches an empty token. So NATS gets this token in its place, which no pattern names. */
const EMPTY = '_'
const forNats = (topic: string) =>
  topic
    .split('.')
    .map(token => token || EMPTY)
    .join('.')

function subjectOf(random: SeededRandom, wildcardChance: number): string {
  const token = () => random.pick(random.chance(wildcardChance) ? ['*', '*', '>'] : TOKENS)
  return Array.from({ length: random.pick([1, 2, 2, 3, 3, 4]) }, token).join('.') || 'a'
}

/** Returns undefined if the bus refuses the pattern. */
function subscribe(bus: TopicBus, pattern: string, log: string[]): Subscription | undefined {
  try {
    const subscription = bus.subscribe(pattern)
    const read = async () => {
      for await (const { topic, data } of subscription) log.push(`${topic} ${data}`)
    }
    void read()
    return subscription
  } catch (error) {
    expect(error).toMatchObject({ code: 'ERR_TUTTI_OPTION' })
    return undefined
  }
}

test.runIf(isInstalled(nats))('random programs get the same messages as from a nats-server', async () => {
  const server = await RunningServer.start(nats)
  onTestFinished(() => server.stop())
  const sim = new Simulation()
  const group = await sim.join('market', { name: 'a' })
  let delivered = 0

  // The client library does not tell which subscription the server has refused.
  const socket = createConnection(Number(server.url.split(':')[1]), '127.0.0.1')
  onTestFinished(() => void socket.destroy())
  const lines = createInterface(socket)[Symbol.asyncIterator]()
  socket.write('CONNECT {"verbose":false}\r\n')
  async function isAccepted(pattern: string): Promise<boolean> {
    socket.write(`SUB ${pattern} 1\r\nUNSUB 1\r\nPING\r\n`)
    let answer = ''
    while (!answer.endsWith('PONG')) answer += (await lines.next()).value.trim()
    return !answer.includes("-ERR 'Invalid Subject'")
  }

  for (let seed = 1; seed <= (SOAK ? 1_000 : 25); seed++) {
    const random = new SeededRandom(seed)
    const connection = await connect({ servers: server.url, reconnect: false })
    const bus = new TopicBus(group)
    const logs: Record<'ours' | 'theirs', Record<string, string[]>> = { ours: {}, theirs: {} }
    const open: (() => void)[] = []
    const settle = async () => {
      await connection.flush()
      await sim.run(5)
    }
    for (let step = 0; step < STEPS; step++) {
      if (random.chance(0.7)) {
        const topic = subjectOf(random, 0)
        connection.publish(forNats(topic), String(step))
        await sim.until(bus.publish(topic, step))
        continue
      }
      await settle()
      if (open.length > 0 && random.chance(0.2)) {
        open.splice(random.below(open.length), 1)[0]()
        continue
      }
      const pattern = subjectOf(random, 0.4)
      const [ours, theirs]: string[][] = [[], []]
      const subscription = subscribe(bus, pattern, ours)
      expect(subscription !== undefined, `seed ${seed}: ${pattern}`).toBe(await isAccepted(pattern))
      if (subscription === undefined) continue
      const peer = connection.subscribe(pattern, {
        callback: (_, message) => theirs.push(`${message.subject.replaceAll(EMPTY, '')} ${message.string()}`),
      })
      logs.ours[`${step} ${pattern}`] = ours
      logs.theirs[`${step} ${pattern}`] = theirs
      open.push(() => [subscription.close(), peer.unsubscribe()])
    }
    await settle()
    expect(logs.ours, `seed ${seed}`).toEqual(logs.theirs)
    delivered += Object.values(logs.theirs).flat().length
    bus.close()
    await connection.close()
  }
  expect(delivered).toBeGreaterThan(100)
})
