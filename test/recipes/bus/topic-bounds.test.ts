// @module-tag slow

import type { JoinOptions } from 'tutti'
import { type SubscribeOptions, TopicBus } from 'tutti/bus'
import { describe, expect, test } from 'vitest'
import { membersOf, newWorld } from '../../setup/world.js'
import { allowWarnings, FAULT_WARNINGS } from '../../warnings/warnings.js'

allowWarnings(...FAULT_WARNINGS)

const MIB = 1_048_576
/** Six fit into 64 MiB. */
const FRAME = new Uint8Array(10 * MIB)

describe('a publisher with queue: true that is cut off', () => {
  async function cutOff(options: JoinOptions = {}) {
    const sim = newWorld()
    const remedies: string[] = []
    const [, group] = await membersOf(sim, ['a', 'b'], { ...options, waiting: ({ remedy }) => remedies.push(remedy) })
    const bus = new TopicBus(group, { queue: true })
    await sim.run(200)
    sim.partition(['b'])
    const resolved: number[] = []
    const publishAll = (frames: Uint8Array[], retain = false) =>
      frames.map((frame, i) => bus.publish(`frame.${i}`, frame, { retain }).then(() => resolved.push(i)))
    return { sim, group, bus, remedies, resolved, publishAll }
  }

  test.for([false, true])('waits beyond 64 MiB, says why, and loses nothing; retain: %s', async retain => {
    const { sim, group, bus, remedies, resolved, publishAll } = await cutOff()
    await sim.runUntil(() => !bus.hasQuorum)
    const received: number[] = []
    for (let i = 0; i < 8; i++) bus.subscribe(`frame.${i}`, () => received.push(i))
    const calls = publishAll([...Array(7).fill(FRAME), new Uint8Array(1)], retain)
    await sim.run(3_000)
    expect(resolved).toEqual([0, 1, 2, 3, 4, 5])
    expect(remedies.filter(remedy => remedy.includes('64 MiB'))).toHaveLength(1)
    group.reform()
    await sim.until(Promise.all(calls))
    expect(received).toEqual([0, 1, 2, 3, 4, 5, 6, 7])
  })

  test('rejects the calls that wait for room when it leaves', async () => {
    const { sim, group, bus, publishAll } = await cutOff()
    await sim.runUntil(() => !bus.hasQuorum)
    const last = publishAll(Array(7).fill(FRAME))[6].catch(({ code }) => code)
    await sim.until(Promise.allSettled([group.on('error', () => {}).leave()]))
    expect(await sim.until(last)).toMatch(/^ERR_TUTTI_LE/)
  })

  test('has room for one message of any size, also if it notices the outage later', async () => {
    const { sim, resolved, publishAll } = await cutOff({ limits: { messageBytesMax: 80 * MIB } })
    publishAll([new Uint8Array(65 * MIB), FRAME])
    await sim.run(5_000)
    expect(resolved).toEqual([0])
  })
})

describe('unread messages', () => {
  async function flooded<Reader>(subscribe: (bus: TopicBus) => Reader) {
    const sim = newWorld()
    const bus = new TopicBus((await membersOf(sim, ['a']))[0])
    const reader = subscribe(bus)
    const passed: unknown[] = []
    bus.subscribe('frame', () => passed.push(0))
    for (let i = 0; i < 8; i++) void bus.publish('frame', FRAME)
    await sim.run(1_500)
    return { sim, reader, passed }
  }

  test.for<[SubscribeOptions, number, number]>([
    [{}, 7, 0],
    [{ overflow: 'drop-oldest' }, 8, 1],
    [{ overflow: 'latest' }, 8, 7],
    [{ highWaterMark: 100 }, 8, 0],
  ])(
    'of 80 MiB in a subscription with %o: the bus passes %i, and %i are dropped',
    async ([options, count, dropped]) => {
      const { sim, reader, passed } = await flooded(bus => bus.subscribe('frame', options))
      expect([passed.length, reader.dropped]).toEqual([count, dropped])
      for (let i = dropped; i < 8; i++) await sim.until(reader.next())
      expect(passed).toHaveLength(8)
    },
  )

  test('end a GraphQL subscription with an error beyond 64 MiB', async () => {
    const { reader } = await flooded(bus => bus.graphql().asyncIterableIterator('frame'))
    for (let i = 0; i < 7; i++) await reader.next()
    await expect(reader.next().then(({ done }) => done)).rejects.toMatchObject({ code: 'ERR_TUTTI_OVERFLOW' })
  })
})
