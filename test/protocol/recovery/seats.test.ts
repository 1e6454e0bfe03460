import { beforeEach, describe, expect, test } from 'vitest'
import { namesIn, SeatedWorld, votersIn } from '../../setup/logged-world.js'
import { allowWarnings } from '../../warnings/warnings.js'

let world: SeatedWorld
beforeEach(() => {
  world = new SeatedWorld()
})

describe('the first founding', () => {
  test('needs all servers, and says so (S6)', async () => {
    const joins = [world.spawn('a'), world.spawn('b')]
    expect(await world.isPending(Promise.race(joins))).toBe(true)
    expect(world.waits.a).toMatchObject({ call: 'join', reason: 'members' })
    expect(world.waits.a.remedy).toContain('all 3 servers')
    const [a] = await Promise.all([...joins, world.spawn('c')])
    expect(votersIn(a)).toEqual(['a', 'b', 'c'])
  })

  test('names the servers that are still receiving the log', async () => {
    const joins = [world.spawn('a')]
    await world.run(500)
    for (const name of 'bc') {
      joins.push(world.spawn(name))
      await world.run(1)
      world.disk(name, 'log').delayMs = 1_000
    }
    await world.runUntil(() => world.waits.a?.reason === 'view-change', 20_000)
    expect(world.waits.a.remedy).toMatch(/waiting for (b and c|c and b) to receive the log/)
    await world.runUntil(() => world.waits.b?.reason === 'view-change', 10_000)
    expect(world.waits.b).toMatchObject({ members: [], remedy: expect.stringContaining('this server has not stored') })
    for (const name of 'bc') world.disk(name, 'log').delayMs = 0
    await Promise.all(joins)
  })

  test('is not repeated by a lost disk and a new server (S6)', { tags: 'slow' }, async () => {
    const [a] = await world.found()
    await world.write(a, 'one')
    world.cutPower('a', 'b', 'c')
    const joins = [world.replace('b'), world.spawn('d')]
    expect(await world.isPending(Promise.race(joins))).toBe(true)
    const [b] = await Promise.all([...joins, world.spawn('a'), world.spawn('c')])
    await world.run(100)
    expect(b.texts).toEqual(['one'])
  })

  test('of one server needs nobody else', async () => {
    const [a] = await world.found(['a'])
    await world.write(a, 'one')
    world.cutPower('a')
    expect((await world.restart('a'))[0].texts).toEqual(['one'])
  })
})

describe('a majority of the seats', () => {
  test('continues although the senior of the last view is lost (S3)', { tags: 'slow' }, async () => {
    const [, b, c] = await world.found()
    await world.until(c.group.leave())
    await world.write(b, 'one')
    world.cutPower('a')
    await world.run(3_000)
    const returned = await world.spawn('c')
    await world.write(b, 'two')
    expect([b.texts, returned.texts]).toEqual([
      ['one', 'two'],
      ['one', 'two'],
    ])
  })

  test.each([
    ['a', 'b'],
    ['a', 'c'],
    ['b', 'c'],
  ])('restarts as %s and %s after all have left, one by one', { tags: 'slow' }, async (...names) => {
    const [a, b, c] = await world.found()
    await world.until(c.group.leave())
    await world.write(a, 'one')
    await world.until(b.group.leave())
    await world.until(a.group.leave())
    const members = await world.restart(...names)
    await world.write(members[1], 'two')
    expect(members.map(({ texts }) => texts)).toEqual([
      ['one', 'two'],
      ['one', 'two'],
    ])
  })

  test('is needed for a durable message, also by the senior (S2)', { tags: 'slow' }, async () => {
    const [a, , c] = await world.found()
    await world.until(c.group.leave())
    world.stall('sync', 'b')
    expect(await world.isPending(a.group.send('one', { durable: true }))).toBe(true)
  })

  test('is needed for a decision, also by the senior (S2)', async () => {
    const [a, , c] = await world.found()
    await world.until(c.group.leave())
    world.cutPower('b')
    await world.run(5_000)
    expect([namesIn(a), a.group.hasQuorum, a.group.leader]).toEqual([['a', 'b'], false, undefined])
  })

  test('is named by a view that lacks it, whose members still leave at once', { tags: 'slow' }, async () => {
    const members = await world.found(['a', 'b', 'c', 'd', 'e'])
    for (const member of members) await world.openMap(member)
    const [a, b, ...others] = members
    for (const { group } of others) await world.until(group.leave())
    const abort = new AbortController()
    expect(await world.isPending(a.group.send('one', { signal: abort.signal }))).toBe(true)
    expect(world.waits.a).toMatchObject({ reason: 'no-quorum', members: ['c', 'd', 'e'] })
    abort.abort()
    await world.until(a.group.leave(), 100)
    await world.until(b.group.leave(), 100)
  })

  test('finds itself from two views', { tags: 'slow' }, async () => {
    const [, b, c] = await world.found()
    world.partition(['c'])
    await world.write(b, 'one')
    await world.until(b.group.leave())
    world.cutPower('a')
    const returned = world.spawn('b')
    await world.run(1_000)
    world.heal()
    await world.write(c, 'two')
    expect((await returned).texts).toEqual(['one', 'two'])
  })
})

describe('a seat', { tags: 'slow' }, () => {
  test('belongs to a log, not to a name (S1)', async () => {
    const [a, , c] = await world.found()
    await world.until(c.group.leave())
    await world.write(a, 'one')
    world.cutPower('a', 'b')
    const joins = [world.replace('b'), world.spawn('c')]
    expect(await world.isPending(Promise.race(joins))).toBe(true)
    for (const name of 'bc') expect(world.waits[name]).toMatchObject({ reason: 'no-quorum', members: ['a', 'b'] })
    const [b] = await Promise.all([...joins, world.spawn('a')])
    await world.run(100)
    expect(b.texts).toEqual(['one'])
  })

  test('stays with its log under another name', async () => {
    const [a] = await world.found()
    await world.write(a, 'one')
    world.cutPower('a', 'b', 'c')
    const joins = ['b', 'c'].map(host =>
      world.launch(host, 'orders', { name: `new-${host}`, servers: 3, packetBytes: 512, log: { dir: 'log' } }),
    )
    const [b] = await world.until(Promise.all(joins))
    await world.until(b.send('two', { durable: true }))
    expect(b.view.members.map(({ name }) => name).sort()).toEqual(['new-b', 'new-c'])
  })

  test('goes to a new server, which counts once its join has resolved (S4)', async () => {
    const [a] = await world.found()
    await world.write(a, 'one')
    world.cutPower('c')
    const d = await world.spawn('d')
    await world.write(d, 'two')
    world.cutPower('a', 'b', 'd')
    const [b] = await world.restart('b', 'd')
    expect(b.texts).toEqual(['one', 'two'])
  })

  test('is not given to a further member until one is free', async () => {
    const [a, b] = await world.found()
    const d = await world.spawn('d')
    await world.write(d, 'one')
    await world.run(1_000)
    const { id } = d.group.view
    await world.run(3_000)
    expect([d.group.view.id, namesIn(d), votersIn(d)]).toEqual([id, ['a', 'b', 'c', 'd'], ['a', 'b', 'c']])
    await world.until(a.group.leave())
    await world.until(b.group.leave())
    await world.write(d, 'two')
    expect(votersIn(d)).toEqual(['c', 'd'])
  })

  test('passes through a rolling deployment with new names and disks', async () => {
    let members = await world.found()
    for (const name of ['d', 'e', 'f']) {
      const fresh = await world.spawn(name)
      await world.until(members[0].group.leave())
      members = [...members.slice(1), fresh]
      await world.write(fresh, name)
    }
    await world.run(500)
    world.cutPower('d', 'e', 'f')
    expect((await world.restart('e', 'f'))[1].texts).toEqual(['d', 'e', 'f'])
  })

  test('is added when the group grows, and removed when it shrinks', async () => {
    const members = await world.found()
    world.servers = 5
    members.push(await world.spawn('d'), await world.spawn('e'))
    expect(votersIn(members[4])).toEqual(['a', 'b', 'c', 'd', 'e'])
    world.servers = 3
    for (const { group } of members.slice(3)) await world.until(group.leave())
    await world.run(500)
    world.cutPower('a')
    await world.write(members[1], 'one')
    expect(votersIn(members[1])).toEqual(['b', 'c'])
  })
})

test('a group without seats adopts them in a rolling restart', async () => {
  const plain = { servers: undefined, expect: 1 }
  const members = [await world.spawn('a', plain), await world.spawn('b', plain), await world.spawn('c', plain)]
  await world.write(members[0], 'one')
  for (const [i, name] of ['a', 'b', 'c'].entries()) {
    await world.until(members[i].group.leave())
    members[i] = await world.spawn(name)
  }
  await world.until(members[2].group.leave())
  await world.write(members[0], 'two')
  world.cutPower('a', 'b')
  expect((await world.restart('b', 'c'))[1].texts).toEqual(['one', 'two'])
})

test('a log that has promised a failed restart joins in a higher era (S3)', { tags: 'slow' }, async () => {
  allowWarnings('TUTTI_MESSAGES_REMOVED')
  const [a] = await world.found()
  await world.write(a, 'one')
  // So c has the best log, and begins ballots that nobody receives.
  world.stall('write', 'a', 'b')
  await world.until(a.group.send('orphan', { durable: false }))
  await world.run(300)
  world.cutPower('a', 'b')
  world.crash('c')
  world.cut('c', 'a')
  world.cut('c', 'b')
  const joins = [world.spawn('b'), world.spawn('c')]
  await world.run(5_000)
  await world.spawn('a')
  const b = await joins[0]
  await world.write(b, 'two')
  world.heal()
  const c = await joins[1]
  await world.write(c, 'three')
  world.cutPower('a', 'b', 'c')
  expect((await world.restart('a', 'c'))[1].texts).toEqual(['one', 'two', 'three'])
})

describe('a log that must be replaced (S5)', () => {
  /** Only a and b have 'one', and a has trimmed the messages that follow b's last one. Both have lost power. */
  async function trimPastB(laterMessages = 30): Promise<string[]> {
    const [a, , c] = await world.found(undefined, { log: { dir: 'log', sync: 'never', keepBytes: 0 } })
    await world.until(c.group.leave())
    await world.write(a, 'one')
    world.stall('write', 'b')
    for (let round = 0; round < 2; round++) {
      await world.fill(a, 30)
      await world.until(a.group.checkpoint())
    }
    await world.fill(a, laterMessages)
    await world.run(100)
    world.cutPower('b')
    world.crash('a')
    return a.texts
  }

  const hasFile = (ending: string) => [...world.disk('b', 'log').files.keys()].some(name => name.endsWith(ending))

  test('does not wait for a quorum that needs it', async () => {
    const texts = await trimPastB()
    const [, b] = await world.restart('a', 'b')
    expect([b.texts, hasFile('.state')]).toEqual([texts, true])
  })

  test.each([
    ['.tmp', 'runs on'],
    ['.state', 'runs on'],
    ['.tmp', 'crashes'],
    ['.state', 'crashes'],
  ])('still counts if the provider is lost at a file %s, and the member %s', { tags: 'slow' }, async (ending, fate) => {
    // So many messages follow the checkpoint that they cannot all arrive with the state's last repair.
    await trimPastB(400)
    world.shape({ bytesPerMs: 50, queueBytes: 2_048 }, 'b')
    void world.launch('a', 'orders', { name: 'a', packetBytes: 512, log: { dir: 'log' }, waiting() {} })
    let joining = world.spawn('b')
    joining.catch(() => {})
    await world.runUntil(() => hasFile(ending))
    await world.run(ending === '.state' ? 30 : 0)
    world.cutPower('a')
    if (fate === 'crashes') {
      world.crash('b')
      joining = world.spawn('b')
    }
    const [b, c] = await Promise.all([joining, world.spawn('c')])
    await world.write(c, 'two')
    await world.run(100)
    expect([b.texts, c.texts]).toEqual(Array(2).fill(['one', 'two']))
    await world.fill(b, 30)
    await world.until(b.group.checkpoint())
    world.cutPower('c')
    world.crash('b')
    expect((await world.restart('b', 'c')).map(({ texts }) => texts)).toEqual([b.texts, b.texts])
  })
})
