import type { JoinOptions } from 'tutti'
import { SeededRandom } from 'tutti/sim'
import { describe, expect, test, vi } from 'vitest'
import { CLIENT, ExportWorld, textOf } from '../setup/export-world.js'
import { casesInCi, SOAK } from '../tier.js'
import { allowWarnings, FAULT_WARNINGS } from '../warnings/warnings.js'

allowWarnings(...FAULT_WARNINGS, 'TUTTI_MESSAGES_REMOVED', 'TUTTI_NOT_REPLAYED')

const SLOW = { tags: 'slow' }
const SEEDS = Array.from({ length: SOAK ? 30 : 2 }, (_, i) => i + 1)
const keeping = (keep: object): JoinOptions => ({ log: { dir: 'log', sync: 'never', ...keep } })

/** The stream takes three messages and goes down. Far more follow than a backlog holds, and leave the log. */
async function fallenBehind(seed: number, options: JoinOptions = {}, names = 'abc'): Promise<ExportWorld> {
  const world = new ExportWorld(seed, { servers: names.length, ...options })
  await world.startAll(names)
  await world.send('a', 3)
  await world.recover('a')
  await world.stall()
  await world.send('a', 400)
  await world.trim()
  await world.send('a', 30)
  return world
}

async function expectComplete(world: ExportWorld, names: string): Promise<void> {
  expect(await world.recover(names)).toEqual([...names].map(() => 'flushed'))
  expect(world.stored).toEqual(world.sent)
  expect(world.failures).toEqual([])
}

const cutPower = (world: ExportWorld, names: string): void => {
  for (const name of names) world.crash(name, { losesPower: true })
}

/** Each resolves to the members that run afterwards. */
const SITUATIONS: Record<string, (world: ExportWorld) => Promise<string>> = {
  'a restart of the writer': async world => {
    await world.leave('a')
    await world.send('b', 30)
    await world.startAll('a')
    return 'abc'
  },
  'a rolling restart': async world => {
    for (const name of 'abc') {
      await world.leave(name)
      await world.send(name === 'c' ? 'a' : 'c', 30)
      await world.checkpoint()
      await world.startAll(name)
    }
    return 'abc'
  },
  'a power cut of all': async world => {
    cutPower(world, 'abc')
    await world.startAll('cab')
    return 'abc'
  },
  'two power cuts of all, with checkpoints between them': async world => {
    cutPower(world, 'abc')
    await world.startAll('abc')
    await world.trim()
    cutPower(world, 'abc')
    await world.startAll('abc')
    return 'abc'
  },
  'a change of the leader to a server with an empty disk': async world => {
    world.crash('c')
    await world.startAll('c', { log: { dir: 'new', sync: 'never' } })
    for (const name of 'ab') {
      await world.leave(name)
      await world.startAll(name)
    }
    expect(world.leaders).toEqual(['c'])
    return 'abc'
  },
  'an exclusion of the writer': async world => {
    const heal = world.partition(['a'], ['b', 'c'])
    await world.run(5_000)
    await world.send('b', 30)
    heal()
    await world.untilOne('a', 'b', 'c')
    for (const name of 'bc') {
      await world.leave(name)
      await world.startAll(name)
    }
    expect(world.leaders).toEqual(['a'])
    return 'abc'
  },
  'a crash of the writer while it reads the history': async world => {
    world.stream.isDown = false
    await world.runUntil(() => world.stored.length > 100)
    cutPower(world, 'a')
    return 'bc'
  },
  'a power cut of all while the writer reads the history': async world => {
    world.stream.isDown = false
    await world.runUntil(() => world.stored.length > 100)
    cutPower(world, 'abc')
    await world.startAll('abc')
    return 'abc'
  },
}

describe('with logs, an export whose backlog has overflowed', () => {
  test('reads the history, lets the log be trimmed, and then follows the history no longer', async () => {
    const world = await fallenBehind(1, {}, 'a')
    const { feed } = world.groups.a.internals
    const follow = vi.spyOn(feed, 'follow')
    expect(
      world
        .disk('a', 'log')
        .files.keys()
        .some(name => name.includes('kept')),
    ).toBe(true)
    await expectComplete(world, 'a')
    await world.send('a', 3)
    await expectComplete(world, 'a')
    expect(follow.mock.results.map(({ value }) => value.isEnded)).toEqual([true])
  })

  describe.each(Object.keys(SITUATIONS))('gets every message across %s', situation => {
    test.each(SEEDS)('seed %i', SLOW, async seed => {
      const world = await fallenBehind(seed)
      const names = await SITUATIONS[situation](world)
      await expectComplete(world, names)
      await world.send('b', 5)
      await expectComplete(world, 'b')
    })
  })

  test('gets every message while senders outrun the stream', SLOW, async () => {
    const world = await fallenBehind(1)
    world.stream.isDown = false
    for (let i = 0; i < 20; i++) await world.send('abc'[i % 3], 100)
    await expectComplete(world, 'abc')
  })

  test('is flushed at a member that has joined later without a log', SLOW, async () => {
    const world = await fallenBehind(1)
    await world.startAll('d', CLIENT)
    await expectComplete(world, 'd')
  })

  test('keeps no tailer open while the stream rejects messages', SLOW, async () => {
    const world = await fallenBehind(1, {}, 'a')
    const follow = vi.spyOn(world.groups.a.internals.feed, 'follow')
    world.stream.isDown = false
    await world.runUntil(() => world.stored.length > 100)
    world.stream.failure = new Error('read only')
    await world.runUntil(() => world.failures.length > 0)
    expect(follow.mock.results.map(({ value }) => value.isEnded)).toEqual([true])
    world.stream.failure = undefined
    await expect.poll(() => world.run(100).then(() => world.stored)).toEqual(world.sent)
  })

  test.each(casesInCi(SEEDS, [0]))('has no orphan and no gap after random faults, seed %i', SLOW, async seed => {
    const random = new SeededRandom(seed)
    const world = await fallenBehind(seed, { confirm: seed % 2 ? 'all' : 'majority' })
    let doubtful = 1_000_000
    for (let round = 0; round < 8; round++) {
      const name = 'abc'[random.next() % 3]
      world.stream.isDown = random.next() % 3 > 0
      await world.send(name, random.next() % 300)
      if (random.next() % 2 === 0) await world.trim()
      const orders = world.groups[name].channel('orders')
      for (let i = 0; i < 30; i++) orders.send(textOf(doubtful++), { durable: false }).catch(() => {})
      await world.run(random.next() % 20)
      const fault = random.next() % 3
      if (fault === 0) {
        const heal = world.partition([name])
        await world.run(5_000)
        heal()
      } else {
        const names = fault === 1 ? name : 'abc'
        cutPower(world, names)
        await world.startAll(names)
      }
      await world.untilOne('a', 'b', 'c')
    }
    await world.send('a', 1)
    expect(await world.recover('abc')).toEqual(['flushed', 'flushed', 'flushed'])
    const channel = world.groups.a.channel('orders').channelId
    const tailer = world.groups.a.internals.feed.follow({ channel }, 'start')
    const logged: number[] = []
    await world.runUntil(() => {
      for (let each = tailer.shift(); each !== undefined; each = tailer.shift())
        logged.push(Number(Buffer.from(each.bytes.subarray(each.start, each.end)).toString()))
      return tailer.isCurrent
    })
    expect(logged.filter(number => number < 1_000_000)).toEqual(world.sent)
    expect([world.stored, world.failures]).toEqual([logged, []])
  })
})

describe('an export whose history has expired too', () => {
  const isRising = (numbers: number[]) => numbers.every((number, i) => i === 0 || number > numbers[i - 1])
  const OVERFLOW = /^\w ERR_TUTTI_OVERFLOW: .*log\.keepMs and log\.keepBytes/

  test('reports the loss once, and continues with the oldest message that exists', async () => {
    const world = await fallenBehind(1, keeping({ keepBytes: 0 }), 'a')
    expect(await world.recover('a')).toEqual(['ERR_TUTTI_OVERFLOW'])
    expect(await world.recover('a')).toEqual(['flushed'])
    expect(world.stored.length).toBeLessThan(world.sent.length)
    expect(world.stored.slice(-30)).toEqual(world.sent.slice(-30))
    expect([isRising(world.stored), world.failures]).toEqual([true, [expect.stringMatching(OVERFLOW)]])
  })

  test('reports it at every member, and not again after a restart', SLOW, async () => {
    const world = await fallenBehind(1, keeping({ keepBytes: 0 }))
    expect(await world.recover('abc')).toEqual(Array(3).fill('ERR_TUTTI_OVERFLOW'))
    expect(world.failures.splice(0)).toEqual(Array(3).fill(expect.stringMatching(OVERFLOW)))
    cutPower(world, 'abc')
    await world.startAll('abc')
    expect([await world.recover('abc'), world.failures]).toEqual([['flushed', 'flushed', 'flushed'], []])
  })

  test('reports it at a member that was excluded meanwhile', SLOW, async () => {
    const world = await fallenBehind(1, keeping({ keepBytes: 0 }))
    const heal = world.partition(['c'])
    await world.run(5_000)
    await world.recover('a')
    heal()
    await world.untilOne('a', 'b', 'c')
    expect(await world.recover('c')).toEqual(['ERR_TUTTI_OVERFLOW'])
  })

  test('loses nothing that fits into the backlog', SLOW, async () => {
    const world = new ExportWorld(1, keeping({ keepBytes: 0 }))
    await world.startAll('abc')
    world.stream.isDown = true
    for (let round = 0; round < 3; round++) {
      await world.send('a', 3)
      cutPower(world, 'abc')
      await world.startAll('abc')
      await world.trim()
    }
    await expectComplete(world, 'abc')
  })

  test('reports nothing if only the time before the outage has expired', SLOW, async () => {
    const world = new ExportWorld(1, { servers: 1, ...keeping({ keepBytes: 0 }) })
    await world.startAll('a')
    await world.send('a', 3)
    await world.recover('a')
    await world.trim()
    world.stream.isDown = true
    await world.send('a', 50)
    await expectComplete(world, 'a')
  })
})

describe('an export that is closed at all members', () => {
  /** @param count  the number of messages that are sent meanwhile */
  async function reopened(count: number, options: JoinOptions = {}): Promise<ExportWorld> {
    const world = new ExportWorld(1, { servers: 1, ...options })
    await world.startAll('a')
    await world.checkpoint()
    await world.send('a', 3)
    await world.recover('a')
    world.exports.a.close()
    for (let i = 0; i < count; i++) {
      await world.until(world.groups.a.channel('orders').send(textOf(100 + i)))
      world.sent.push(100 + i)
    }
    await world.trim()
    await world.until(world.open('a'))
    return world
  }

  test.each([0, 5])('lets the log be trimmed, and gets the %i messages in between from the history', async count => {
    await expectComplete(await reopened(count), 'a')
  })

  test('reports it if the history lacks that time', async () => {
    const world = await reopened(5, keeping({ keepBytes: 0 }))
    expect(await world.recover('a')).toEqual(['ERR_TUTTI_OVERFLOW'])
  })
})

describe('with logs, an export whose stream has lost its last messages', () => {
  async function goneBack(kept: number, names: string, options: JoinOptions = {}): Promise<ExportWorld> {
    const world = new ExportWorld(1, { servers: names.length, ...options })
    await world.startAll(names)
    await world.send('a', 300)
    await world.recover('a')
    await world.trim()
    world.stream.goBack(kept)
    return world
  }

  test('writes them again from the history', async () => {
    const world = await goneBack(5, 'a')
    await world.send('a', 3)
    await expectComplete(world, 'a')
  })

  test('fills a stream that has lost everything', SLOW, async () => {
    const world = await goneBack(0, 'a')
    await world.send('a', 3)
    await expectComplete(world, 'a')
  })

  test.each([
    ['all members', 'abc', 'abc'],
    ['the writer', 'a', ''],
  ])('writes them again after a power cut of %s too', SLOW, async (_, crashed, restarted) => {
    const world = await goneBack(5, 'abc')
    cutPower(world, crashed)
    await world.startAll(restarted)
    await world.runUntil(() => world.stored.length === 300)
    await world.send('b', 3)
    await expectComplete(world, 'bc')
  })

  test('reports at every member, once, that the history lacks them', SLOW, async () => {
    const world = await goneBack(5, 'abc', keeping({ keepBytes: 0 }))
    await world.send('a', 3)
    expect(await world.recover('abc')).toEqual(Array(3).fill('ERR_TUTTI_FATE_UNKNOWN'))
    expect(world.stored.slice(-3)).toEqual(world.sent.slice(-3))
    await world.leave('a')
    await world.send('b', 3)
    expect(await world.recover('bc')).toEqual(['flushed', 'flushed'])
    expect(world.failures).toEqual(Array(3).fill(expect.stringContaining('has lost messages that it had confirmed')))
  })
})
