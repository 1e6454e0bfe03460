import { type Group, pack } from 'tutti'
import { type BusOptions, TopicBus } from 'tutti/bus'
import type { Simulation } from 'tutti/sim'
import { beforeEach, describe, expect, test } from 'vitest'
import { membersOf, newWorld } from '../../setup/world.js'
import { allowWarnings, warningsOf } from '../../warnings/warnings.js'

let sim: Simulation
beforeEach(() => {
  sim = newWorld()
})

/** Logs the messages of the topic 'news' and the event 'missed'. */
function follow(bus: TopicBus): unknown[] {
  const log: unknown[] = []
  bus.subscribe('news', data => log.push(data))
  bus.on('missed', () => log.push('missed'))
  return log
}

async function busesOf(names: readonly string[], options: BusOptions = {}) {
  const groups = await membersOf(sim, names)
  const buses = groups.map(group => new TopicBus(group, options))
  return { groups, buses, logs: buses.map(follow) }
}

describe('a topic bus', () => {
  test('brings the messages to all subscribers in one order', async () => {
    const { buses, logs } = await busesOf(['a', 'b', 'c'])
    buses[1].subscribe('other', data => logs[1].push(data))
    const sends = buses.flatMap((bus, member) => [1, 2, 3, 4].map(i => bus.publish('news', [member, i])))
    await sim.until(Promise.all([...sends, buses[0].publish('nobody', 1)]))
    await sim.runUntil(() => logs.every(log => log.length === 12))
    expect(new Set(logs.map(log => JSON.stringify(log))).size).toBe(1)
  })

  test('keeps dates, maps, buffers and missing values', async () => {
    const { buses, logs } = await busesOf(['a', 'b'])
    const data = { at: new Date(5), map: new Map([['x', new Set([1])]]), bytes: Buffer.from('abc'), none: undefined }
    await sim.until(buses[0].publish('news', data))
    await sim.runUntil(() => logs[1].length === 1)
    const { none, ...others } = data
    expect(logs[1]).toStrictEqual([others])
  })

  test('has subscriptions that end one by one', async () => {
    const { buses } = await busesOf(['a'])
    const log: string[] = []
    const subscriber = () => log.push('called')
    const ends = [buses[0].subscribe('x', subscriber), buses[0].subscribe('x', subscriber)]
    for (const end of ends) {
      await sim.until(buses[0].publish('x', 0))
      end()
    }
    await sim.until(buses[0].publish('x', 0))
    expect(log).toHaveLength(3)
  })

  test('accepts a group that is still joining, and reports a join that fails', async () => {
    const joining = sim.join('orders', { name: 'a', packetBytes: 512 })
    const bus = new TopicBus(joining)
    const log = follow(bus)
    await sim.until(bus.publish('news', 1))
    expect(log).toEqual([1])
    const error = new Error('no such interface')
    const failed = new TopicBus(Promise.reject(error))
    await expect(failed.publish('news', 1)).rejects.toBe(error)
    await expect.poll(() => warningsOf('ERR_TUTTI_OPTION')).toEqual([`the bus cannot open: ${error.message}`])
  })

  test('reports a subscriber that throws, and calls the others', async () => {
    const { groups, buses } = await busesOf(['a', 'b'])
    const errors: string[] = []
    groups[0].on('error', error => errors.push(error.message))
    const log: unknown[] = []
    buses[0].subscribe('x', () => {
      throw new Error('no paper')
    })
    buses[0].subscribe('x', data => log.push(data))
    await sim.until(buses[1].publish('x', 1))
    await sim.runUntil(() => errors.length === 1)
    expect([log, errors]).toEqual([[1], ['a listener of the group threw: no paper']])
  })

  test('drops malformed messages', async () => {
    const { groups, buses, logs } = await busesOf(['a', 'b'])
    for (const bytes of [Buffer.from([0xc1]), '', 'x', pack(null), pack({ news: 1 }), pack([['news'], 1])])
      await sim.until(groups[0].channel('bus').send(bytes))
    await sim.until(buses[0].publish('news', 1))
    await sim.runUntil(() => logs[1].length === 1)
    expect(logs[1]).toEqual([1])
  })

  test('leaves the group alone when it closes', async () => {
    const { groups, buses, logs } = await busesOf(['a', 'b'])
    buses[1].close()
    await sim.until(buses[0].publish('news', 1))
    await sim.run(100)
    expect([logs, groups[1].view.members.length]).toEqual([[[1], []], 2])
  })
})

describe('without contact to the others, a topic bus', () => {
  /** Cuts one member off until the others have excluded it. Returns a function that heals the network and awaits the return. */
  async function cutOff(groups: readonly Group[], name: string): Promise<() => Promise<void>> {
    const heal = sim.partition([name])
    await sim.runUntil(() => groups.some(({ view }) => view.members.length === groups.length - 1))
    return async () => {
      heal()
      await sim.runUntil(() => groups.every(({ view }) => view.members.length === groups.length))
    }
  }

  test('with queue: true does not let the caller wait, and publishes when it is back', async () => {
    allowWarnings('TUTTI_EXCLUDED')
    const { groups, buses, logs } = await busesOf(['a', 'b', 'c'], { queue: true })
    const heal = sim.partition(['c'])
    const [first] = [buses[2].publish('news', 'in the cut')]
    await sim.until(first, 2_000)
    await sim.until(buses[2].publish('news', 'later'), 1)
    await sim.until(buses[0].publish('news', 'others'))
    heal()
    await sim.runUntil(() => groups.every(({ view }) => view.members.length === 3))
    await sim.runUntil(() => logs.every(log => log.includes('in the cut') && log.includes('later')))
    expect(logs[0].filter(entry => entry !== 'others').sort()).toEqual(['in the cut', 'later'])
    expect(logs[2]).toContain('missed')
    await sim.until(buses[2].publish('news', 'back'))
    expect(logs[2]).toContain('back')
  })

  test('reports that it has missed messages, after it has returned', async () => {
    allowWarnings('TUTTI_EXCLUDED')
    const { groups, buses, logs } = await busesOf(['a', 'b', 'c'])
    const heal = await cutOff(groups, 'c')
    await sim.until(buses[0].publish('news', 1))
    await heal()
    await sim.until(buses[0].publish('news', 2))
    await sim.runUntil(() => logs.every(log => log.includes(2)))
    expect(logs).toEqual([
      [1, 2],
      [1, 2],
      ['missed', 2],
    ])
  })

  test('reports it on both sides if both have continued', async () => {
    const groups = await membersOf(sim, ['a', 'b'], { partition: 'continue' })
    const buses = groups.map(group => new TopicBus(group))
    const logs = buses.map(follow)
    const heal = sim.partition(['a'], ['b'])
    await sim.runUntil(() => groups.every(({ view }) => view.members.length === 1))
    await sim.until(Promise.all(buses.map((bus, i) => bus.publish('news', i))))
    heal()
    await sim.runUntil(() => groups.every(({ view }) => view.members.length === 2))
    expect(logs.map(log => log.slice(-2))).toEqual([
      [0, 'missed'],
      [1, 'missed'],
    ])
  })
})
