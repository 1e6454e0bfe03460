import { setImmediate } from 'node:timers/promises'
import type { JoinOptions } from 'tutti'
import { type BusOptions, type PublishOptions, type SubscribeOptions, TopicBus } from 'tutti/bus'
import { describe, expect, test } from 'vitest'
import { FORMS } from '../../contract/forms.js'
import { Site } from '../../contract/site.js'
import { newWorld } from '../../setup/world.js'
import { allowWarnings, FAULT_WARNINGS, warningsOf } from '../../warnings/warnings.js'

const RETAIN = { retain: true }
const QUEUE = { queue: true }

const outcomeOf = (call: Promise<unknown>): Promise<string> =>
  call.then(
    () => 'resolved',
    ({ code }) => code,
  )

/** Three servers, of which c can be cut off. */
async function world(options: JoinOptions = {}, busOptions: BusOptions = {}) {
  const sim = newWorld()
  const warnings: string[] = []
  const logger = {
    warn: (...line: unknown[]) => warnings.push(JSON.stringify(line)),
    info() {},
    debug() {},
    error() {},
  }
  const join = (name: string, own: JoinOptions = {}) =>
    sim.join('app', { name, servers: 3, logger, ...options, ...own } as JoinOptions)
  const groups = await Promise.all([...'abc'].map(name => join(name)))
  const [a, b, c] = groups.map(group => new TopicBus(group, busOptions))
  const cutOff = async () => {
    sim.partition(['c'])
    await sim.runUntil(() => groups[0].view.members.length === 2 && !c.hasQuorum)
  }
  const heal = async () => {
    sim.heal()
    await sim.runUntil(() => groups[0].view.members.length === 3)
    await sim.run(1_500)
  }
  const retained = async (topic: string) => {
    using subscription = b.subscribe(topic)
    return (await sim.until(subscription.next())).value.data
  }
  return { sim, groups, a, b, c, warnings, join, cutOff, heal, retained }
}

describe('publish', () => {
  test('with queue: true waits for the others before the lease has begun', async () => {
    const { sim, groups, a } = await world({}, QUEUE)
    const log: unknown[] = []
    a.subscribe('x', data => log.push(data))
    sim.pause('b', 100)
    await sim.until(a.publish('x', 1).then(() => log.push('resolved')))
    expect([groups[0].hasQuorum, a.hasQuorum, log]).toEqual([false, true, [1, 'resolved']])
  })

  test('with queue: true resolves if the quorum is lost before the lease has begun', { tags: 'slow' }, async () => {
    const { sim, groups, c } = await world({}, QUEUE)
    const published = c.publish('x', 1, RETAIN)
    sim.partition(['c'])
    await sim.until(published)
    expect(groups[2].internals.reachesQuorum).toBe(false)
  })

  test('waits through a partition, also on a bus that closes', { tags: 'slow' }, async () => {
    const { sim, groups, a, c, cutOff, heal } = await world({}, QUEUE)
    const strict = new TopicBus(groups[2])
    const [received, resolved]: unknown[][] = [[], []]
    a.subscribe('x', data => received.push(data))
    void strict.publish('x', 0).then(() => resolved.push(0))
    await cutOff()
    const calls = [c.publish('x', 1, { queue: false }), strict.publish('x', 2, RETAIN), strict.clear('y')]
    for (const [i, call] of calls.entries()) void call.then(() => resolved.push(i + 1))
    await sim.until(strict.publish('x', 4, { queue: true }))
    for (const bus of [c, strict]) bus.close()
    await sim.run(2_000)
    expect(resolved).toEqual([])
    await heal()
    expect([resolved.sort().join(), received.sort().join()]).toEqual(['0,1,2,3', '0,1,2,4'])
  })

  test('waits while too few servers run, and says so', async () => {
    const reasons: string[] = []
    const { sim, groups, a, join } = await world({ waiting: ({ reason }) => reasons.push(reason) })
    for (const group of groups.slice(1)) await sim.until(group.leave())
    const published = a.publish('x', 1)
    expect(await sim.until(Promise.race([published, sim.sleep(4_000).then(() => 'waits')]))).toBe('waits')
    expect(reasons).not.toEqual([])
    const b = await join('b')
    await sim.until(published)
    await sim.until(b.leave())
    await sim.run(100)
    const last = a.publish('x', 2).catch(({ code }) => code)
    await sim.until(groups[0].leave())
    expect(await sim.until(last)).toBe('ERR_TUTTI_LEFT')
  })

  test('waits without a quorum, says why, and ends with its signal or when the member leaves', async () => {
    const { sim, groups, c, cutOff } = await world({ logger: undefined })
    await cutOff()
    const outcomes: string[] = []
    const signal = sim.timeout(4_000)
    for (const options of [{ signal }, { signal, retain: true }, {}, RETAIN])
      void outcomeOf(c.publish('x', 1, options)).then(outcome => outcomes.push(outcome))
    await sim.run(3_900)
    expect(outcomes).toEqual([])
    expect(await warningsOf('TUTTI_WAITING')).toContainEqual(expect.stringContaining('the group has lost its quorum'))
    await sim.run(200)
    expect(outcomes.splice(0)).toEqual(['ERR_TUTTI_ABORTED', 'ERR_TUTTI_ABORTED'])
    await sim.until(outcomeOf(groups[2].leave()))
    await sim.run(10)
    expect(outcomes).toEqual(['ERR_TUTTI_LEFT', 'ERR_TUTTI_LEFT'])
  })

  test.for(['servers', 'logs', 'serve', 'byzantine'] as const)(
    'waits and says why, but not with queue: true, in the form %s',
    { tags: 'slow' },
    async form => {
      allowWarnings(...FAULT_WARNINGS)
      const site = new Site(FORMS[form], 1)
      const [a, , c] = (await site.open()).map(group => new TopicBus(group))
      const received: unknown[] = []
      a.subscribe('x', data => received.push(data))
      await site.run(2_000)
      site.partition(['c'])
      await site.until(c.publish('x', 'queued', QUEUE), 4_000)
      const waiting = outcomeOf(c.publish('x', 'waiting'))
      expect(await site.until(Promise.race([waiting, site.sleep(4_000).then(() => 'waits')]))).toBe('waits')
      expect(await warningsOf('TUTTI_WAITING')).not.toEqual([])
      await site.untilWhole()
      expect(await site.until(waiting)).toBe('resolved')
      await site.run(1_000)
      expect(received.sort()).toEqual(['queued', 'waiting'])
    },
  )

  test('with queue: true reports the message that a leaving member gives up', { tags: 'slow' }, async () => {
    const { sim, groups, c, warnings, cutOff } = await world({}, QUEUE)
    await cutOff()
    await sim.until(c.publish('x', 1))
    await sim.until(outcomeOf(groups[2].leave()))
    await sim.run(10)
    expect(warnings).toContainEqual(expect.stringContaining('a message of the bus was not published'))
  })

  test('keeps a limited number of messages for a program that does not await it', async () => {
    const { c, cutOff } = await world({ limits: { waitingSendsMax: 2 } })
    await cutOff()
    for (const i of [1, 2]) void outcomeOf(c.publish('x', i))
    expect(await outcomeOf(c.publish('x', 3))).toBe('ERR_TUTTI_OVERFLOW')
  })

  test('keeps a limited number of messages while the member is joining', async () => {
    const bus = new TopicBus(new Promise(() => {}))
    for (let i = 0; i < 10_000; i++) void bus.publish('x', i)
    expect(await Promise.race([outcomeOf(bus.publish('x', 0)), setImmediate('waits')])).toBe('ERR_TUTTI_OVERFLOW')
  })

  test.for<[PublishOptions, JoinOptions, string, number]>([
    [{}, {}, 'ERR_TUTTI_FATE_UNKNOWN', 1],
    [RETAIN, {}, 'ERR_TUTTI_FATE_UNKNOWN', 1],
    [QUEUE, {}, 'resolved', 2],
    [QUEUE, { log: { dir: 'log' } }, 'resolved', 1],
  ])('with %o and %o, a message in doubt ends as %s with %i arrivals', async ([options, group, outcome, arrivals]) => {
    const { sim, a, c, heal } = await world(group)
    const received: unknown[] = []
    // c returns by a merge, so a cannot know that it has had all of its messages.
    a.on('missed', () => {}).subscribe('x', data => received.push(data))
    await sim.until(c.publish('open', 1, RETAIN))
    for (const other of 'ab') sim.cut(other, 'c')
    const published = outcomeOf(c.publish('x', 1, options))
    await sim.run(5)
    // The firewall makes c take the others for dead, so it never learns which of its messages they have delivered.
    sim.heal()
    sim.reject(['c'])
    await sim.run(3_000)
    await heal()
    expect([await sim.until(published), received.length]).toEqual([outcome, arrivals])
  })

  test('repeats a message that is certainly lost, but rejects a retained value that a later one replaces', async () => {
    const { sim, a, c, cutOff, heal } = await world()
    const received: unknown[] = []
    a.subscribe('x', data => received.push(data))
    await sim.until(c.publish('open', 1, RETAIN))
    await sim.run(100)
    sim.partition(['c'])
    const calls = [c.publish('x', 1), c.publish('x', 2, RETAIN), c.publish('x', 3, RETAIN)].map(outcomeOf)
    await cutOff()
    await heal()
    expect(await Promise.all(calls)).toEqual(['resolved', 'ERR_TUTTI_EXCLUDED', 'resolved'])
    expect(received).toEqual([1, 3])
  })

  test('and the bus refuse wrong options', async () => {
    const { groups, a } = await world()
    const wrong = { queue: 0 as never }
    expect(() => new TopicBus(groups[0], 'jobs', wrong)).toThrow('queue must be true or false')
    expect(() => new TopicBus(groups[0], { queu: false } as never)).toThrow('did you mean queue')
    expect(() => a.subscribe('x', { missed: true as never })).toThrow('missed must be a function')
    await expect(a.publish('x', 1, wrong)).rejects.toThrow('queue must be')
    await expect(a.clear('x', wrong)).rejects.toThrow('queue must be')
  })
})

describe('a queued retained value of a member that was cut off', () => {
  test.each<[string, JoinOptions]>([
    ['without logs', {}],
    ['with logs', { log: { dir: 'log' } }],
  ])('yields to what another member has retained meanwhile, %s', { tags: 'slow' }, async (_, options) => {
    const { sim, a, c, warnings, cutOff, heal, retained } = await world(options, QUEUE)
    await sim.until(Promise.all([c.publish('sent', 'first', RETAIN), a.publish('quiet', 'first', RETAIN)]))
    await sim.run(100)
    void c.publish('sent', 'old', RETAIN)
    await cutOff()
    for (const topic of ['queued', 'quiet']) await sim.until(c.publish(topic, 'old', RETAIN))
    await sim.until(c.clear('cleared'))
    const contested = ['sent', 'queued', 'cleared']
    for (const topic of contested) await sim.until(a.publish(topic, 'new', RETAIN))
    await heal()
    for (const topic of contested) expect(await retained(topic), topic).toBe('new')
    expect(await retained('quiet')).toBe('old')
    expect(warnings.filter(text => text.includes('has dropped changes to retained values'))).toHaveLength(1)
  })

  test('yields to a value that the member still received before its exclusion', async () => {
    const { sim, groups, a, c, heal, retained } = await world({}, QUEUE)
    await sim.until(Promise.all([a, c].map(bus => bus.publish('x', 'first', RETAIN))))
    await sim.run(100)
    for (const other of 'ab') sim.cut('c', other)
    void c.publish('x', 'old', RETAIN)
    void a.publish('x', 'new', RETAIN)
    await sim.runUntil(() => groups[0].view.members.length === 2)
    await heal()
    expect(await retained('x')).toBe('new')
  })

  test('yields also if the member has no copy', { tags: 'slow' }, async () => {
    const { sim, a, c, cutOff, heal, retained } = await world({}, QUEUE)
    await cutOff()
    await sim.until(c.publish('x', 'old', RETAIN))
    await sim.until(a.publish('x', 'new', RETAIN))
    await heal()
    expect(await retained('x')).toBe('new')
  })

  test("wins if its call is still waiting, or if `lost` or 'missed' publishes it again", { tags: 'slow' }, async () => {
    const { sim, a, c, cutOff, heal, retained } = await world({}, QUEUE)
    const publish = (topic: string, options?: PublishOptions) => c.publish(topic, 'c', { retain: true, ...options })
    await sim.until(publish('first'))
    await cutOff()
    void publish('waiting', { queue: false })
    void publish('lost', { lost: () => publish('lost') })
    c.on('missed', () => publish('missed'))
    const topics = ['waiting', 'lost', 'missed']
    for (const topic of topics) await sim.until(a.publish(topic, 'a', RETAIN))
    await heal()
    for (const topic of topics) expect(await retained(topic), topic).toBe('c')
  })
})

describe('a subscription with unread messages at a gap', () => {
  async function sequenceOf(optionsOf: (log: string[]) => SubscribeOptions) {
    const { sim, a, c, cutOff, heal } = await world()
    const log: string[] = []
    const subscription = c.subscribe('*', optionsOf(log))
    c.on('missed', () => log.push('event'))
    for (const topic of ['kept', 'plain', 'cleared'])
      await sim.until(a.publish(topic, 1, { retain: topic !== 'plain' }))
    await sim.run(100)
    await cutOff()
    await sim.until(a.clear('cleared'))
    await heal()
    const read = async () => {
      for await (const { topic, retained } of subscription) log.push(retained ? `(${topic})` : topic)
    }
    read().catch(error => log.push(error.message))
    await sim.run(100)
    return [log.join(' '), subscription.dropped]
  }

  test('calls `missed` after them', { tags: 'slow' }, async () => {
    expect(await sequenceOf(log => ({ missed: () => log.push('gap') }))).toEqual([
      'event kept plain cleared gap (kept)',
      0,
    ])
  })

  test('throws what `missed` throws', { tags: 'slow' }, async () => {
    const missed = () => {
      throw new Error('failed')
    }
    expect(await sequenceOf(() => ({ missed }))).toEqual(['event kept plain cleared failed', 0])
  })

  test('without `missed` brings no cleared topic back after the event', async () => {
    expect(await sequenceOf(() => ({}))).toEqual(['event kept plain (kept)', 1])
  })

  test('handles the message that makes room for the gap before the event', { tags: 'slow' }, async () => {
    expect(await sequenceOf(() => ({ highWaterMark: 1 }))).toEqual(['kept plain cleared event (kept)', 0])
  })
})

test('only the core keeps retained values, and a follower while it has a bus', async () => {
  const { sim, groups, a, join } = await world({ servers: undefined, expect: 3, votersMax: 3 })
  await sim.until(a.publish('x', 1, RETAIN))
  const holders = async () => {
    await sim.run(1_500)
    const [state] = await sim.until(groups[0].states())
    return [...state.holders].sort().join('')
  }
  const d = await join('d')
  expect(await holders()).toBe('abc')
  const bus = new TopicBus(d)
  expect((await sim.until(bus.subscribe('x').next())).value.data).toBe(1)
  bus.close()
  expect(await holders()).toBe('abc')
  sim.partition(['c'])
  await sim.runUntil(() => d.self.voter)
  sim.heal()
  await sim.runUntil(() => d.view.members.length === 4)
  expect(await holders()).toBe('abd')
})

test("a subscription that begins just before the event 'missed' is told of that gap", async () => {
  const { groups, c, cutOff, heal } = await world()
  const log: string[] = []
  c.subscribe('earlier')
  c.on('missed', () => log.push('event'))
  await cutOff()
  groups[2].channel('bus').once('view', () => void c.subscribe('x', { missed: () => log.push('option') }).next())
  await heal()
  expect(log).toEqual(['event', 'option'])
})
