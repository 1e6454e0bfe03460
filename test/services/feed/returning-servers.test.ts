import { TopicBus } from 'tutti/bus'
import { describe, expect, test } from 'vitest'
import { allowWarnings, FAULT_WARNINGS } from '../../warnings/warnings.js'
import { FeedWorld, range, read } from './feed-world.js'

allowWarnings(...FAULT_WARNINGS)

const extentOf = (world, name) => world.groups[name].stats().history

/** The server c is away while more messages follow the first 100. */
async function withAbsentServer(meanwhile = async _ => {}, count = 300) {
  const world = await new FeedWorld().begin()
  await world.publish(100)
  await world.leave('c')
  await meanwhile(world)
  await world.publish(count)
  return world
}

/** What a server has in its own log, which it reads before any other. */
async function numbersAt(world, name, from = 'start') {
  const reader = read(new TopicBus(world.groups[name]).subscribe('line.*', { from }))
  await world.run(2_000)
  return reader.error ?? reader.numbers
}

describe('a returning server', () => {
  test('gets the old messages with their times, and has them after a restart', { tags: 'slow' }, async () => {
    const world = await withAbsentServer(world => world.run(20_000))
    await world.run(2_000)
    await world.serve('c')
    await world.publish(100)
    world.crash('c')
    await world.serve('c')
    expect(extentOf(world, 'c').index).toBe(0)
    expect(await numbersAt(world, 'c', '15s')).toEqual(range(101, 500))
  })

  test.each([300, 0])('gets them after 340 views and %i messages', { tags: 'soak' }, async count => {
    const visit = async world => {
      for (let i = 0; i < 170; i++) await world.client('pub').then(() => world.leave('pub'))
    }
    const world = await withAbsentServer(visit, count)
    await world.serve('c')
    await world.run(1_000)
    expect(extentOf(world, 'c').index).toBe(0)
    expect(await numbersAt(world, 'c')).toEqual(range(1, 100 + count))
  })

  test('fetches only its gap, and nothing that was overwritten', async () => {
    const world = await withAbsentServer(world => world.overwrite(400_000), 20)
    const [files, bytes] = [world.keptFilesOf('c'), world.traffic.bytes]
    await world.serve('c')
    await world.run(1_000)
    expect(world.traffic.bytes - bytes).toBeLessThan(200_000)
    expect(world.keptFilesOf('c')).toEqual(expect.arrayContaining(files))
    expect(extentOf(world, 'c')).toMatchObject({ index: 0, state: 'whole' })
    expect(await numbersAt(world, 'c')).toEqual(range(1, 120))
  })

  test('fetches no more than it has room for', { tags: 'slow' }, async () => {
    const world = await withAbsentServer()
    allowWarnings('TUTTI_HISTORY_SHORT')
    await world.serve('c', { log: { keepBytes: 50_000 } })
    await world.publish(10)
    expect(extentOf(world, 'c')).toMatchObject({ index: expect.toSatisfy(index => index > 200), state: 'whole' })
    expect(extentOf(world, 'c').keptBytes).toBeLessThanOrEqual(50_000)
    expect(await numbersAt(world, 'c')).toEqual(range(1, 410))
  })

  test('that reads the messages of group.send gets those of its gap, in order', { tags: 'slow' }, async () => {
    const world = new FeedWorld()
    const options = {
      witness: false,
      state: {
        snapshot: () => 'state',
        async restore(chunks) {
          await Array.fromAsync(chunks)
        },
      },
    }
    await Promise.all([...'abc'].map(name => world.serve(name, options)))
    const send = async (first, last) => {
      for (const n of range(first, last)) await world.until(world.groups.a.send(`${n}`.padEnd(5_000)))
    }
    await send(1, 2)
    await world.leave('c')
    await world.overwrite(100_000, 'a')
    await send(3, 20)
    expect(world.keptFilesOf('a').length).toBeGreaterThan(2)
    await world.serve('c', options)
    await world.run(1_000)
    expect(world.logs.c.map(line => Number(/\d+/.exec(line)))).toEqual(range(1, 20))
  })
})
