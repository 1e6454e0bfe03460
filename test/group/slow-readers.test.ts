// @module-tag slow

import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import type { Group, JoinOptions, Waiting } from 'tutti'
import type { Simulation, SimulationOptions } from 'tutti/sim'
import { describe, expect, test } from 'vitest'
import { Feed, lanOf, SlowReader, samples } from '../setup/traffic.js'
import { EVERY_CASE } from '../tier.js'
import { warningsOf } from '../warnings/warnings.js'

const limits = { windowBytesMax: 65_536 }
const excluding = (afterMs: number): JoinOptions => ({
  slowMember: JSON.parse(`{ "afterMs": ${afterMs}, "then": "exclude" }`),
})

/** The first member is the sender. The members in `looping` have no listener for messages. */
async function feedOf(names: string, looping: string, options: JoinOptions = {}, network: SimulationOptions = {}) {
  const { sim, groups } = await lanOf(names, network, {}, { limits, waiting: () => {}, ...options }, looping)
  const [sender] = groups
  const blocks: string[] = []
  const waits: Waiting[] = []
  const excluded: string[] = []
  sender.on('blocked', (reason, waiting) => blocks.push(`${reason}: ${waiting.join(' ')}`))
  sender.on('unblocked', reason => blocks.push(`end of ${reason}`))
  sender.on('waiting', waiting => waits.push(waiting))
  for (const group of groups) group.on('rejoining', (_, reason) => excluded.push(`${group.self.name} ${reason}`))
  const reader = (name: string, ms: number) => new SlowReader(sim, groups[names.indexOf(name)], ms)
  return { sim, groups, sender, blocks, waits, excluded, reader }
}

/** Sends 1,000 bytes, and rests for `ms`. */
async function pace(sim: Simulation, group: Group, ms: number): Promise<void> {
  for (;;) {
    await group.send(new Uint8Array(1_000))
    await sim.sleep(ms)
  }
}

describe('a reader that is slow but steady', () => {
  test.each([16_384, 65_536, 2_097_152])('is named once with a window of %i bytes', async windowBytesMax => {
    const { sim, sender, blocks, waits, reader } = await feedOf('abc', 'c', { limits: { windowBytesMax } })
    const slow = reader('c', 20)
    const feed = new Feed(sender)
    await sim.run(1_000)
    const named = await samples(sim, 7_000, () => [sender.stats().slowReaders, sender.survey().waiting])
    for (const each of named) expect(each).toEqual([['c'], { reason: 'window', members: ['c'] }])
    expect(blocks).toEqual(['window: c'])
    expect(waits).toMatchObject([{ call: 'send', reason: 'window', members: ['c'] }])
    slow.ms = 0
    await sim.until(feed.stop())
    await sim.run(1_000)
    expect(blocks).toEqual(['window: c', 'end of window'])
    expect([sender.stats().slowReaders, sender.survey().waiting]).toEqual([[], null])
  })

  test.each([16_384, 65_536, 2_097_152])('is excluded with a window of %i bytes', async windowBytesMax => {
    const options = { ...excluding(1_000), limits: { windowBytesMax } }
    const { sim, sender, blocks, excluded, reader } = await feedOf('abc', 'c', options)
    reader('c', 20)
    new Feed(sender)
    await sim.run(990)
    expect(excluded).toEqual([])
    await sim.runUntil(() => excluded.length > 0, 600)
    await sim.run(10)
    expect(excluded).toEqual(['c slow'])
    expect(blocks).toEqual(['window: c', 'end of window'])
  })

  test('is excluded although the view changes again and again', async () => {
    const { sim, sender, blocks, excluded, reader } = await feedOf('abc', 'c', excluding(2_000))
    reader('c', 5)
    void pace(sim, sender, 0.2)
    for (let i = 0; i < 8 && excluded.length === 0; i++) {
      const guest = await sim.join('orders', { name: `guest${i}`, receive: false, limits })
      await sim.run(200)
      await sim.until(guest.leave())
      await sim.run(200)
    }
    expect(excluded[0]).toBe('c slow')
    expect(blocks.slice(0, 2)).toEqual(['window: c', 'end of window'])
  })

  test.each([16_384, 1_048_576])('is told from its section with a window of %i bytes', async windowBytesMax => {
    const options = { ...excluding(1_500), votersMax: 3, limits: { windowBytesMax } }
    const { sim, sender, blocks, excluded, reader } = await feedOf('abcdefghi', 'h', options)
    reader('h', 20)
    new Feed(sender)
    await sim.runUntil(() => excluded.length > 0, 3_500)
    await sim.run(10)
    expect(excluded).toEqual(['h slow'])
    // A report can open the window just after the first event, and before the reader counts as slow.
    expect([...new Set(blocks)]).toEqual(['window: h', 'end of window'])
    expect(blocks.at(-1)).toBe('end of window')
  })

  test('is named without a member of its section that cannot answer the sender', async () => {
    const { sim, sender, blocks, reader } = await feedOf('abcdefghi', 'h', { votersMax: 3 })
    reader('h', 20)
    sim.cut('g', 'a')
    new Feed(sender)
    await sim.run(1_000)
    expect(blocks).toEqual(['window: h'])
  })

  test("is named but not excluded if it is the sender's own", async () => {
    const { sim, sender, blocks, excluded, reader } = await feedOf('abc', 'a', excluding(500))
    reader('a', 5)
    new Feed(sender)
    await sim.run(5_000)
    expect([blocks, excluded]).toEqual([['window: a'], []])
  })

  test.each(['b', 'a'])('is named, and not excluded, if it holds up tells (to: %s)', async to => {
    const { sim, sender, blocks, waits, excluded, reader } = await feedOf('abc', to, excluding(500))
    reader(to, 2)
    const feed = new Feed(sender, 1_000, to)
    await sim.run(6_000)
    expect(waits).toMatchObject([{ call: 'send', reason: 'window', members: [to] }])
    expect([sender.stats().slowReaders, sender.survey().waiting]).toEqual([[to], { reason: 'window', members: [to] }])
    expect([blocks, excluded]).toEqual([[], []])
    await sim.until(feed.stop())
    await sim.run(1_000)
    expect(sender.stats().slowReaders).toEqual([])
  })
})

describe('several readers', () => {
  test('that are equally slow are named and excluded together', async () => {
    const { sim, sender, blocks, excluded, reader } = await feedOf('abcde', 'de', excluding(1_000))
    for (const name of 'de') reader(name, 5)
    new Feed(sender)
    await sim.runUntil(() => excluded.length === 2, 2_000)
    expect(excluded.sort()).toEqual(['d slow', 'e slow'])
    expect(blocks).toContain('window: d e')
  })

  test('that take turns are named in one block, and one is excluded', async () => {
    const { sim, sender, blocks, excluded, reader } = await feedOf('abcde', 'de', excluding(1_000))
    const readers = [reader('d', 0), reader('e', 0)]
    for (let turn = 0; turn < 20; turn++) {
      sim.at(sim.nowMs + 300 * turn, () => {
        readers[turn % 2].pausedUntilMs = sim.nowMs + 300
      })
    }
    void pace(sim, sender, 0.2)
    await sim.runUntil(() => excluded.length > 0, 5_000)
    expect(excluded).toEqual([expect.stringMatching(/^[de] slow$/)])
    expect(blocks).toEqual(['window: d', 'window: d e'])
  })

  test('are not named after they have recovered, although another one stays slow', async () => {
    const { sim, sender, blocks, reader } = await feedOf('abc', 'bc')
    const [b, c] = [reader('b', 5), reader('c', 0)]
    new Feed(sender)
    await sim.run(1_500)
    b.ms = 0
    c.ms = 5
    await sim.run(3_500)
    expect(blocks).toEqual(['window: b', 'window: b c'])
    expect(sender.stats().slowReaders).toEqual(['c'])
  })
})

describe('nobody is named or excluded', () => {
  test('for a reader that stalls now and then', async () => {
    const { sim, sender, blocks, excluded, reader } = await feedOf('abc', 'c', excluding(500))
    const stalling = reader('c', 0)
    void pace(sim, sender, 1)
    const stalls = 8
    for (let i = 0; i < stalls; i++) {
      stalling.pausedUntilMs = sim.nowMs + 400
      await sim.run(1_000)
    }
    expect(sender.stats().windowClosings).toBeGreaterThanOrEqual(stalls)
    expect([blocks, excluded]).toEqual([[], []])
  })

  test('for a reader that is two thirds as fast as the sender', async () => {
    const { sim, sender, blocks, excluded, reader } = await feedOf('abc', 'c', excluding(500))
    const steady = reader('c', 3)
    void pace(sim, sender, 2)
    await sim.run(8_000)
    expect(sender.stats().messagesOut - steady.messages).toBeGreaterThan(30)
    expect([blocks, excluded]).toEqual([[], []])
  })

  test('for a reader that gets through the window in 30 ms, however fast the sender is', async () => {
    const { sim, sender, blocks, excluded, reader } = await feedOf('abc', 'c', excluding(500))
    reader('c', 0.45)
    new Feed(sender)
    await sim.run(2_000)
    expect([sender.stats().limitedBy, blocks, excluded]).toEqual(['reader', [], []])
  })

  test('for a stall of the sender itself', async () => {
    const options = { ...excluding(500), failureTimeoutMs: 5_000 }
    const { sim, sender, excluded, reader } = await feedOf('abc', 'c', options)
    // The reader is still behind when the sender runs again.
    reader('c', 0).pausedUntilMs = sim.nowMs + 1_300
    void pace(sim, sender, 1)
    await sim.run(250)
    sim.pause('a', 1_000)
    await sim.run(2_000)
    expect(excluded).toEqual([])
  })

  const SLOW_PORT = { bytesPerMs: 125, queueBytes: 32_000 }
  describe.each(EVERY_CASE ? [undefined, 3] : [undefined])('with votersMax %s', votersMax => {
    test.each([
      ['a slow port', sim => sim.shape(SLOW_PORT, 'e')],
      ['a slow port of the sequencer', sim => sim.shape(SLOW_PORT, 'a')],
      ['loss', sim => sim.impair({ loss: 0.3 }, { to: 'e' })],
      ['lost reports', sim => sim.impair({ loss: 0.3 }, { from: 'e' })],
      ['order runs that come late', sim => sim.impair({ delayMs: [200, 200] }, { from: 'a', to: 'e' })],
      ['the cap', () => {}, { bytesPerSecondMax: 50_000 }],
    ])('for %s', async (_, impair, more) => {
      const options = { ...excluding(200), failureTimeoutMs: 5_000, votersMax, ...more }
      const { sim, groups, excluded, reader } = await feedOf('abcde', 'e', options, { links: { bytesPerMs: 1_250 } })
      reader('e', 0)
      impair(sim)
      const feed = new Feed(groups[1])
      const named = await samples(sim, 4_000, () => groups[1].stats().slowReaders)
      expect([named.flat(), excluded]).toEqual([[], []])
      expect(feed.bytes).toBeGreaterThan(2 * limits.windowBytesMax)
    })
  })
})

describe('an excluded reader', () => {
  test('learns of it at once, and again behind its backlog', async () => {
    const { sim, groups, sender, excluded, reader } = await feedOf('abc', 'c', excluding(500))
    const slow = reader('c', 50)
    const { signal } = groups[2]
    const feed = new Feed(sender)
    await sim.runUntil(() => excluded.length > 0, 1_000)
    expect(signal.reason).toMatchObject({ name: 'AbortError', cause: { code: 'ERR_TUTTI_EXCLUDED' } })
    expect(signal.reason.message).toBe('the group has excluded this member (slow)')
    expect(slow.exclusions).toEqual([])
    const { messages } = slow
    slow.ms = 0
    await sim.until(feed.stop())
    await sim.runUntil(() => slow.exclusions.length > 0, 1_000)
    expect(slow.exclusions).toEqual(['slow'])
    expect(slow.messages).toBeGreaterThan(messages + 30)
  })

  test.each([
    [false, 1],
    [true, 0],
  ])('is warned unless it listens (%s)', async (listens, expected) => {
    const { sim, groups } = await lanOf('abc', {}, {}, { limits, waiting: () => {}, ...excluding(500) }, 'c')
    if (listens) groups[2].on('rejoining', () => {})
    new SlowReader(sim, groups[2], 50)
    new Feed(groups[0])
    await sim.runUntil(() => groups[2].stats().exclusions > 0, 1_000)
    const warning = expect.stringMatching(/too slowly\. It rejoins by itself\. It may have missed messages/)
    expect(await warningsOf('TUTTI_SLOW_READER')).toEqual(Array(expected).fill(warning))
  })

  test('that returns with its backlog is excluded again, and holds the others up less and less', async () => {
    const { sim, sender, excluded, reader } = await feedOf('abc', 'c', excluding(500))
    reader('c', 200)
    void pace(sim, sender, 2)
    await sim.run(12_000)
    expect(excluded.length).toBeGreaterThan(2)
    expect(new Set(excluded)).toEqual(new Set(['c slow']))
    expect(sender.stats().messagesOut).toBeGreaterThan(0.7 * 6_000)
  })

  test('that skips its backlog and keeps up from then on stays', async () => {
    const { sim, groups, sender, excluded } = await feedOf('abc', 'c', excluding(500))
    let [exclusionsAhead, ms] = [0, 50]
    groups[2].on('rejoining', () => exclusionsAhead++)
    void (async () => {
      for await (const event of groups[2]) {
        if (event.type === 'excluded') [exclusionsAhead, ms] = [exclusionsAhead - 1, 1]
        else if (event.type === 'message' && exclusionsAhead === 0) await sim.sleep(ms)
      }
    })()
    void pace(sim, sender, 2)
    await sim.run(5_000)
    expect([excluded, exclusionsAhead, sender.view.members.length]).toEqual([['c slow'], 0, 3])
  })
})

test('the counts that pass from view to view keep no earlier view in memory', async () => {
  const { sim, sender } = await feedOf('ab', '', excluding(500))
  const first = new WeakRef(sender.view)
  for (let i = 0; i < 5; i++) {
    const guest = await sim.join('orders', { name: `guest${i}`, receive: false, limits })
    await sim.until(guest.leave())
  }
  await new Promise(setImmediate)
  setFlagsFromString('--expose-gc')
  runInNewContext('gc')()
  expect(first.deref()).toBeUndefined()
})
