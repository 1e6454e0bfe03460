import { TopicBus } from 'tutti/bus'
import { describe, expect, test } from 'vitest'
import { pack } from '../../../src/services/msgpack/index.js'
import { World } from '../../setup/world.js'
import { allowWarnings, FAULT_WARNINGS, warningsOf } from '../../warnings/warnings.js'
import { FeedWorld, range, read } from './feed-world.js'

allowWarnings(...FAULT_WARNINGS)

describe('a subscription with `from`', () => {
  test('reads the past, also retained messages at their place, and continues live', async () => {
    const world = await new FeedWorld().begin()
    await world.publish(200)
    await world.publish(2, { retain: true })
    await world.publish(3, { topic: 'other.a' })
    await world.publish(3, { topic: 'other.b', retain: true })
    const reader = read((await world.client('x')).subscribe('line.*', { from: 'start' }))
    await world.run(1_000)
    await world.publish(1, { retain: true })
    await world.publish(1)
    expect(world.keptFilesOf('b').length).toBeGreaterThan(5)
    expect(reader.numbers).toEqual([...range(1, 202), 209, 210])
    const { self } = world.groups.publisher
    for (const message of [reader.messages[0], reader.messages[200], reader.messages.at(-1)])
      expect(message).toEqual({
        topic: 'line.a',
        data: expect.anything(),
        from: self,
        retained: false,
        cursor: expect.any(String),
      })
  })

  test("with 'now' begins at the call, however late it is first read", async () => {
    const world = await new FeedWorld().begin()
    await world.publish(5)
    const subscription = (await world.client('x')).subscribe('line.*', { from: 'now', highWaterMark: 3 })
    await world.publish(100)
    const reader = read(subscription)
    await world.run(1_000)
    expect(reader.numbers).toEqual(range(6, 105))
  })

  test('starts at an age or a date, and at a future date like now', { tags: 'slow' }, async () => {
    const world = await new FeedWorld().begin()
    await world.publish(60)
    await world.run(5_000)
    const { clock } = world.groups.a.internals
    const date = new Date(clock.timeOfDay())
    await world.publish(60)
    await world.run(2_000)
    const bus = await world.client('x')
    const froms = [date, `${Math.round(clock.timeOfDay() - date) + 1_000} ms`, '2d', new Date(clock.timeOfDay() + 1e6)]
    const readers = froms.map(from => read(bus.subscribe('line.*', { from })))
    await world.publish(1)
    await world.run(1_000)
    expect(readers.map(({ numbers }) => numbers)).toEqual([range(61, 121), range(61, 121), range(1, 121), [121]])
  })

  test('starts at a time that is a Date, a Temporal.Instant or a text', async () => {
    const world = await new FeedWorld().begin('a')
    await world.publish(2)
    await world.run(3_000)
    const date = new Date(world.groups.a.internals.clock.timeOfDay())
    await world.publish(2)
    const instant = date.toTemporalInstant()
    const zoned = instant.toZonedDateTimeISO('Asia/Kolkata')
    const starts = [date, instant, zoned, date.toISOString(), zoned.toString({ timeZoneName: 'never' })]
    const readers = starts.map(from => read(world.bus.subscribe('line.*', { from })))
    await world.run(500)
    expect(readers.map(({ numbers }) => numbers)).toEqual(starts.map(() => [3, 4]))
  })

  test('starts after a view without messages, at a member that has read before', async () => {
    const world = await new FeedWorld().begin()
    const bus = await world.client('x')
    const first = read(bus.subscribe('line.*', { from: 'start' }))
    await world.publish(3)
    await world.leave('c')
    await world.serve('c')
    const second = read(bus.subscribe('line.*', { from: 'start' }))
    await world.run(1_000)
    expect([first.numbers, second.numbers]).toEqual([range(1, 3), range(1, 3)])
  })

  test('yields no message before it is durable', async () => {
    const world = await new FeedWorld().begin()
    const reader = read((await world.client('x')).subscribe('line.*', { from: 'now' }))
    await world.publish(1)
    for (const name of 'abc') world.disk(name, 'log').syncDelayMs = 400
    void world.bus.publish('line.a', { n: 2 })
    await world.run(300)
    expect(reader.numbers).toEqual([1])
    await world.run(1_500)
    expect(reader.numbers).toEqual([1, 2])
  })

  test('returns to the log after an exclusion', async () => {
    const world = await new FeedWorld().begin()
    const reader = read((await world.client('x')).subscribe('line.*', { from: 'now' }))
    await world.publish(10)
    const heal = world.partition(['x'])
    await world.runUntil(() => world.groups.a.view.members.length === 4)
    await world.publish(100)
    heal()
    await world.runUntil(() => reader.numbers.length >= 110)
    await world.publish(10)
    expect(reader.numbers).toEqual(range(1, 120))
  })

  test('that nobody reads holds up no publisher, and later reads what its tail has dropped', {
    tags: 'slow',
  }, async () => {
    const world = await new FeedWorld({ checkpointBytes: 4 << 20 }).begin()
    const subscription = (await world.client('x')).subscribe('line.*', { from: 'now' })
    await world.publish(40, { bytes: 500_000 })
    const reader = read(subscription)
    await world.runUntil(() => reader.numbers.length >= 40)
    expect(reader.numbers).toEqual(range(1, 40))
  })

  test('has a cursor that passes the messages of other topics', { tags: 'slow' }, async () => {
    allowWarnings('TUTTI_HISTORY_SHORT')
    const world = await new FeedWorld({ keepBytes: 20_000 }).begin()
    const bus = await world.client('x')
    const subscription = bus.subscribe('alarm', { from: 'now' })
    const quiet = read(subscription)
    await world.publish(1, { topic: 'alarm' })
    await world.publish(300)
    const { cursor } = subscription
    await world.publish(1, { topic: 'alarm' })
    const [resumed, expired] = [cursor, quiet.messages[0].cursor].map(from => read(bus.subscribe('alarm', { from })))
    await world.run(1_000)
    expect(resumed.numbers).toEqual([302])
    expect(expired).toMatchObject({ numbers: [], error: { code: 'ERR_TUTTI_CURSOR' } })
    expect(expired.error.message).toMatch(
      /the logs of a, b and c do not reach back to the cursor .* has reached log\.keepBytes/,
    )
    expect(await warningsOf('TUTTI_HISTORY_SHORT')).toContainEqual(expect.stringContaining('Raise log.keepBytes'))
  })

  test('refuses the cursor of another history, and one beyond its view', async () => {
    const [other, world] = await Promise.all([1, 2].map(seed => new FeedWorld({}, { seed }).begin('a')))
    const cursors = []
    for (const each of [other, world]) {
      const reader = read(each.bus.subscribe('line.*', { from: 'now' }))
      await each.publish(5)
      cursors.push(reader.cursor)
    }
    const readers = [cursors[0], `9${cursors[1]}`].map(from => read(world.bus.subscribe('line.*', { from })))
    await world.run(1_000)
    for (const { error } of readers) expect(error).toMatchObject({ code: 'ERR_TUTTI_CURSOR', message: /not part of/ })
  })

  test('asks another server if one is silent, or has a shorter history', { tags: 'slow' }, async () => {
    const world = await new FeedWorld().begin()
    await world.publish(200)
    world.crash('b')
    await world.serve('b', { log: { dir: 'empty' } })
    const buses = [await world.client('x'), await world.client('y')]
    world.disk('c', 'log').delayMs = 4_000
    allowWarnings('TUTTI_DISK')
    const readers = buses.map(bus => read(bus.subscribe('line.*', { from: 'start' })))
    await world.runUntil(() => readers.every(({ numbers }) => numbers.length >= 200))
    for (const { numbers } of readers) expect(numbers).toEqual(range(1, 200))
  })

  test('advances although every server needs longer than the failure timeout for a page', {
    tags: 'slow',
  }, async () => {
    const world = await new FeedWorld().begin()
    await world.publish(100)
    const bus = await world.client('x')
    allowWarnings('TUTTI_DISK')
    for (const name of 'abc') world.disk(name, 'log').delayMs = 500
    const reader = read(bus.subscribe('line.*', { from: 'start' }))
    await world.runUntil(() => reader.numbers.length >= 100)
    expect(reader.numbers).toEqual(range(1, 100))
  })

  test('lets the voters stop syncing when it is closed', async () => {
    const world = await new FeedWorld({ sync: 'never', checkpointBytes: Infinity }).begin()
    const packetsPer = async () => {
      const before = world.traffic.packets
      for (let i = 0; i < 20; i++) await world.publish(1, { safe: false })
      return world.traffic.packets - before
    }
    const bus = await world.client('x')
    const subscription = bus.subscribe('line.*', { from: 'now' })
    const followed = await packetsPer()
    subscription.close()
    expect(followed - (await packetsPer())).toBeGreaterThan(40)
  })

  test('passes its messages to a callback, ends with its signal, and can begin before the join', async () => {
    const world = await new FeedWorld().begin()
    await world.publish(3)
    const bus = new TopicBus(world.spawn('x', { voter: false }))
    const [numbers, stop] = [[], new AbortController()]
    const called = bus.subscribe('line.*', { from: 'start', callback: ({ data }) => numbers.push(data.n) })
    const reader = read(bus.subscribe('line.*', { from: 'start', signal: stop.signal }))
    await world.run(3_000)
    stop.abort()
    await world.publish(1)
    expect(numbers).toEqual([1, 2, 3, 4])
    expect(called.cursor).toMatch(/^\d+-[\da-f]{8}$/)
    expect(reader).toMatchObject({ numbers: [1, 2, 3], error: { code: 'ERR_TUTTI_ABORTED' } })
  })

  test.each([
    ['takes the live messages that have arrived', 'now', 10],
    ['finishes its message, and leaves the rest of the past', 'start', 1],
  ])('at a member that leaves %s', async (_, from, count) => {
    const world = await new FeedWorld().begin()
    await world.publish(from === 'start' ? 30 : 0, { bytes: 100_000 })
    const reader = read((await world.client('x')).subscribe('line.*', { from }), () => world.sleep(200))
    await world.publish(from === 'now' ? 10 : 0)
    await world.leave('x')
    expect(reader.numbers).toEqual(range(1, count))
    await world.run(10)
    expect(reader.isDone).toBe(true)
  })

  test('counts and skips malformed messages', async () => {
    const world = await new FeedWorld().begin()
    const raw = (await world.until(world.spawn('raw', { voter: false }))).channel('bus')
    for (const bytes of [Uint8Array.of(1), pack(['line.a', 'cut off']).subarray(0, -2)])
      await world.until(raw.send(bytes))
    await world.publish(1)
    const reader = read((await world.client('x')).subscribe('line.*', { from: 'start' }))
    await world.run(1_000)
    expect(reader).toMatchObject({ numbers: [1], error: undefined })
    expect(world.groups.x.stats().dropped.message).toBe(1)
  })

  test('is refused with bad options, and in a group without logs', async () => {
    const world = new World()
    const bus = new TopicBus(await world.until(world.spawn('a')))
    const refusalOf = options => () => bus.subscribe('line.*', options)
    for (const from of [undefined, null, '']) expect(refusalOf({ from })).toThrow("write `cursor || 'start'`")
    for (const from of [
      '12',
      '12-abc',
      'yesterday',
      '-1h',
      5,
      new Date(Number.NaN),
      '2026-02-30',
      Temporal.Now.plainDateISO(),
    ])
      expect(refusalOf({ from })).toThrow("from must be a cursor, 'start', 'now', an age such as '1h', a time such as")
    expect(refusalOf({ from: 'start', overflow: 'latest' })).toThrow('omit `overflow` and `missed`')
    expect(refusalOf({ from: 'start', missed() {} })).toThrow('omit `overflow` and `missed`')
    expect(refusalOf({ from: ' 12-0000abcd\n' })).toThrow('`from` needs logs')
    const early = read(new TopicBus(world.spawn('b')).subscribe('line.*', { from: 'start' }))
    await world.run(3_000)
    expect(early.error).toMatchObject({ code: 'ERR_TUTTI_OPTION', message: /`from` needs logs/ })
  })
})
