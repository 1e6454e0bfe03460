import type { JoinOptions } from 'tutti'
import { describe, expect, test } from 'vitest'
import { LoggedWorld } from '../../setup/logged-world.js'
import { SMALL_WINDOW } from '../../setup/world.js'
import { allowWarnings, guardedLogger } from '../../warnings/warnings.js'

allowWarnings('TUTTI_DISK')

type Fault = 'hung' | 'hung in its syncs' | 'full'

const OPTIONS = { quorumMin: { quorumMin: 2 }, servers: { servers: 3 } } satisfies Record<string, JoinOptions>

/** Members with logs, and what each of them has reported. */
class Servers extends LoggedWorld {
  readonly texts: Record<string, string[]> = {}
  readonly reports: Record<string, string[]> = {}
  readonly remedies: Record<string, string[]> = {}
  #sent = 0

  constructor() {
    super({ packetBytes: 1_400 })
  }

  /** Starts them in the order of seniority. */
  async open(names: string, options: JoinOptions = {}): Promise<this> {
    const started = []
    for (const name of names) {
      const remedies: string[] = []
      this.remedies[name] = remedies
      const waiting: JoinOptions['waiting'] = ({ reason, members }) => remedies.push(`${reason} ${members}`)
      started.push(this.spawn(name, { packetBytes: 1_400, limits: SMALL_WINDOW, ...options, waiting }))
      await this.run(400)
    }
    for (const { group, texts } of await Promise.all(started)) {
      const { name } = group.self
      const reports: string[] = []
      group.on('disk', fault => reports.push(`disk ${fault}`))
      group.on('rejoining', (_, reason) => reports.push(`excluded ${reason}`))
      group.on('left', () => reports.push('left'))
      this.groups[name] = group
      this.texts[name] = texts
      this.reports[name] = reports
    }
    await this.run(2_000)
    return this
  }

  break(name: string, fault: Fault): void {
    const disk = this.disk(name, 'log')
    if (fault === 'hung') disk.hang()
    else if (fault === 'full') disk.bytesMax = [...disk.files.values()].reduce((sum, { length }) => sum + length, 0)
    else disk.stalling = 'sync'
  }

  repair(name: string): void {
    const disk = this.disk(name, 'log')
    disk.resume()
    disk.bytesMax = Number.POSITIVE_INFINITY
  }

  /** Sends more than a window and a disk's reserve hold. */
  async write(name: string, count = 25): Promise<void> {
    for (let i = 0; i < count; i++) await this.groups[name].send(`${this.#sent++}`.padEnd(4_000), { durable: true })
  }

  members(name: string): string {
    return this.groups[name].view.members
      .map(member => member.name)
      .sort()
      .join('')
  }

  /** Resolves when each of them has received every message, in order. */
  async expectAllMessages(names: string): Promise<void> {
    await this.runUntil(() => [...names].every(name => this.texts[name].length >= this.#sent))
    for (const name of names) expect(this.texts[name].map(Number)).toEqual([...Array(this.#sent).keys()])
  }
}

describe.each(['quorumMin', 'servers'] as const)('three servers with %s', { tags: 'slow' }, option => {
  const three = () => new Servers().open('abc', OPTIONS[option])

  test.each([
    ['hung', 'a'],
    ['full', 'c'],
  ] as const)('go on without a %s disk at %s, whose member returns with it', async (fault, name) => {
    const world = await three()
    world.break(name, fault)
    await world.until(world.write('b'), 8_000)
    await world.run(4_000)
    expect(world.members('b')).toBe('abc'.replace(name, ''))
    expect(world.reports[name]).toEqual([`disk ${fault}`, 'excluded disk'])
    expect(world.remedies[name].at(-1)).toBe(`log ${name}`)
    expect(world.groups[name].stats().diskFault).toBe(fault)
    expect(world.groups[name].survey()).toMatchObject({ diskFault: fault, waiting: { reason: 'log', members: [name] } })
    expect(world.groups.b.stats()).toMatchObject({ diskFault: null, awaitedDisks: [] })

    world.repair(name)
    await world.runUntil(() => world.members('b') === 'abc', 3_000)
    await world.expectAllMessages('abc')
    expect(world.reports[name]).toEqual([`disk ${fault}`, 'excluded disk', 'disk null'])
  })

  test('go on without a disk that only fails to sync', async () => {
    const world = await three()
    world.break('c', 'hung in its syncs')
    await world.until(world.write('a'), 8_000)
    await world.runUntil(() => world.members('a') === 'ab', 8_000)
  })

  test.each(['hung', 'full'] as const)('wait for two %s disks, say so, and go on when one works', async fault => {
    const world = await three()
    world.break('b', fault)
    world.break('c', fault)
    const written = world.write('a')
    // Longer than a log that nobody watches waits for room.
    await world.run(fault === 'full' ? 35_000 : 8_000)
    expect(world.members('a')).toBe('abc')
    for (const name of 'abc') expect(world.groups[name].stats().awaitedDisks).toEqual(['b', 'c'])
    expect(world.remedies.a.at(-1)).toBe('log b,c')
    expect(world.groups.a.survey().waiting).toEqual({ reason: 'log', members: ['b', 'c'] })

    world.repair('b')
    await world.until(written, 5_000)
    await world.runUntil(() => world.members('a') === 'ab', 5_000)
    expect(world.reports.b).toEqual([`disk ${fault}`, 'disk null'])
    expect(world.groups.a.stats().awaitedDisks).toEqual([])
  })

  test('keep their view if all disks stall together', async () => {
    const world = await new Servers().open('ab', { ...OPTIONS[option], servers: undefined, log: { dir: 'log' } })
    await world.open('c', { ...OPTIONS[option], log: { dir: 'log', timeoutMs: 2_000 } })
    const { id } = world.groups.a.view
    for (const name of 'abc') world.break(name, 'hung')
    await world.until(world.groups.a.send('plain', { durable: false }))
    await world.run(4_000)
    await world.until(world.groups.a.send('plain', { durable: false }), 100)
    for (const name of 'cba') world.repair(name)
    await world.run(5_000)
    expect(world.groups.a.view.id).toBe(id)
  })

  test('restart without a hung server if one of their view returns', async () => {
    const world = await three()
    await world.until(world.write('a', 1))
    await world.run(100)
    world.break('b', 'hung')
    world.crash('c')
    await world.run(8_000)
    const { group } = await world.until(world.spawn('c', { ...OPTIONS[option], packetBytes: 1_400 }), 8_000)
    await world.until(group.send('again', { durable: true }), 1_000)
    await world.runUntil(() => world.members('a') === 'ac', 1_000)
    world.repair('b')
    await world.runUntil(() => world.texts.b.includes('again'), 5_000)
  })

  test('keep a hung server while another one is down', async () => {
    const world = await three()
    world.crash('b')
    await world.runUntil(() => world.members('a') === 'ac')
    world.break('c', 'hung')
    const written = world.write('a')
    await world.run(8_000)
    expect(world.groups.a.stats().awaitedDisks).toEqual(['c'])
    world.repair('c')
    await world.until(written, 5_000)
    expect(world.reports.c).toEqual(['disk hung', 'disk null'])
  })

  test('restart without the best log if its disk hangs', async () => {
    const world = await three()
    await world.until(world.write('a', 1))
    world.stall('write', 'a', 'b')
    await world.until(world.groups.c.send('unconfirmed', { durable: false }))
    await world.run(100)
    world.cutPower('a', 'b')
    world.crash('c')
    world.spawn('c', { ...OPTIONS[option], logger: guardedLogger() }).catch(() => {})
    await world.run(500)
    world.break('c', 'hung')
    const fromMs = world.nowMs
    await world.open('ab', OPTIONS[option])
    await world.until(world.write('a', 1))
    // c falls silent after `log.timeoutMs`. Otherwise a and b would also wait for its ballot and its turn to expire.
    expect(world.nowMs - fromMs).toBeLessThan(12_000)
  })
})

describe('with seats', { tags: 'slow' }, () => {
  test.each([
    ['hung', 'a'],
    ['full', 'c'],
  ] as const)('a server that returns takes the place of a %s disk at %s', async (fault, name) => {
    const world = await new Servers().open('abc', OPTIONS.servers)
    const other = name === 'a' ? 'c' : 'a'
    world.crash('b')
    await world.runUntil(() => world.members(other) === 'ac')
    world.break(name, fault)
    world.write(other).catch(() => {})
    await world.runUntil(() => world.groups[other].stats().awaitedDisks.length > 0)
    const { group } = await world.spawn('b', { ...OPTIONS.servers, packetBytes: 1_400 })
    await world.until(group.send('again', { durable: true }), 3_000)
    await world.runUntil(() => world.reports[name].length === 2, 1_000)
    expect(world.reports[name]).toEqual([`disk ${fault}`, 'excluded disk'])
    world.repair(name)
    await world.runUntil(() => world.texts[name].includes('again'), 5_000)
  })

  test.each(['a', 'c'])('a joiner gets the log although the disk of %s hangs from its admission on', async name => {
    const world = await new Servers().open('abc', OPTIONS.servers)
    world.crash('b')
    await world.until(world.write('a'))
    world.groups[name].once('view', () => world.break(name, 'hung'))
    const { group } = await world.spawn('b', { ...OPTIONS.servers, packetBytes: 1_400 })
    await world.until(group.send('again', { durable: true }), 3_000)
  })
})

describe('a slow disk under load', { tags: 'slow' }, () => {
  test('stays if its calls end in time, however long their queue is', async () => {
    const world = await new Servers().open('abc', OPTIONS.quorumMin)
    world.disk('c', 'log').delayMs = 3_000
    await world.until(world.write('a', 12), 600_000)
    await world.run(10_000)
    expect(world.reports.c).toEqual([])
  })

  test('steps out once if its calls take too long, and then gets more time', async () => {
    const world = await new Servers().open('abc', OPTIONS.quorumMin)
    world.disk('c', 'log').delayMs = 7_000
    for (let round = 0; round < 3; round++) {
      await world.until(world.write('a', 1))
      await world.run(20_000)
    }
    expect(world.reports.c).toEqual(['disk hung', 'excluded disk', 'disk null'])
    expect(world.members('a')).toBe('abc')
  })
})

describe('a member whose disk has no room for the checkpoint of the others', { tags: 'slow' }, () => {
  /** c returns to a group that has trimmed its log. */
  async function returned(): Promise<Servers> {
    const world = await new Servers().open('abc', { servers: 3 })
    world.pause('c', 6_000)
    world.break('c', 'full')
    // Its own records still fit.
    world.disk('c', 'log').bytesMax += 100_000
    for (let i = 0; i < 3; i++) {
      await world.until(world.write('a'))
      await world.until(Promise.all([...'ab'].map(name => world.groups[name].checkpoint())))
    }
    await world.run(15_000)
    return world
  }

  test('steps out, and returns when it has', async () => {
    const world = await returned()
    expect([world.members('a'), world.groups.c.stats().diskFault]).toEqual(['ab', 'full'])
    world.repair('c')
    await world.runUntil(() => world.members('a') === 'abc', 5_000)
    await world.expectAllMessages('abc')
    expect(world.reports.c).not.toContain('left')
  })

  test('can leave', async () => {
    const world = await returned()
    await world.until(world.groups.c.leave(), 5_000)
    expect([...world.disk('c', 'log').files.keys()].filter(name => name.endsWith('.tmp'))).toEqual([])
  })
})

test('a follower with a hung disk steps out', { tags: 'slow' }, async () => {
  const world = await new Servers().open('abcd', { votersMax: 3 })
  expect(world.groups.d.self.voter).toBe(false)
  world.break('d', 'hung')
  await world.until(world.write('a'), 8_000)
  await world.runUntil(() => world.members('a') === 'abc', 8_000)
  world.repair('d')
  await world.expectAllMessages('abcd')
})

test('with `log.timeoutMs: Infinity` the member stays', { tags: 'slow' }, async () => {
  const world = await new Servers().open('abc', { log: { dir: 'log', timeoutMs: Number.POSITIVE_INFINITY } })
  world.break('c', 'hung')
  expect(await world.isPending(world.write('a'))).toBe(true)
  await world.run(5_000)
  expect(world.members('a')).toBe('abc')
})

test.each([0, 999, 1.5, '5kB'])('`log.timeoutMs: %j` is refused', async timeoutMs => {
  const joining = new LoggedWorld().spawn('a', { log: { dir: 'log', timeoutMs: timeoutMs as number } })
  await expect(joining).rejects.toThrow('log.timeoutMs must be a whole number from 1000 to 3600000')
})

test('`leave` ends although the disk hangs', { tags: 'slow' }, async () => {
  const world = await new Servers().open('abc')
  world.break('c', 'hung')
  await expect(world.until(world.groups.c.leave(), 8_000)).rejects.toMatchObject({ code: 'ERR_TUTTI_LOG' })
  expect(world.members('a')).toBe('ab')
  expect(world.reports.c).toEqual(['left'])
})

test('a joiner is told whose disks its view waits for', { tags: 'slow' }, async () => {
  const servers = await new Servers().open('abcd', { servers: 4 })
  for (const name of 'ab') servers.disk(name, 'log').hang()
  void servers.groups.c.send('one', { durable: true })
  await servers.run(7_000)
  const reports: (readonly string[])[] = []
  const joining = servers.join('orders', { name: 'e', waiting: ({ members }) => reports.push(members) })
  await servers.run(5_000)
  expect(reports.at(-1)).toEqual(['a', 'b'])
  for (const name of 'ab') servers.disk(name, 'log').resume()
  await joining
})
