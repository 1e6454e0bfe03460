import type { JoinOptions } from 'tutti'
import { TopicBus } from 'tutti/bus'
import { ReplicatedMap } from 'tutti/map'
import { describe, expect, test, vi } from 'vitest'
import { World } from '../../setup/world.js'
import { allowWarnings, FAULT_WARNINGS, warningsOf } from '../../warnings/warnings.js'

allowWarnings(...FAULT_WARNINGS)

const SAFE = { order: 'total', safe: true } as const
const UNKNOWN = 'ERR_TUTTI_FATE_UNKNOWN'

class Servers extends World {
  /** 'confirmed', 'waits' or the code of the error. */
  outcome(call: Promise<unknown>, ms = 3_000): Promise<string> {
    const settled = call.then(
      () => 'confirmed',
      ({ code }) => code,
    )
    return this.until(Promise.race([settled, this.sleep(ms).then(() => 'waits')]))
  }

  send(name: string, text = 'order'): Promise<string> {
    return this.outcome(this.groups[name].send(text, SAFE))
  }

  /** Kills the other servers, and waits until these have gone on. */
  keepOnly(...names: string[]): Promise<void> {
    for (const name of Object.keys(this.groups)) if (!names.includes(name)) this.crash(name)
    return this.untilOne(...names)
  }
}

async function servers(names: string, { isOneHost = false, ...options }: JoinOptions & { isOneHost?: boolean } = {}) {
  const world = new Servers({}, { servers: names.length, ...options })
  for (const name of names) {
    if (isOneHost && name !== 'a') world.shareAddress(name, 'a')
    void world.spawn(name)
    await world.run(400)
  }
  return world
}

describe('a minority of the servers', () => {
  test.each(['abc', 'abcde'])(
    'of %s holds safe sends back until a majority has returned, with its map',
    async names => {
      const world = await servers(names, { isOneHost: true })
      const { c } = world.groups
      await world.until((await world.until(ReplicatedMap.open(c, 'stock'))).set('pears', 7))
      await world.keepOnly('c')
      await c.send('plain')
      const sending = Promise.all([c.send('safe', SAFE), c.send('behind', { order: 'total' })])
      for (const name of 'ab'.slice(0, names.length >> 1)) {
        expect([await world.outcome(sending), world.logs.c]).toEqual(['waits', ['c: plain']])
        expect(world.waits.c).toMatchObject({ reason: 'voters', remedy: expect.stringContaining('Safe messages') })
        await world.add(name)
      }
      expect([await world.outcome(sending), world.logs.c]).toEqual(['confirmed', ['c: plain', 'c: safe', 'c: behind']])
      expect((await world.until(ReplicatedMap.open(world.groups.a, 'stock'))).get('pears')).toBe(7)
    },
  )

  test("refuses a safe offer, and emits 'drain' when it ends", async () => {
    const world = await servers('abc', { isOneHost: true })
    await world.keepOnly('c')
    const { c } = world.groups
    const offers = [c.offer('order', SAFE)]
    c.on('drain', () => offers.push(c.offer('order', SAFE)))
    await world.add('a')
    expect(offers).toEqual([false, true])
  })

  test('lets a waiting send be aborted, and its member leave', async () => {
    const world = await servers('abc')
    const { c } = world.groups
    await world.until(ReplicatedMap.open(c, 'stock'))
    await world.keepOnly('c')
    const controller = new AbortController()
    const calls = [c.send('one', { ...SAFE, signal: controller.signal }), c.send('two', SAFE)]
    controller.abort()
    const results = await world.until(Promise.allSettled([...calls, c.leave()]), 6_000)
    expect(results.map(({ reason }) => reason?.code)).toEqual(['ERR_TUTTI_ABORTED', 'ERR_TUTTI_LEFT', undefined])
  })

  test.each([10, 100_000])('does not confirm a send of %i bytes that was in flight', async bytes => {
    const world = await servers('abc', { limits: { windowBytesMax: 16_384 } })
    await world.keepOnly('a', 'b')
    world.partition(['a'])
    expect(await world.send('a', 'x'.repeat(bytes))).toBe(UNKNOWN)
  })

  test('confirms a send that a leaver has delivered', async () => {
    const world = await servers('abc')
    await world.keepOnly('a', 'b')
    world.impair({ delayMs: [50, 50] })
    const leaving = world.groups.b.leave()
    await world.run(40)
    expect(await world.send('a')).toBe('confirmed')
    await world.until(leaving)
  })

  test('says so, and lets a bus queue', async () => {
    const world = await servers('abc', { logger: undefined, waiting: undefined })
    await world.keepOnly('a', 'b')
    await world.runUntil(() => world.groups.a.hasQuorum)
    const bus = new TopicBus(world.groups.a, { queue: true })
    world.crash('b')
    await world.until(bus.publish('news', 1), 1_000)
    await world.run(2_500)
    expect(await warningsOf('TUTTI_WAITING')).toContainEqual(expect.stringContaining('only 1 of 3'))
  })

  test.each([0, 300])(
    'drops a value retained %i ms into the partition if the majority has retained another',
    async ms => {
      const world = await servers('abc')
      const [a, c] = [world.groups.a, world.groups.c].map(group => new TopicBus(group, { queue: true }))
      const lost = vi.fn()
      await world.until(c.publish('price', 1, { retain: true }))
      world.reject(['c'])
      await world.run(ms)
      await world.until(c.publish('price', 2, { retain: true, lost }))
      await world.until(a.publish('price', 3, { retain: true }))
      await world.untilOne('c')
      world.heal()
      await world.run(2_000)
      expect(lost).toHaveBeenCalledOnce()
    },
  )

  test('has no ephemeral entries of the dead in its first view', async () => {
    const world = await servers('abc')
    const [a, c] = await world.until(
      Promise.all([...'ac'].map(name => ReplicatedMap.open(world.groups[name], 'online'))),
    )
    await world.until(a.set('ann', 1, { ephemeral: true }))
    await world.runUntil(() => c.has('ann'))
    const sizes: number[] = []
    world.groups.c.channel('views').on('view', () => sizes.push(c.size))
    await world.keepOnly('c')
    expect(sizes).toEqual([0])
  })

  test('has no ephemeral entries of those that left while a change waited for the disks', {
    tags: 'slow',
  }, async () => {
    const world = await servers('abc', { log: { dir: 'log' } })
    await world.untilOne(...'abc')
    const [a, c] = await world.until(
      Promise.all([...'ac'].map(name => ReplicatedMap.open(world.groups[name], 'online'))),
    )
    await world.until(a.set('ann', 1, { ephemeral: true }).then(() => c.sync()))
    const leaving = Promise.all([...'ab'].map(name => world.leave(name)))
    let confirmed = 0
    const writes = Array.from({ length: 150 }, (_, ms) =>
      world
        .sleep(ms)
        .then(() => c.increment('visits'))
        .then(
          () => confirmed++,
          () => {},
        ),
    )
    await leaving
    await world.run(500)
    expect([world.groups.c.view.members.length, c.has('ann')]).toEqual([1, false])
    await world.add('a')
    const restarted = await world.until(Promise.all(writes).then(() => ReplicatedMap.open(world.groups.a, 'online')))
    await world.until(restarted.sync())
    expect([...restarted]).toEqual([...c])
    expect(c.get('visits')).toBeGreaterThanOrEqual(confirmed)
  })

  test('stays one when it grows to exactly half', async () => {
    const world = await servers('abcd', { quorumMin: 3 })
    await world.keepOnly('d')
    await world.add('a')
    expect(await world.send('d')).toBe('waits')
  })

  test("confirms with partition: 'continue'", async () => {
    const world = await servers('abc', { partition: 'continue' })
    await world.keepOnly('c')
    expect(await world.send('c')).toBe('confirmed')
  })

  test('does not take in a stranded server that had a quorum later', async () => {
    const world = await servers('abc', { quorumMin: 2 })
    world.reject(['c'])
    await world.untilOne('c')
    expect(await world.send('b')).toBe('confirmed')
    world.crash('a', { isSilent: true })
    await world.run(2_000)
    world.heal()
    await world.run(2_000)
    world.power('a', true)
    await world.untilOne('b', 'c')
    expect(world.groups.c.view.members[0].name).toBe('b')
  })
})

describe('of two servers', () => {
  test('only the senior confirms behind a rejecting firewall', async () => {
    const world = await servers('ab')
    world.reject(['b'])
    expect([await world.send('b'), await world.send('b'), await world.send('a')]).toEqual([
      UNKNOWN,
      'waits',
      'confirmed',
    ])
  })

  test('the misled junior gives way, although only it has sent messages', async () => {
    const world = await servers('ab')
    const { lineage } = world.groups.a.view
    world.reject(['b'])
    await world.untilOne('b')
    await world.groups.b.send('plain')
    world.heal()
    await world.untilOne('a', 'b')
    expect([world.groups.b.view.lineage, world.warnings]).toEqual([
      lineage,
      [expect.stringMatching(/^b TUTTI_POSSIBLE_LOSS/)],
    ])
  })

  test('the junior confirms after the senior has left', async () => {
    const world = await servers('ab')
    await world.leave('a')
    expect(await world.send('b')).toBe('confirmed')
  })

  test.each([0, 3_000])('the junior confirms after a senior on its own host has hung for %i ms, and died', async ms => {
    const world = await servers('ab', { isOneHost: true, quorumMin: 2 })
    world.pause('a', ms)
    await world.run(ms)
    await world.keepOnly('b')
    expect(await world.send('b')).toBe('confirmed')
  })

  test('a junior that presumes the death of the senior confirms only with a second server', async () => {
    const world = await servers('ab')
    world.crash('a', { isSilent: true })
    await world.run(2_000)
    void world.spawn('a')
    await world.untilOne('b')
    world.partition(['a'])
    expect(await world.send('b')).toBe('waits')
  })
})

test('a member that a firewall misleads during a merge does not end its lineage alone', async () => {
  const world = new Servers({}, { quorumMin: 1 })
  const reconnect = world.partition([...'abc'])
  for (const name of 'abcdefg') await world.add(name)
  reconnect()
  await world.runUntil(() => world.trace.some(line => line.event === 'promised' && line.t >= 7_000))
  const accept = world.reject(['a'])
  await world.run(3_000)
  accept()
  await world.untilOne(...'abcdefg')
  expect(world.check()).toEqual([])
})
