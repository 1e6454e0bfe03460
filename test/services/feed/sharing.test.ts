import { afterEach, describe, expect, test, vi } from 'vitest'
import { allowWarnings, FAULT_WARNINGS } from '../../warnings/warnings.js'
import { FeedWorld, range, read } from './feed-world.js'

allowWarnings(...FAULT_WARNINGS)
afterEach(() => vi.restoreAllMocks())

/** One server, and a gateway whose requests for pages are recorded. */
async function gateway(options = {}) {
  const world = new FeedWorld({ checkpointBytes: 1 << 20 })
  await world.serve('a', { servers: 1, ...options })
  world.bus = await world.client('publisher')
  const bus = await world.client('x')
  const { feed } = world.groups.x.internals
  const fetch = feed.fetch.bind(feed)
  const pages = []
  const spy = vi.spyOn(feed, 'fetch').mockImplementation(async query => {
    const page = await fetch(query)
    if (page !== undefined) pages.push(query.selection.bus)
    return page
  })
  /** Publishes one message for each device, and returns the cursor before each of them. */
  const publishToDevices = async count => {
    const subscription = world.bus.subscribe('>', { from: 'now' })
    await world.run(50)
    const { cursor } = subscription
    const reader = read(subscription)
    await world.until(Promise.all(range(1, count).map(n => world.bus.publish(`device.${n}`, { n }))))
    await world.runUntil(() => reader.numbers.length === count)
    // The gateway waits for no disk yet, so it was not told that these messages are durable.
    await world.run(2)
    await world.until(world.groups.x.internals.durability.confirm())
    subscription.close()
    return [cursor, ...reader.messages.slice(0, -1).map(message => message.cursor)]
  }
  return { world, bus, pages, spy, publishToDevices }
}

const numbersOf = readers => readers.map(({ numbers }) => numbers)

describe('the subscriptions with `from` of one member', () => {
  test.each(['start', 'cursor'])('share one request for their patterns if they begin at one %s', async kind => {
    const { world, bus, pages, publishToDevices } = await gateway()
    const [cursor] = await publishToDevices(60)
    const from = kind === 'start' ? kind : cursor
    const readers = range(1, 50).map(n => read(bus.subscribe(`device.${n}`, { from })))
    const all = read(bus.subscribe('device.*', { from }))
    await world.run(200)
    expect(numbersOf(readers)).toEqual(range(1, 50).map(n => [n]))
    expect(all.numbers).toEqual(range(1, 60))
    expect(pages.map(({ patterns }) => patterns.length)).toEqual([51])
  })

  test('share the pages of nearby cursors, but refuse a foreign cursor among them', async () => {
    const { world, bus, pages, publishToDevices } = await gateway()
    const cursors = await publishToDevices(50)
    const readers = cursors.map((from, i) => read(bus.subscribe(`device.${i + 1}`, { from })))
    const wide = read(bus.subscribe('device.*', { from: cursors[40] }))
    const foreign = [0, 20].map(i => read(bus.subscribe('device.*', { from: cursors[i].replace(/-.*/, '-00000001') })))
    await world.run(500)
    expect(numbersOf(readers)).toEqual(range(1, 50).map(n => [n]))
    expect(wide.numbers).toEqual(range(41, 50))
    for (const reader of foreign) expect(reader).toMatchObject({ numbers: [], error: { code: 'ERR_TUTTI_CURSOR' } })
    expect(pages.length).toBeLessThanOrEqual(4)
  })

  test('do not wait for a request of another place', async () => {
    const { world, bus, spy, publishToDevices } = await gateway()
    const cursors = await publishToDevices(5)
    spy.mockImplementationOnce(query => new Promise(() => query.selection))
    const readers = cursors.map(from => read(bus.subscribe('device.*', { from })))
    await world.run(200)
    expect(numbersOf(readers)).toEqual([[], range(2, 5), range(3, 5), [4, 5], [5]])
  })

  test('select for themselves from the page of a server that ignores the list of patterns', async () => {
    const { world, bus, spy, publishToDevices } = await gateway()
    await publishToDevices(5)
    const fetch = spy.getMockImplementation()
    spy.mockImplementation(({ selection: { channel, bus }, ...query }) =>
      fetch({ selection: { channel, bus: { name: bus.name, pattern: bus.pattern } }, ...query }),
    )
    const readers = [2, 4].map(n => read(bus.subscribe(`device.${n}`, { from: 'start' })))
    await world.run(200)
    expect(numbersOf(readers)).toEqual([[2], [4]])
  })

  test('ask for the whole bus if their patterns do not fit into a request', async () => {
    const { world, bus, pages, publishToDevices } = await gateway({ limits: { messageBytesMax: 1_000 } })
    await publishToDevices(120)
    const readers = range(1, 110).map(n => read(bus.subscribe(`device.${n}`, { from: 'start' })))
    await world.run(200)
    expect(numbersOf(readers)).toEqual(range(1, 110).map(n => [n]))
    expect(pages).toEqual([{ name: 'bus', pattern: '>' }])
  })

  test('do no work for the messages of other patterns, and still move their cursors', async () => {
    const { world, bus } = await gateway()
    const follow = vi.spyOn(world.groups.x.internals.feed, 'follow')
    const subscriptions = ['line.a', 'other'].map(pattern => bus.subscribe(pattern, { from: 'now' }))
    const [busy] = subscriptions.map(subscription => read(subscription))
    await world.run(100)
    const waits = vi.spyOn(follow.mock.results[1].value, 'changed')
    await world.publish(20)
    expect(busy.numbers).toEqual(range(1, 20))
    expect(waits).not.toHaveBeenCalled()
    expect(subscriptions[1].cursor).toBe(busy.cursor)
  })

  test('get their own copy of a value, and a known topic after their patterns have changed', async () => {
    const { world, bus } = await gateway()
    const first = bus.subscribe('line.a', { from: 'now' })
    const readers = [read(first)]
    await world.publish(1)
    const spoil = ({ data }) => void data.pad.fill(1)
    readers.push(read(bus.subscribe('line.*', { from: 'now' }), spoil), read(bus.subscribe('line.*', { from: 'now' })))
    await world.publish(1, { retain: true })
    first.close()
    await world.publish(1)
    expect(numbersOf(readers)).toEqual([range(1, 2), range(2, 3), range(2, 3)])
    expect(readers[2].messages.map(({ data }) => data.pad[0])).toEqual([0, 0])
  })

  test('each have their own highWaterMark, and fetch only once they read again', async () => {
    const { world, bus, pages } = await gateway()
    const [small, large] = [3, 100].map(highWaterMark => bus.subscribe('line.a', { from: 'now', highWaterMark }))
    await world.run(100)
    await world.publish(30)
    const readers = [read(large)]
    await world.run(100)
    expect(pages.length).toBe(1)
    readers.push(read(small))
    await world.run(100)
    expect(pages.length).toBe(2)
    expect(numbersOf(readers)).toEqual([range(1, 30), range(1, 30)])
  })
})
