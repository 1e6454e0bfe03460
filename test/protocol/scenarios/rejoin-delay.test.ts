import type { JoinOptions } from 'tutti'
import { ReplicatedMap } from 'tutti/map'
import { SeededRandom } from 'tutti/sim'
import { describe, expect, test } from 'vitest'
import { World } from '../../setup/world.js'
import { allowWarnings } from '../../warnings/warnings.js'

allowWarnings('TUTTI_DEGRADED')

const LOGS = { log: { dir: 'log' } }
const MAJORITY = { ...LOGS, confirm: 'majority' } as const
const CLIENT = { voter: false, servers: undefined, log: undefined, confirm: undefined }

/** The servers a, b and c, in order of seniority. */
class Shop extends World {
  static async open(options: JoinOptions = {}): Promise<Shop> {
    const shop = new Shop({ seed: 1 }, { servers: 3, ...options })
    for (const name of 'abc') await shop.add(name)
    await shop.untilOne('a', 'b', 'c')
    return shop
  }

  has(name: string): boolean {
    return this.groups.a.view.members.some(member => member.name === name)
  }

  async stall(name: string): Promise<void> {
    this.pause(name, 1_000)
    await this.run(1_000)
    expect(this.has(name)).toBe(false)
  }

  /** The whole seconds until an excluded member is back. */
  async absence(name: string): Promise<number> {
    const fromMs = this.nowMs
    await this.runUntil(() => this.has(name))
    return Math.floor((this.nowMs - fromMs) / 1_000)
  }

  /** Stalls a member after each of these times in the group, and returns its absences. */
  async absences(name: string, staysMs: readonly number[]): Promise<number[]> {
    const seconds: number[] = []
    for (const ms of staysMs) {
      await this.run(ms)
      await this.stall(name)
      seconds.push(await this.absence(name))
    }
    return seconds
  }

  /** Leaves a member with 7 s of its delay to go. */
  async delay(name: string): Promise<void> {
    await this.absences(name, [200, 200, 200, 200])
    await this.run(200)
    await this.stall(name)
    await this.run(1_000)
  }

  async map(name: string): Promise<ReplicatedMap<number>> {
    await this.runUntil(() => name in this.groups)
    return this.until(ReplicatedMap.open<number>(this.groups[name], 'prices'))
  }
}

describe('the delay before an excluded member rejoins', () => {
  test('grows with frequent stalls, and starts over after 10 s in the group', async () => {
    const shop = await Shop.open()
    expect(await shop.absences('c', [0, 200, 9_000, 10_000])).toEqual([0, 1, 2, 0])
  })

  test('keeps growing if the network causes the exclusions', { tags: 'slow' }, async () => {
    const shop = await Shop.open()
    await shop.absences('c', [0, 200])
    await shop.run(15_000)
    const heal = shop.partition(['c'])
    await shop.runUntil(() => !shop.has('c'))
    heal()
    expect(await shop.absence('c')).toBe(2)
  })

  test.each([
    ['a stalled client if a majority confirms', MAJORITY, 'client'],
    ['a stalled client if all members confirm', LOGS, 'client'],
    ['a stalled server if a majority confirms', MAJORITY, 'c'],
  ])('applies to %s', { tags: 'slow' }, async (_, options, name) => {
    const shop = await Shop.open(options)
    await shop.add('client', CLIENT)
    expect(await shop.absences(name, [500, 500, 500])).toEqual([0, 1, 2])
  })

  test("keeps clients that stall often from holding up another one's writes", { tags: 'soak' }, async () => {
    allowWarnings('TUTTI_EXCLUDED')
    const shop = await Shop.open(MAJORITY)
    const busy = ['w', 'x', 'y', 'z']
    for (const name of ['healthy', ...busy]) await shop.add(name, CLIENT)
    const [map] = await Promise.all(['healthy', ...'abc'].map(name => shop.map(name)))
    const random = new SeededRandom(1)
    const keepStalling = async (name: string) => {
      for (;;) {
        await shop.sleep(random.between(2_000, 4_000))
        shop.pause(name, 1_000)
      }
    }
    for (const name of busy) void keepStalling(name)
    await shop.run(30_000)
    let blockedMs = 0
    for (const endMs = shop.nowMs + 40_000; shop.nowMs < endMs; await shop.run(100)) {
      const fromMs = shop.nowMs
      await shop.until(map.set('tea', fromMs))
      if (shop.nowMs - fromMs > 100) blockedMs += shop.nowMs - fromMs
    }
    expect(blockedMs).toBeLessThan(0.04 * 40_000)
  })
})

describe('during that delay', () => {
  test('a server returns to a minority that a silent crash has left', async () => {
    const shop = await Shop.open()
    const map = await shop.map('a')
    await shop.delay('c')
    shop.crash('b', { isSilent: true })
    await shop.until(map.set('tea', 3), 4_000)
    expect(shop.has('c')).toBe(true)
  })

  const failures = {
    'is killed': (shop: Shop, name: string) => shop.crash(name),
    'loses its host': (shop: Shop, name: string) => shop.crash(name, { isSilent: true }),
    leaves: (shop: Shop, name: string) => shop.leave(name),
  }
  test.each([
    ['a', 'is killed', 'without'],
    ['b', 'is killed', 'without'],
    ['a', 'leaves', 'without'],
    ['a', 'loses its host', 'with'],
    ['b', 'leaves', 'with'],
  ] as const)('writes soon resume if %s %s, %s logs', { tags: 'slow' }, async (name, failure, logs) => {
    const shop = await Shop.open(logs === 'with' ? LOGS : { quorumMin: 2 })
    const map = await shop.map('c')
    await shop.delay('c')
    await failures[failure](shop, name)
    await shop.until(map.set('tea', 3), 4_000)
    expect(map.get('tea')).toBe(3)
  })

  test('a server learns whom a group without a quorum waits for', { tags: 'slow' }, async () => {
    const shop = await Shop.open()
    const map = await shop.map('c')
    await shop.delay('c')
    shop.crash('a', { isSilent: true })
    await shop.run(3_000)
    void map.set('tea', 3)
    await shop.run(3_500)
    expect(shop.waits.c).toMatchObject({ reason: 'no-quorum', members: ['a'] })
  })

  test.each([
    ['one', 'a', { quorumMin: 2 }],
    ['one, with `expect`', 'a', { servers: undefined, expect: 2, quorumMin: 1 }],
    ['both', 'ab', {}],
  ])('a server brings the last copy to restarted servers: %s', { tags: 'slow' }, async (_, names, options) => {
    allowWarnings('TUTTI_POSSIBLE_LOSS')
    const shop = await Shop.open(options)
    await shop.until((await shop.map('c')).set('tea', 3))
    await shop.delay('c')
    for (const name of 'ab') shop.crash(name)
    // A lone server founds its group while the last beacon still counts.
    if (names.length > 1) await shop.run(1_000)
    for (const name of names) void shop.spawn(name)
    await shop.runUntil(() => 'a' in shop.groups, 4_000)
    expect((await shop.map('a')).get('tea')).toBe(3)
  })

  test('a client stays out of a minority, which it cannot help', { tags: 'slow' }, async () => {
    const shop = await Shop.open()
    await shop.add('client', CLIENT)
    await shop.delay('client')
    for (const name of 'bc') await shop.leave(name)
    expect(await shop.absence('client')).toBeGreaterThanOrEqual(6)
  })

  test('a server stays out of a working group, although it hears a stray process', { tags: 'slow' }, async () => {
    const shop = await Shop.open()
    await shop.delay('c')
    for (const name of 'ab') {
      shop.cut(name, 'stray')
      shop.cut('stray', name)
    }
    void shop.spawn('stray')
    expect(await shop.absence('c')).toBeGreaterThanOrEqual(6)
  })
})
