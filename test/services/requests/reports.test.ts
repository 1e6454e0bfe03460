// What the errors and the statistics of requests say.
import { TopicBus } from 'tutti/bus'
import { beforeEach, describe, expect, test } from 'vitest'
import { metricsText } from '../../../src/integrations/observe/metrics.js'
import { World } from '../../setup/world.js'
import { allowWarnings } from '../../warnings/warnings.js'

let sim: World
beforeEach(() => {
  sim = new World({ seed: 7 }, { failureTimeoutMs: 3_000 })
})

async function shop() {
  const [a, b] = await Promise.all([...'abc'].map(name => sim.member(name, { servers: 3, expect: 3 })))
  await sim.run(300)
  return { a, b, caller: new TopicBus(a), worker: new TopicBus(b) }
}

describe('a request without a reply', () => {
  async function served() {
    const { caller, worker } = await shop()
    worker.respond('price.*', () => 30)
    await sim.run(300)
    const request = (topic = 'price.pear') => sim.until(caller.request(topic, 1, { timeoutMs: 500 }).catch(String))
    return request
  }

  test.each([
    ['has called it before', true],
    ['has never called it', false],
  ])('names the lost quorum of a caller that %s', async (_, hasCalled) => {
    const request = await served()
    if (hasCalled) await request()
    sim.partition(['a'])
    await sim.run(5_000)
    const text = await request()
    expect(text).toContain('this member cannot reach a quorum')
    expect(text).not.toContain('Check the topic')
  })

  test('names a worker that does not answer', async () => {
    const request = await served()
    sim.pause('b', 2_000)
    expect(await request()).toContain('b has a responder but does not answer')
    expect(await request('other')).toContain('Check the topic')
  })

  test('names a worker that has dropped out', async () => {
    const request = await served()
    await request()
    sim.crash('b')
    await sim.run(2_000)
    expect(await request()).toContain('b had a responder, but has dropped out of the group')
    expect(await request('other')).toContain('Check the topic')
  })
})

test('a worker counts how its requests have ended', async () => {
  const { a, b, caller, worker } = await shop()
  worker.respond('x', ms => (ms < 0 ? Promise.reject(new Error('no')) : sim.sleep(ms)))
  b.on('request', request => request.reply(''))
  await sim.run(300)
  const calls = [0, 0, 0, -1, -1, 200].map(ms => caller.request('x', ms, { timeoutMs: 150 }))
  await sim.until(Promise.allSettled([...calls, a.ask('b', '')]))
  await sim.run(200)
  expect(b.stats().requests.map(({ handled }) => handled)).toEqual([
    { replied: 1, threw: 0, 'given-up': 0 },
    { replied: 3, threw: 2, 'given-up': 1 },
  ])
  expect(metricsText(b)).toMatch(/^tutti_requests_handled_total.*pattern="x",outcome="threw"\} 2$/m)
})

test('closed patterns give up their labels, and open ones keep theirs', { tags: 'slow' }, async () => {
  const { a, b, caller, worker } = await shop()
  worker.respond('s.first', () => {})
  await sim.until(caller.request('s.first'))
  for (let i = 0; i < 300; i++) {
    const responder = worker.respond(`s.${i}`, () => {})
    await sim.until(caller.request(`s.${i}`))
    await responder.close()
  }
  for (const group of [a, b]) {
    const patterns = group.stats().requests.flatMap(({ pattern }) => pattern ?? [])
    expect(patterns).toHaveLength(256)
    expect(patterns).toEqual(expect.arrayContaining(['s.first', 's.299']))
  }
})

test('requests of `ask` stop running when their caller leaves, even if they are answered later', async () => {
  allowWarnings('TUTTI_WAITING')
  const { a, b } = await shop()
  const polls = []
  b.on('request', request => polls.push(request))
  for (let i = 0; i < 5; i++) a.ask('b', 'any news?').catch(() => {})
  await sim.run(100)
  polls.pop().reply('')
  expect(b.stats().requests).toMatchObject([{ running: 4 }])
  await sim.until(a.leave())
  await sim.run(100)
  expect(b.stats().requests).toMatchObject([{ running: 0 }])
  polls.pop().reply('')
  expect(b.stats().requests).toMatchObject([{ running: 0, handled: { replied: 1, 'given-up': 1 } }])
})
