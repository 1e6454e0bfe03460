import type { JoinOptions } from 'tutti'
import { TopicBus } from 'tutti/bus'
import { SeededRandom } from 'tutti/sim'
import { afterEach, describe, expect, test, vi } from 'vitest'
import { matches } from '../../../campaigns/workloads/topics/history.js'
import { matcherOf } from '../../../src/recipes/bus/patterns.js'
import { RetainedIndex } from '../../../src/recipes/bus/retained-index.js'
import { TURN_STEPS, TurnBudget } from '../../../src/runtime/turn-budget.js'
import { TOPICS_MACHINE, type TopicChange } from '../../../src/services/machines/topics.js'
import { membersOf, newWorld } from '../../setup/world.js'

afterEach(() => vi.restoreAllMocks())

const FAST = { order: 'fifo', safe: false } as const
const range = (length: number): number[] => [...Array(length).keys()]

async function world(names: string, options: JoinOptions = {}) {
  const sim = newWorld()
  const groups = await membersOf(sim, [...names], options)
  return { sim, groups, buses: groups.map(group => new TopicBus(group)) }
}

describe('the budget of a turn', () => {
  test('bounds what all subscriptions read of the retained values', { tags: 'slow' }, async () => {
    const { sim, groups, buses } = await world('a')
    await sim.until(Promise.all(range(300).map(i => buses[0].publish(`q.${i}`, i, { retain: true }))))
    const counts = new Map<number, number>()
    const read = async () => {
      const all: unknown[] = []
      for await (const { data } of buses[0].subscribe('q.*')) {
        const turn = groups[0].internals.clock.now()
        counts.set(turn, (counts.get(turn) ?? 0) + 1)
        if (all.push(data) === 300) break
      }
      return all
    }
    for (const all of await sim.until(Promise.all(range(40).map(read)))) expect(all).toEqual(range(300))
    expect(Math.max(...counts.values())).toBeLessThanOrEqual(TURN_STEPS + 40)
  })

  /** Returns how many messages of a burst a reader gets that computes for `stepMs(message)` on each. */
  async function readOfBurst(stepMs: (message: number) => number): Promise<number> {
    const { sim, groups, buses } = await world('a')
    const { clock } = groups[0].internals
    const now = clock.now.bind(clock)
    let busyMs = 0
    vi.spyOn(clock, 'now').mockImplementation(() => now() + busyMs)
    const subscription = buses[0].subscribe('x', { overflow: 'latest', highWaterMark: 1 })
    const read = async () => {
      for await (const { data } of subscription) {
        busyMs += stepMs(data as number)
        if (data === 199) break
      }
    }
    const reading = read()
    await sim.run(100)
    for (const i of range(200)) void buses[0].publish('x', i, FAST)
    await sim.until(reading)
    return 200 - subscription.dropped
  }

  test("makes 'latest' drop for a reader that computes", async () => {
    expect(await readOfBurst(() => 2)).toBeLessThan(50)
  })

  test("does not make 'latest' drop for one slow turn", async () => {
    expect(await readOfBurst(message => (message === 10 ? 100 : 0))).toBe(200)
  })
})

describe('the index of retained values', () => {
  function indexed() {
    const budget = new TurnBudget({ now: () => 0 }, () => new Promise(setImmediate))
    const index = new RetainedIndex(TOPICS_MACHINE.initial(), budget)
    const change = (kind: TopicChange[0], topic: string) => {
      const change: TopicChange = kind === 'clear' ? [kind, topic] : [kind, topic, new Uint8Array()]
      index.onChange(change)
      TOPICS_MACHINE.apply(index.values, change, {} as never)
    }
    const search = async (pattern: string) => {
      const topics: string[] = []
      await index.search(pattern, ({ topic }) => topics.push(topic))
      return topics
    }
    return { values: index.values, change, search }
  }

  test('finds what matches, in the order of publication', async () => {
    const { values, change, search } = indexed()
    const random = new SeededRandom(1)
    const draw = (tokens: string) => range(1 + random.below(3)).map(() => random.pick([...tokens]))
    for (const _ of range(200)) {
      for (const _ of range(10)) change(random.pick(['retain', 'clear']), draw('abc').join('.'))
      const pattern = [...draw('ab*').slice(1), random.pick([...'a*>'])].join('.')
      const expected = [...values.keys()].filter(topic => matches(pattern, topic))
      expect(await search(pattern)).toEqual(expected)
      expect([...values.keys()].filter(topic => matcherOf(pattern).test(topic))).toEqual(expected)
    }
    expect(['(a*.\n', '(aa.b'].map(topic => matcherOf('(a*.>').test(topic))).toEqual([true, false])
  })

  test('is built over several turns while topics change, and then scans only for a wide pattern', {
    tags: 'slow',
  }, async () => {
    const { values, change, search } = indexed()
    for (const i of range(9_000)) change('retain', `${i >> 1}.${i & 1}`)
    const first = search('0.*')
    await new Promise(setImmediate)
    for (const topic of ['0.0', '4499.0', '0.2']) change('retain', topic)
    expect(await first).toEqual(['0.1', '0.0', '0.2'])
    const scans = vi.spyOn(values, 'values')
    expect([await search('4499.>'), scans.mock.calls.length]).toEqual([['4499.1', '4499.0'], 0])
    expect([await search('*.*'), scans.mock.calls.length]).toEqual([[...values.keys()], 1])
  })
})

describe('a request in the loop of a full subscription', () => {
  async function work(jobs: number, bytes: number, awaitReply: (bus: TopicBus) => () => Promise<unknown>) {
    const remedies: string[] = []
    const limits = { windowBytesMax: 16_384 }
    const { sim, buses } = await world('ab', { limits, waiting: ({ remedy }) => remedies.push(remedy) })
    const [source, worker] = buses
    source.subscribe('request', () => source.publish('reply', 0))
    const nextReply = awaitReply(worker)
    let done = 0
    const loop = async () => {
      for await (const _ of worker.subscribe('job', { highWaterMark: 4 })) {
        await Promise.all([nextReply(), worker.publish('request', 0)])
        if (++done === jobs) break
      }
      return 'done'
    }
    const working = loop().catch(({ code }) => code)
    await sim.run(100)
    for (const _ of range(jobs)) void source.publish('job', new Uint8Array(bytes))
    const beginMs = sim.nowMs
    const outcome = await sim.until(working, 30_000)
    return { outcome, remedies, seconds: Math.floor((sim.nowMs - beginMs) / 1_000) }
  }

  const ownSubscription = (bus: TopicBus) => async () => {
    for await (const _ of bus.subscribe('reply')) break
  }

  test('gets its reply on a subscription of its own', async () => {
    expect(await work(40, 1, ownSubscription)).toEqual({ outcome: 'done', remedies: [], seconds: 0 })
  })

  test('gets its reply on a lasting subscription', { tags: 'slow' }, async () => {
    const lasting = (bus: TopicBus) => {
      const replies = bus.subscribe('reply')
      return () => replies.next()
    }
    expect(await work(40, 1, lasting)).toMatchObject({ outcome: 'done', seconds: 0 })
  })

  test('gets its reply through a callback once the loop counts as stuck', { tags: 'slow' }, async () => {
    const callback = (bus: TopicBus) => () => new Promise(resolve => bus.subscribe('reply', resolve))
    expect(await work(40, 1, callback)).toMatchObject({ outcome: 'done', seconds: 5 })
  })

  test('is reported, and then fails, if the reply is too far behind', { tags: 'slow' }, async () => {
    const { outcome, remedies } = await work(150, 4_000, ownSubscription)
    expect(outcome).toBe('ERR_TUTTI_UNREAD')
    expect(remedies).toContainEqual(expect.stringContaining('the subscription to job is full'))
  })

  test('is not suspected of a slow loop that publishes its results beside another loop', async () => {
    const { sim, buses } = await world('a')
    const [bus] = buses
    let arrived = 0
    const count = async () => {
      for await (const _ of bus.subscribe('job')) arrived++
    }
    const work = async () => {
      for await (const _ of bus.subscribe('job', { highWaterMark: 4 }))
        await Promise.all([bus.publish('result', 0), sim.sleep(1_000)])
    }
    void Promise.all([count(), work()])
    for (const i of range(40)) void bus.publish('job', i)
    await sim.run(2_500)
    expect(arrived).toBeLessThanOrEqual(3 + 4)
  })
})
