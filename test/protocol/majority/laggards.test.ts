import type { MemberReport } from 'tutti'
import { beforeEach, describe, expect, test } from 'vitest'
import { linesOf } from '../../../src/cli/top/lines.js'
import { metricsText } from '../../../src/integrations/observe/metrics.js'
import { ReportCollector } from '../../../src/integrations/observe/overview.js'
import { type Application, votersIn } from '../../setup/logged-world.js'
import { FULL } from '../../tier.js'
import { allowWarnings } from '../../warnings/warnings.js'
import { GUEST, MajorityWorld } from './world.js'

let world: MajorityWorld
beforeEach(() => {
  world = new MajorityWorld({ packetBytes: 1_400, receiveBufferBytes: 425_984 })
})

const exclusionsOf = (members: Application[]) => members.map(({ group }) => group.stats().exclusions)

const TROUBLES = {
  'is far away': (name: string) => world.distance(name, 200),
  ...(FULL && {
    pauses: (name: string) => world.pause(name, 400),
    'loses power': (name: string) => world.crash(name, { isSilent: true }),
    'has a slow link': (name: string) => world.shape({ bytesPerMs: 250 }, name),
  }),
}
const GROUPS = [
  { title: 'three servers', names: 'abc', guests: 0 },
  { title: 'a view with followers', names: 'abc', guests: 3, votersMax: 3 },
  ...(FULL
    ? [
        { title: 'five servers', names: 'abcde', guests: 0 },
        { title: '18 members', names: 'abc', guests: 15 },
      ]
    : []),
]

describe.each(GROUPS)('in $title', { tags: 'slow' }, ({ names, guests, votersMax }) => {
  test.each(Object.entries(TROUBLES))('no write waits for a server that %s', async (_, trouble) => {
    const members = await world.found([...names], { votersMax, failureTimeoutMs: 3_000 })
    for (let i = 0; i < guests; i++) members.push(await world.spawn(`guest${i}`, GUEST))
    await world.run(500)
    trouble('c')
    const writers = [members[0], members[1], ...members.slice(3).slice(-1)]
    const waitsMs = await Promise.all(writers.map(writer => world.longestWrite(writer, 600, 5_000)))
    expect(Math.max(...waitsMs)).toBeLessThan(100)
  })
})

describe('a member that keeps the window closed (M4)', () => {
  const limits = { windowBytesMax: 65_536 }
  const flood = ({ group }: Application) =>
    Promise.all(Array.from({ length: 300 }, (_, i) => group.send(`${i}`.padEnd(1_000))))

  /** Returns a function that lets the member read on. */
  function stopReading({ group, texts }: Application) {
    group.removeAllListeners('message')
    const resumed = Promise.withResolvers<void>()
    void (async () => {
      for await (const event of group) {
        if (event.type === 'message') texts.push(event.text())
        await resumed.promise
      }
    })()
    return resumed.resolve
  }

  test('is excluded after the failure timeout, and returns through the log', { tags: 'slow' }, async () => {
    const [a, b, c] = await world.found(undefined, { limits })
    const readOn = stopReading(c)
    const sent = flood(b)
    await world.run(550)
    expect(a.texts.length).toBeLessThan(70)
    await world.run(300)
    expect(a.texts.length).toBeGreaterThan(70)
    expect(exclusionsOf([a, b, c])).toEqual([0, 0, 1])
    readOn()
    await world.until(sent)
    await world.runUntil(() => [a, c].every(({ texts }) => texts.length >= 300) && votersIn(a).length === 3)
    expect(c.texts).toEqual(a.texts)
  })

  test('stays if it is merely far away', { tags: 'slow' }, async () => {
    const [a, b, c] = await world.found(undefined, { limits })
    world.distance('c', 150)
    await world.until(flood(b))
    await world.runUntil(() => c.texts.length === 300)
    expect(exclusionsOf([a, b, c])).toEqual([0, 0, 0])
  })

  test('stays if the majority is nearly as slow', async () => {
    const [a, b, c] = await world.found(undefined, { limits })
    stopReading(c)
    for (const bytes of [1, 25_000]) await world.confirm(b, 'x'.repeat(bytes))
    await world.run(50)
    stopReading(a)
    expect(await world.isPending(flood(b))).toBe(true)
    expect(exclusionsOf([a, b, c])).toEqual([0, 0, 0])
  })

  test('gets the time of `slowMember` to read', { tags: 'slow' }, async () => {
    allowWarnings('TUTTI_SLOW_READER')
    const [, b, c] = await world.found(undefined, {
      limits,
      slowMember: JSON.parse('{"afterMs":8000,"then":"exclude"}'),
    })
    stopReading(c)
    const sent = flood(b)
    expect(await world.isPending(sent)).toBe(true)
    expect(exclusionsOf([c])).toEqual([0])
    await world.until(sent)
  })
})

describe('the lag', { tags: 'slow' }, () => {
  test('of a distant member is its round trip, at every member, in the metrics and in `tutti top`', async () => {
    const members = await world.found()
    const [a, b] = members
    world.distance('c', 100)
    await world.longestWrite(b, 800)
    for (const { group } of members) expect(group.stats().lagMs).toEqual({ a: 0, b: 0, c: expect.closeTo(200, -2) })
    expect(metricsText(a.group).match(/^tutti_lag_seconds.*/gm)).toEqual([
      'tutti_lag_seconds{group="orders",member="a"} 0',
      `tutti_lag_seconds{group="orders",member="c"} ${a.group.stats().lagMs.c / 1_000}`,
    ])
    const collector = new ReportCollector('orders')
    b.group.on('report', (report: MemberReport) => collector.add(report)).survey()
    await world.run(5)
    expect(linesOf(collector.overview).join('\n')).toMatch(/ lag\n.* 0 ms\n.* 0 ms\n +c .* [12]\d\d ms\n/)
  })

  test('of a follower that is cut off grows, and ends when it has caught up', async () => {
    const [a, b] = await world.found(undefined, { votersMax: 3, failureTimeoutMs: 3_000 })
    const guest = await world.spawn('guest', GUEST)
    await world.run(500)
    world.partition(['guest'])
    await world.confirm(a, 'x')
    await world.run(1_000)
    expect(b.group.stats().lagMs.guest).toBeGreaterThan(850)
    expect(guest.group.stats().lagMs.guest).toBeGreaterThan(1_000)
    world.heal()
    await world.run(800)
    for (const { group } of [b, guest]) expect(group.stats().lagMs).toEqual({ a: 0, b: 0, c: 0, guest: 0 })
    let frames = 0
    world.drop(({ control }) => !!(control?.lag ?? control?.ack) && ++frames < 0)
    await world.run(1_000)
    expect(frames).toBe(0)
  })
})
