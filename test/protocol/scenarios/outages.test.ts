import type { Endpoint, Group, JoinOptions } from 'tutti'
import { ReplicatedMap } from 'tutti/map'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { Census } from '../../../src/protocol/membership/quorum/census.js'
import { precedes } from '../../../src/protocol/membership/quorum/precedence.js'
import { SimNetwork } from '../../../src/sim/sim-network.js'
import { hasRelease, importRelease } from '../../compat/release.js'
import { World } from '../../setup/world.js'
import { byTier } from '../../tier.js'
import { allowWarnings, FAULT_WARNINGS } from '../../warnings/warnings.js'
import { total } from './orders.js'
import { Story, viewsOf } from './story.js'

allowWarnings(...FAULT_WARNINGS)

/** A world in which every member opens one map. */
class Shop extends World {
  readonly maps: Record<string, ReplicatedMap<number>> = {}

  /** Starts these servers together, and gives them a second. */
  async open(names: string, options: JoinOptions = {}): Promise<void> {
    for (const name of names) {
      delete this.maps[name]
      void this.spawn(name, options).then(async group => {
        this.maps[name] = await ReplicatedMap.open<number>(group, 'prices')
      })
    }
    await this.run(1_000)
  }

  /** Lets time pass until each of these members has the apples. */
  untilStocked(names: string): Promise<void> {
    return this.runUntil(() => [...names].every(name => this.maps[name]?.get('apples') === 3), 9_000)
  }

  /** The hosts lose power, and are silent until they start again. */
  async powerOff(names: string): Promise<void> {
    for (const name of names) this.crash(name, { isSilent: true })
    await this.run(3_000)
  }

  get reportedLosses(): string[] {
    return this.warnings.filter(line => line.includes('TUTTI_POSSIBLE_LOSS')).map(line => line.split(' ')[0])
  }
}

/** The servers, in this order of seniority, with three apples in their map. w is a witness. */
async function stocked(names: string, common: JoinOptions = {}): Promise<Shop> {
  const shop = new Shop({}, common)
  for (const name of names) await (name === 'w' ? shop.add(name, { witness: true }) : shop.open(name))
  await shop.until(shop.maps[names[0]].set('apples', 3))
  await shop.run(500)
  return shop
}

describe('if the dead voters cannot have decided anything', () => {
  test.each([1, 2, 3])('all survivors continue, and deliver the same messages (%i)', { tags: 'slow' }, seed => {
    const story = new Story({ seed })
    const [a, b] = story.group('a', 'b', 'c', 'd', 'e')
    story.run(1_000)
    const { lineage } = a.engine.view
    story.losing(({ from, to }) => from === 'c' && to === 'a')
    story.member('c').send('c#0:')
    story.run(3)
    for (const name of 'cde') story.crash(name)
    expect(story.untilOne('a', 'b')).toBeLessThan(1_500)
    for (const member of [a, b]) {
      expect(viewsOf(member)).toEqual(['a b'])
      expect(member.log).toContain('c: c#0:')
      expect(member.engine.view.lineage).not.toBe(lineage)
    }
    expect(story.faults).toEqual([])
  })

  test('survivors that have exchanged direct messages before still get the map from each other', {
    tags: 'slow',
  }, async () => {
    const shop = await stocked('ab')
    await shop.open('c', { voter: false })
    const { a, b, c } = shop.groups
    await shop.until(Promise.all([a.tell(c.self, 'hello'), b.tell(c.self, 'hello')]))
    await shop.run(1_000)
    shop.crash('a')
    await shop.runUntil(() => c.view.lineage !== a.view.lineage, 3_000)
    await shop.until(shop.maps.c.set('pears', 4), 2_000)
    expect(Object.fromEntries(shop.maps.c)).toEqual({ apples: 3, pears: 4 })
  })

  test('they continue although a ballot of a survivor has chosen a view that nobody knows', () => {
    const story = new Story()
    const [a] = story.group('a', 'b', 'c', 'd', 'e')
    story.run(1_000)
    story.losing(({ is, from }) => is === 'accepted' && 'cd'.includes(from))
    story.crash('e')
    story.until(() => story.sent.some(({ is, from }) => is === 'accepted' && from === 'd'))
    for (const name of 'cd') story.crash(name)
    story.untilOne('a', 'b')
    expect(viewsOf(a)).toEqual(['a b'])
    expect(story.faults).toEqual([])
  })

  test('they do not wait for a joiner that was invited to the old lineage', { tags: 'slow' }, () => {
    const story = new Story()
    const [a] = story.group('a', 'b', 'c')
    story.run(1_000)
    story.start('d')
    story.until(() => story.sent.some(({ is }) => is === 'willing'))
    for (const name of 'bc') story.crash(name)
    story.untilOne('a', 'd')
    expect(viewsOf(a)[0]).toBe('a')
  })

  test('their direct streams go on, whichever end had opened them', () => {
    const story = new Story()
    const [a, b] = story.group('a', 'b', 'c', 'd', 'e')
    story.run(1_000)
    const connect = story.losing(({ is }) => is === 'tell')
    b.send('before', a)
    for (const name of 'cde') story.crash(name)
    story.untilOne('a', 'b')
    connect()
    a.send('after', b)
    story.run(1_000)
    const told = [a, b].map(({ record }) => record.flatMap(({ event }) => (event.type === 'told' ? event.text() : [])))
    expect(told).toEqual([['before'], ['after']])
  })

  test('followers stay with the last voter, and no loss is reported', { tags: 'slow' }, async () => {
    const shop = await stocked('abcde', { votersMax: 3 })
    const { incarnation } = shop.groups.e.self
    for (const name of 'ab') shop.crash(name)
    await shop.untilOne(...'cde')
    expect(shop.views.e.at(-1)!.change.stayed).toHaveLength(3)
    await shop.until(shop.maps.e.set('pears', 4))
    expect([shop.groups.e.self.incarnation, shop.reportedLosses]).toEqual([incarnation, []])
  })
})

/** A firewall makes all others look dead to these members. Returns a function that removes it. */
function refuseProbesOf(...side: Group[]): () => void {
  const isInside = ({ address }: Endpoint) => side.some(({ self }) => self.endpoint.address === address)
  const { probe } = SimNetwork.prototype
  const firewall = vi.spyOn(SimNetwork.prototype, 'probe').mockImplementation(function (from, to, bytes) {
    if (side.some(({ self }) => self.name === from.process.name) && !isInside(to)) from.process.refuse(to)
    else probe.call(this, from, to, bytes)
  })
  const remove = () => firewall.mockRestore()
  onTestFinished(remove)
  return remove
}

test('a survivor that its old lineage readmits and excludes reports no earlier message as lost', {
  tags: 'slow',
}, async () => {
  const shop = new Shop()
  for (const name of 'abcd') await shop.open(name)
  const { a, c, d } = shop.groups
  const { lineage } = a.view
  const codes: string[] = []
  c.on('lost', (_, { code }) => codes.push(code))
  for (let i = 0; i < 20; i++) {
    await shop.until(c.send(`hello ${i}`))
    await shop.run(5)
  }
  const repairs = [refuseProbesOf(c, d), shop.partition(['c', 'd'])]
  await shop.runUntil(() => c.view.lineage !== lineage && a.view.members.length === 2)
  expect(shop.lastView('c').change.stayed).toHaveLength(2)
  // The old lineage becomes the heavier one.
  await shop.until(shop.maps.a.set('pears', 4))
  for (const repair of repairs) repair()
  await shop.runUntil(() => c.view.lineage === lineage)
  shop.pause('c', 3_000)
  await shop.runUntil(() => shop.logs.c.includes('excluded'))
  await shop.untilOne(...'abcd')
  expect(shop.logs.a).toContain('c: hello 19')
  expect(codes).toEqual([])
})

test('a member that survivors took for dead is not told that its delivered message is lost', async () => {
  const shop = await stocked('abc', { failureTimeoutMs: 3_000 })
  const { b, c } = shop.groups
  const codes: string[] = []
  b.on('lost', (_, { code }) => codes.push(code))
  refuseProbesOf(c)
  const connect = shop.partition(['c'])
  shop.cut('c', 'a')
  await shop.until(b.send('hello'))
  await shop.runUntil(() => c.view.members.length === 1)
  connect()
  await shop.runUntil(() => shop.logs.b.includes('excluded'), 500)
  expect(shop.logs.a).toContain('b: hello')
  expect(codes).toEqual(['ERR_TUTTI_FATE_UNKNOWN'])
})

describe('if the dead voters may have gone on', () => {
  test.each<[JoinOptions, number]>([
    [{}, 5],
    [{ quorumMin: 2 }, 2],
    [{ servers: 5, quorumMin: 3 }, 3],
    [{ servers: 5 }, 5],
  ])(
    'the survivor of five with %j continues once %i processes are there, and says so',
    { tags: 'slow' },
    async (options, needed) => {
      const shop = await stocked('abcde', options)
      await shop.powerOff('bcde')
      // The other hosts come back without their processes.
      await shop.open('bcde', { voter: false })
      const returning = 'vwxy'.slice(0, needed - 1)
      await shop.open(returning.slice(1))
      await shop.run(3_000)
      expect(shop.waits.a).toMatchObject({ reason: 'no-quorum', members: [...'bcde'] })
      expect(shop.waits.a.remedy).toContain(`Once ${needed} members are running, the group continues`)
      expect(shop.waits.a.remedy).toContain('run `tutti reform`')
      expect(shop.waits.b.remedy).toBe(shop.waits.a.remedy)
      await shop.open(returning[0])
      await shop.untilStocked(`${returning}bcde`)
      expect(shop.reportedLosses).toEqual(['a'])
    },
  )

  test('a client whose servers have exited on its own host is told only to start them', async () => {
    const shop = new Shop({}, { servers: 3 })
    const { open } = SimNetwork.prototype
    const oneHost = vi.spyOn(SimNetwork.prototype, 'open').mockImplementation(function (process, address) {
      if (process.name !== 'a') shop.shareAddress(process.name, 'a')
      return open.call(this, process, address)
    })
    onTestFinished(() => oneHost.mockRestore())
    await shop.open('abc')
    await shop.open('x', { voter: false })
    for (const name of 'abc') shop.crash(name)
    const writing = shop.maps.x.set('pears', 4).catch(() => {})
    await shop.run(4_000)
    expect(shop.waits.x.remedy).toMatch(/have exited, so start them again$/)
    await shop.open('abc')
    await shop.until(writing)
  })

  test('the group waits for a silent host, and names it', { tags: 'slow' }, async () => {
    const shop = await stocked('abc', { servers: 3 })
    await shop.powerOff('bc')
    await shop.open('bd')
    await shop.run(5_000)
    for (const name of 'abd') expect(shop.waits[name].remedy).toContain('cannot tell whether c is still running')
    expect(shop.reportedLosses).toEqual([])
  })

  test('a process with the name of a silent voter proves nothing', () => {
    const story = new Story()
    const [, b] = story.group('a', 'b')
    story.vanishes('a')
    story.start('a')
    story.run(5_000)
    expect(b.view).toBe('a b')
  })

  test('a follower continues, and counts the others', { tags: 'slow' }, async () => {
    const shop = await stocked('abcdef', { votersMax: 3 })
    await shop.powerOff('abc')
    await shop.open('abc')
    await shop.untilStocked('abc')
    await shop.runUntil(() => shop.groups.f.view.members.length === 6, 3_000)
    expect(shop.reportedLosses).toEqual(['d'])
  })

  test('the survivor of a later view continues, not the senior', { tags: 'slow' }, async () => {
    const shop = await stocked('abcde', { quorumMin: 2 })
    const connect = shop.partition(['a'])
    // The senior is the sequencer, and so delivers more messages than the others.
    for (let i = 0; i < 100; i++) shop.groups.a.send('plums', { order: 'total' }).catch(() => {})
    await shop.runUntil(() => shop.groups.b.view.members.length === 4)
    await shop.open('f')
    await shop.until(shop.maps.b.set('pears', 4))
    await shop.powerOff('bcde')
    connect()
    await shop.open('bcde')
    await shop.untilStocked('bcde')
    await shop.runUntil(() => shop.maps.a.get('pears') === 4, 5_000)
    // a reports the messages that only it has delivered.
    expect(shop.reportedLosses).toEqual(['f', 'a'])
  })

  test('of two survivors of one view, the one that has delivered more continues', () => {
    const story = new Story()
    const [a, b] = story.group('a', 'b', 'c', 'd', 'e')
    story.run(1_000)
    const connect = story.split('b')
    a.send('a#0:', null, total)
    story.run(20)
    for (const name of 'ade') story.vanishes(name)
    story.run(3_000)
    for (const name of 'ade') story.crash(name)
    connect()
    story.losing(({ is, to }) => is === 'data' && to === 'b', 1_500)
    story.start('a', 'd', 'e')
    story.until(() => viewsOf(b).length > 0)
    expect(viewsOf(b)[0]).toMatch(/^c /)
  })

  test('servers that have founded a lighter lineage count, and get the state', { tags: 'slow' }, async () => {
    const shop = await stocked('abc')
    await shop.powerOff('bc')
    const connect = shop.partition(['a'])
    await shop.open('bc')
    await shop.until(shop.maps.b.set('pears', 4))
    connect()
    await shop.untilStocked('bc')
  })

  test('a server that has restarted with a late network does not begin anew with the next one', async () => {
    const shop = await stocked('abc', { servers: 3 })
    await shop.powerOff('bc')
    const connect = shop.partition(['b'])
    await shop.open('b')
    connect()
    await shop.run(3_000)
    expect(shop.waits.b).toMatchObject({ reason: 'no-quorum' })
    const map = await shop.until(shop.spawn('c').then(group => ReplicatedMap.open<number>(group, 'prices')))
    await shop.until(map.set('pears', 4))
    await shop.untilStocked('ab')
    expect(Object.fromEntries(map)).toEqual({ apples: 3, pears: 4 })
    await shop.run(1_000)
    expect(shop.check()).toEqual([])
  })

  test('a witness continues for the first server, even one that has moved to another host', {
    tags: 'slow',
  }, async () => {
    const shop = await stocked('abw')
    await shop.leave('b')
    await shop.powerOff('a')
    const moved = shop
      .launch('elsewhere', 'orders', { name: 'a', quorumMin: 1 })
      .then(group => ReplicatedMap.open(group, 'prices'))
    expect((await shop.until(moved)).get('apples')).toBe(3)
  })

  test('a witness does not wait for the second server', { tags: 'slow' }, async () => {
    const shop = await stocked('abw')
    await shop.powerOff('ab')
    await shop.open('b', { voter: false })
    await shop.open('a')
    await shop.untilStocked('a')
  })
})

test('a joiner that has entered another lineage counts once', () => {
  const census = new Census()
  const [b, c] = [1, 2].map(port => ({ address: '10.0.0.1', port }))
  for (const from of [b, c]) census.add(from, { size: 1, isOutsider: true }, 0)
  census.add(b, { size: 2, isOutsider: true }, 100)
  expect([census.count([], 200), census.count([], 2_000)]).toEqual([2, 0])
})

describe('a server that restarts beside an excluded member, with no stated size,', () => {
  /** c is excluded, and the others stop before it is back. */
  async function orphaned(seed: number): Promise<Shop> {
    const shop = await stocked('abc')
    shop.groups.c.once('rejoining', () => {
      for (const name of 'ab') shop.crash(name)
    })
    shop.pause('c', 2_000)
    await shop.run(6_000 + 97 * seed)
    return shop
  }

  test.each(byTier([1, 2], [1, 2, 3, 4, 5, 6]))('gets its map, although it writes at once (%i)', async seed => {
    const shop = await orphaned(seed)
    const write = async () => {
      const map = await ReplicatedMap.open<number>(await shop.spawn('a'), 'prices')
      await map.set('pears', 4)
      return map
    }
    const map = await shop.until(write(), 1_000)
    await shop.run(1_000)
    for (const copy of [map, shop.maps.c]) expect(Object.fromEntries(copy)).toEqual({ apples: 3, pears: 4 })
  })

  test('goes on alone if that member stops meanwhile', { tags: 'slow' }, async () => {
    const shop = await orphaned(1)
    const joining = shop.spawn('a')
    await shop.run(250)
    shop.crash('c', { isSilent: true })
    expect((await shop.until(joining, 1_500)).view.members.map(({ name }) => name)).toEqual(['a'])
  })
})

test('a client among the followers lets the servers begin anew, and gives them its map', { tags: 'slow' }, async () => {
  const options = { servers: 3, votersMax: 3 }
  const shop = await stocked('abc', options)
  await shop.open('d', { voter: false })
  for (const name of 'abc') shop.crash(name)
  await shop.open('abc', options)
  await shop.untilStocked('abcd')
  await shop.until(shop.maps.d.set('pears', 4))
  expect(shop.groups.d.view.members).toHaveLength(4)
})

describe('a provisional lineage', () => {
  test('grants no lease and confirms no write for an excluded member, which can re-form it', async () => {
    const shop = await stocked('abcde', { expect: 3 })
    shop.crash('e')
    shop.groups.d.once('rejoining', () => shop.partition(['d', 'e']))
    shop.pause('d', 2_000)
    await shop.run(2_500)
    await shop.open('e')
    let isConfirmed = false
    void shop.maps.d.set('pears', 4).then(() => (isConfirmed = true))
    await shop.run(4_000)
    expect(shop.groups.d.view.members.map(({ name }) => name)).toEqual(['d', 'e'])
    expect([isConfirmed, shop.groups.d.hasQuorum, shop.groups.d.leader]).toEqual([false, false, undefined])
    expect(shop.waits.d).toMatchObject({ call: 'send', reason: 'members' })
    shop.groups.d.reform()
    await shop.runUntil(() => isConfirmed, 3_000)
  })

  test.each([
    ['is silent for a moment', 'a', 'c', 200],
    ['sends beacons, and misses its requests', 'c', 'a', 3_000],
  ])('gets no excluded member whose own coordinator %s', async (_, from, to, cutMs) => {
    const shop = await stocked('abcd', { quorumMin: 2 })
    await shop.powerOff('d')
    const connect = shop.partition(['d'])
    await shop.open('d')
    shop.groups.c.once('rejoining', () => {
      connect()
      for (const name of 'ab')
        for (const [x, y] of [
          [name, 'd'],
          ['d', name],
        ])
          shop.cut(x, y)
      shop.at(shop.nowMs + cutMs, shop.cut(from, to))
    })
    shop.pause('c', 2_000)
    await shop.run(8_000)
    expect(shop.groups.a.view.members.map(({ name }) => name)).toEqual(['a', 'b', 'c'])
    expect(shop.groups.d.view.members.map(({ name }) => name)).toEqual(['d'])
  })

  test.each<JoinOptions>([{ voter: false }, {}])(
    'of an empty log keeps out a client with %j',
    { tags: 'slow' },
    async client => {
      const shop = new Shop()
      const server = (dir: string) => ({ expect: 2, quorumMin: 2, log: { dir } })
      await shop.open('abc', server('old'))
      await shop.until(shop.maps.a.set('apples', 3))
      await shop.powerOff('c')
      const connect = shop.partition(['c', 't'])
      await shop.open('c', server('new'))
      await shop.open('t', client)
      await shop.run(2_000)
      expect(shop.waits.t).toMatchObject({
        reason: 'members',
        remedy: expect.stringContaining('Start the other servers'),
      })
      connect()
      await shop.untilStocked('ct')
    },
  )

  test('in a log is established by a restart with a lower expect', async () => {
    const shop = new Shop({}, { log: { dir: 'log' } })
    await shop.open('a', { expect: 3 })
    shop.crash('a')
    await shop.open('a')
    await shop.runUntil(() => shop.leaders.includes('a'), 3_000)
  })
})

test('a client that has heard the group does not blame the firewall when all servers have stopped since', {
  tags: 'slow',
}, async () => {
  const shop = await stocked('ab', { servers: 2 })
  await shop.powerOff('a')
  await shop.open('t', { voter: false })
  await shop.powerOff('b')
  await shop.run(3_000)
  expect(shop.waits.t.reason).toBe('search')
})

describe('in a merge', () => {
  /** c restarts behind a partition, and changes the map. */
  async function restartAlone(shop: Shop): Promise<() => void> {
    const connect = shop.partition(['c'])
    await shop.open('c')
    await shop.until(shop.maps.c.set('pears', 4))
    return connect
  }

  test('members without a quorum stay away from a lighter lineage', { tags: 'slow' }, async () => {
    const shop = await stocked('abc')
    const connectB = shop.partition(['b'])
    await shop.powerOff('c')
    ;(await restartAlone(shop))()
    await shop.run(3_000)
    connectB()
    await shop.untilStocked('abc')
  })

  test('weight outlasts the members, and outranks voters', async () => {
    const shop = await stocked('abc')
    for (const name of 'bc') await shop.leave(name)
    const connect = shop.partition(['a'])
    await shop.open('bc')
    await shop.until(shop.maps.b.set('pears', 4))
    connect()
    await shop.untilStocked('abc')
  })

  test('weight outranks forks', { tags: 'slow' }, async () => {
    const shop = await stocked('abc', { partition: 'continue' })
    shop.partition(['a'], ['b'], ['c'])
    await shop.run(4_000)
    shop.heal()
    await shop.untilOne(...'abc')
    await shop.powerOff('c')
    ;(await restartAlone(shop))()
    await shop.untilStocked('abc')
  })

  test('a side is not heavier for a first change that it has applied alone', async () => {
    const shop = new Shop({}, { partition: 'continue' })
    for (const name of 'abc') await shop.open(name)
    const sales = await shop.until(shop.groups.a.replicate('sales', { initial: () => 0, apply: (n: number) => n + 1 }))
    const connect = shop.partition(['a'])
    sales.send(1, { safe: false }).catch(() => {})
    await shop.run(4_000)
    connect()
    await shop.untilOne(...'abc')
    expect(shop.groups.a.view.primary).toBe(true)
  })

  test('weight counts only if both sides state it', () => {
    const heavy = { lineage: '1', origin: '1', forks: 0, substance: { voters: 1, weight: 3, confirms: true } }
    const older = { lineage: '2', origin: '2', forks: 0, substance: { voters: 2 } }
    expect([precedes(heavy, older), precedes(older, heavy)]).toEqual([false, true])
  })

  test('the changes of a majority outrank weight', async () => {
    const shop = await stocked('abc', { servers: 3, quorumMin: 2 })
    for (const name of 'bc') await shop.leave(name)
    const connect = shop.partition(['a'])
    await shop.open('bc')
    await shop.until(shop.maps.b.set('pears', 4))
    connect()
    await shop.runUntil(() => shop.maps.a.get('pears') === 4, 5_000)
  })

  test('a re-formed group has the weight that the other survivors ask for', { tags: 'slow' }, async () => {
    const shop = await stocked('abcde')
    await shop.powerOff('cde')
    shop.groups.b.reform()
    await shop.untilOne('a', 'b')
  })

  test('logs with messages outrank a group without logs, which cannot refuse them', async () => {
    const shop = await stocked('a', { log: { dir: 'log' } })
    await shop.powerOff('a')
    await shop.open('xy', { log: undefined })
    await shop.until(shop.maps.x.set('pears', 4))
    await shop.open('a')
    await shop.untilStocked('axy')
  })
})

describe.runIf(hasRelease())('a survivor of the previous release', { tags: 'slow' }, () => {
  test.each([false, true])('is in the next group; the hosts were silent at first: %s', async isSilent => {
    const { openGroup } = await importRelease<typeof import('tutti')>('tutti')
    const world = new World()
    for (const name of 'aocde') await world.add(name, {}, name === 'o' ? openGroup : undefined)
    for (const name of 'cde') world.crash(name, { isSilent })
    await world.run(3_000)
    const returning = isSilent ? [...'cde'] : []
    for (const name of returning) await world.add(name)
    await world.untilOne('a', 'o', ...returning)
    const told = world.groups.o.channel('tells')
    const received = new Promise(resolve => told.once('told', resolve))
    void world.groups.a.channel('tells').tell(world.groups.o.self, 'hello')
    await world.until(received)
  })
})

test('a survivor does not wait for more processes beside a lighter group that runs', async () => {
  const shop = await stocked('abc')
  await shop.powerOff('ab')
  const heal = shop.partition(['c'])
  await shop.open('a')
  await shop.until(shop.maps.a.set('pears', 4))
  await shop.open('b')
  shop.crash('b')
  await shop.run(2_000)
  heal()
  await shop.untilStocked('ac')
  expect(shop.reportedLosses).toEqual(['c'])
})

test('a survivor follows another one into a lighter lineage that has confirmed writes', { tags: 'slow' }, async () => {
  const shop = await stocked('abcde', { quorumMin: 2 })
  await shop.powerOff('abc')
  const connectD = shop.partition(['d'])
  const connectE = shop.partition(['e'])
  await shop.open('abc')
  await shop.until(shop.maps.a.set('pears', 4))
  shop.groups.d.reform()
  connectD()
  await shop.untilOne(...'abcd')
  connectE()
  await shop.untilOne(...'abcde')
  await shop.runUntil(() => shop.maps.e.get('pears') === 4, 1_000)
})
