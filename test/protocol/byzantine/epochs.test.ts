import type { ViewEvent } from 'tutti'
import { ReplicatedMap } from 'tutti/map'
import { describe, expect, test } from 'vitest'
import type { ByzantineStatus } from '../../../src/protocol/byzantine/messages.js'
import { signStatus } from '../../../src/protocol/byzantine/peers.js'
import { type App, ByzantineWorld, members } from '../../setup/byzantine-world.js'
import { casesInCi, SOAK } from '../../tier.js'
import { allowWarnings } from '../../warnings/warnings.js'

allowWarnings('ERR_TUTTI_REMOVED', 'TUTTI_BYZANTINE_MEMBERS', 'TUTTI_BYZANTINE_MISMATCH')

type List = Readonly<Record<string, string>>

const SETUP = { hasState: true, checkpointBytes: 131_072 }
const LOGGED = { ...SETUP, log: { dir: 'log' } }
const NEW_D = { ...members, d: 'new d' }
const SEVEN = { ...members, e: 'e', f: 'f', g: 'g' }

const change = (world: ByzantineWorld, apps: readonly App[], list: List) =>
  world.until(Promise.all(apps.map(({ group }) => group.reconfigure({ members: list }))))

/** Starts members with a new key, each on a host of its own. */
const enter = (world: ByzantineWorld, names: string, list: List, firstStart = false) =>
  Promise.all([...names].map(name => world.spawn(name, { members: list, host: list[name], firstStart })))

/** Replaces the key of a member, and returns the new list. */
async function replace(world: ByzantineWorld, apps: App[], list: List, name: string, approvers = apps): Promise<List> {
  const next = { ...list, [name]: `${list[name]}+` }
  // With a member away, the quorum of the new list needs the new key.
  const early = apps.length < 4 ? enter(world, name, next, true) : undefined
  await change(world, approvers, next)
  const [fresh] = await world.until(early ?? enter(world, name, next))
  apps[apps.findIndex(({ group }) => group.self.name === name)] = fresh
  return next
}

async function expectInStep(world: ByzantineWorld, apps: readonly App[]): Promise<void> {
  for (const app of apps) await world.talk(app, 1)
  await world.runUntil(() => apps.every(({ texts }) => texts.length === apps[0].texts.length))
  for (const { texts } of apps) expect(texts).toEqual(apps[0].texts)
  expect(world.check()).toEqual([])
}

const codesOf = ({ errors }: App) => errors.map(({ code }) => code)

describe.each([
  ['without logs', SETUP],
  ['with logs', LOGGED],
])('%s', { tags: 'slow' }, (_, setup) => {
  test('a key is replaced, and the history, the states and the writes in flight carry over', async () => {
    const world = new ByzantineWorld(setup)
    const [a, b, c, d] = await world.startAll()
    const views: ViewEvent[] = []
    const [map, old] = await Promise.all([a, d].map(({ group }) => ReplicatedMap.open<string>(group, 'm')))
    await world.until(old.set('by', 'the old d'))
    a.group.on('view', (view, change) => views.push({ view, change } as ViewEvent))
    const { self } = a.group
    let isWriting = true
    const writing = [a, b].map(async ({ group }) => {
      for (let i = 0; isWriting; i++) {
        const text = `${group.self.name} ${i}`
        await group.send(text)
        await world.sleep(1)
        expect(group === a.group ? a.texts : b.texts).toContain(text)
      }
    })
    await change(world, [a, b, c], NEW_D)
    expect(a.group.view.id).toBe(2)
    const [fresh] = await world.until(enter(world, 'd', NEW_D))
    isWriting = false
    await world.until(Promise.all(writing))
    await world.run(500)
    expect(views.at(-1)!.change).toMatchObject({
      joined: [{ name: 'd', incarnation: fresh.group.self.incarnation }],
      departures: [{ member: { incarnation: d.group.self.incarnation }, reason: 'removed' }],
      stayed: [{ name: 'a' }, { name: 'b' }, { name: 'c' }],
    })
    expect(a.group.self).toEqual(self)
    expect([a, b, c, d, fresh].map(codesOf)).toEqual([[], [], [], ['ERR_TUTTI_REMOVED'], []])
    expect([a, b, c, fresh].flatMap(({ warnings }) => warnings)).toEqual([])
    const copy = await ReplicatedMap.open<string>(fresh.group, 'm')
    await world.until(copy.set('and', 'the new d'))
    world.crash('b')
    await expectInStep(world, [a, c, fresh])
    expect([...copy]).toEqual([...map])
    expect(copy.get('by')).toBe('the old d')
  })

  test.each([false, true])('four grow to seven with one of them down, and shrink (early: %s)', async isEarly => {
    const world = new ByzantineWorld(setup)
    const [a, b, c] = await world.startAll()
    await world.talk(a, 3)
    world.crash('d')
    const early = enter(world, isEarly ? 'efg' : 'ef', SEVEN, true)
    await world.run(isEarly ? 6_000 : 0)
    expect(world.reports.some(({ remedy }) => remedy.includes('call reconfigure'))).toBe(isEarly)
    await change(world, [a, b, c], SEVEN)
    const late = enter(world, isEarly ? '' : 'g', SEVEN)
    const [e, f, g] = (await world.until(Promise.all([early, late]))).flat()
    expect(e.group.stats().health).toMatchObject({ faultsMax: 2 })
    world.crash('c')
    await expectInStep(world, [a, b, e, f, g])
    await change(world, [a, b, e, f, g], { b: 'b', e: 'e', f: 'f', g: 'g' })
    await expectInStep(world, [b, e, f, g])
    expect(g.group.stats().health).toMatchObject({ faultsMax: 1, faultsLeft: 1 })
    expect(g.group.view).toMatchObject({ id: 3, lineage: a.group.view.lineage })
  })

  test('a member that sleeps while all others are replaced follows the approvals', async () => {
    const world = new ByzantineWorld(setup)
    const [d, ...apps] = (await world.startAll()).reverse()
    let list = members
    const heal = world.partition(['d'])
    const sent = d.group.send('from the first epoch')
    for (const name of 'abc') {
      list = await replace(world, apps, list, name)
      await world.talk(apps[0], 10)
    }
    heal()
    await world.until(sent)
    expect(d.group.view.id).toBe(4)
    world.crash('a+')
    await expectInStep(world, [d, apps[0], apps[1]])
  })

  test('a member restarts with the old list, and a removed one is told so', async () => {
    const world = new ByzantineWorld(setup)
    const apps = await world.startAll()
    world.crash('d')
    await replace(world, apps, members, 'd', apps.slice(0, 3))
    world.crash('a')
    const [a] = await world.startAll('a')
    expect([a.group.view.id, a.warnings]).toEqual([2, ['TUTTI_BYZANTINE_MEMBERS']])
    await expect(world.startAll('d')).rejects.toMatchObject({ code: 'ERR_TUTTI_REMOVED' })
    await expectInStep(world, [a, ...apps.slice(1)])
  })
})

describe('a restart with logs', { tags: 'slow' }, () => {
  test('a list that is not decided yet has no effect, and one that was decided meanwhile has', async () => {
    const world = new ByzantineWorld(LOGGED)
    const [a, b, c, d] = await world.startAll()
    await world.talk(a, 20)
    world.crash('a')
    const [early] = await world.startAll('a', { a: { members: NEW_D } })
    expect([early.group.view.id, early.warnings]).toEqual([1, ['TUTTI_BYZANTINE_MEMBERS']])
    world.crash('c')
    await change(world, [early, b, d], NEW_D)
    const [fresh] = await world.until(enter(world, 'd', NEW_D))
    await world.talk(b, 20)
    const [late] = await world.startAll('c', { c: { members: NEW_D } })
    expect([late.group.view.id, late.warnings, c.errors]).toEqual([2, [], []])
    await expectInStep(world, [early, b, late, fresh])
  })

  test.each(SOAK ? [...Array(40).keys()] : casesInCi([0, 1, 2, 3, 4, 6, 9, 14], [1, 3, 6]))(
    'all lose power %i ms into a change to seven',
    async ms => {
      const world = new ByzantineWorld(LOGGED)
      const before = await world.startAll()
      await world.talk(before[0], 2)
      enter(world, 'efg', SEVEN, true).catch(() => {})
      await world.run(500)
      for (const { group } of before) group.reconfigure({ members: SEVEN }).catch(() => {})
      await world.run(10 + ms)
      for (const name of 'abcdefg') world.crash(name, { losesPower: true })
      const newcomers = enter(world, 'efg', SEVEN, true)
      const apps = await world.startAll('abc')
      await change(world, apps, SEVEN)
      await expectInStep(world, [...apps, ...(await world.until(newcomers))])
      expect(apps[0].texts.slice(0, 2)).toEqual(before[0].texts)
    },
  )

  test('members that restart before the first checkpoint of an epoch regain their quorum', async () => {
    const world = new ByzantineWorld(LOGGED)
    // An unread message holds up the application's snapshot.
    const before = await world.startAll('abc', { a: { reads: false }, b: { reads: false }, c: { reads: false } })
    await world.talk(before[0], 1)
    enter(world, 'ef', SEVEN, true).catch(() => {})
    await change(world, before, SEVEN)
    for (const name of 'ef') world.crash(name)
    await world.run(100)
    for (const name of 'abc') world.crash(name)
    const newcomers = enter(world, 'ef', SEVEN)
    await expectInStep(world, [...(await world.startAll('abc')), ...(await world.until(newcomers))])
  })

  test('B29: a new key continues the log of the old one, but does not take its votes for its own', async () => {
    const world = new ByzantineWorld(LOGGED)
    const apps = await world.startAll()
    await world.talk(apps[0], 2)
    await change(world, apps, NEW_D)
    await world.talk(apps[0], 2)
    await world.until(apps[3].group.leave())
    await expect(world.startAll('d')).rejects.toMatchObject({ code: 'ERR_TUTTI_REMOVED' })
    world.crash('c')
    const joining = world.spawn('d', { members: NEW_D })
    await world.run(3_000)
    expect(apps[0].group.stats().health!.members[3].condition).toBe('joining')
    const [c] = await world.startAll('c', { c: { members: NEW_D } })
    await expectInStep(world, [apps[0], apps[1], c, await world.until(joining)])
  })

  test('B27: the keys of an outdated list in the options cannot lead a member away', async () => {
    const world = new ByzantineWorld(LOGGED)
    const apps = await world.startAll()
    const thieves = [apps[2].liar.signing, apps[3].liar.signing]
    const list = await replace(world, apps, await replace(world, apps, members, 'c'), 'd')
    world.crash('a')
    const [a] = await world.startAll('a')
    const epoch = { number: 9, id: '9'.repeat(64), base: 99 }
    // A member that has joined follows only into an epoch that has a checkpoint.
    const checkpoints = [{ height: 99, digest: '8'.repeat(64), length: 1 }]
    const { liar } = apps[1]
    for (const { roster, rank } of thieves) {
      const status = { ...liar.endpoint, roster: roster.digest, epoch, checkpoints } as ByzantineStatus
      liar.send(null, { status: signStatus(roster.names[rank], status, roster.signatures) })
    }
    await world.run(2_000)
    world.crash(list.d)
    await expectInStep(world, [a, apps[1], apps[2]])
  })

  test('a new key does not continue a log that ends before the change', async () => {
    const world = new ByzantineWorld(LOGGED)
    await world.startAll()
    world.crash('d')
    await expect(world.startAll('d', { d: { members: NEW_D } })).rejects.toThrow(
      'with the new key and an empty log.dir',
    )
  })
})

describe('the call', () => {
  test('B22: it waits for 2k + 1 approvals, says so, and an aborted one lapses', async () => {
    const world = new ByzantineWorld()
    const [a, b, c, d] = await world.startAll()
    const abort = new AbortController()
    const aborted = expect(a.group.reconfigure({ members: NEW_D, signal: abort.signal })).rejects
    const isAborted = aborted.toMatchObject({ code: 'ERR_TUTTI_ABORTED' })
    const calls = [b.group.reconfigure({ members: NEW_D })]
    await world.run(3_000)
    expect(world.reports.at(-1)).toMatchObject({ call: 'reconfigure', members: ['c', 'd'] })
    await expect(b.group.reconfigure({ members: SEVEN })).rejects.toThrow('abort it first')
    abort.abort()
    await isAborted
    await world.run(3_000)
    calls.push(c.group.reconfigure({ members: NEW_D }))
    const other = expect(a.group.reconfigure({ members: SEVEN })).rejects.toMatchObject({ code: 'ERR_TUTTI_MEMBERS' })
    await world.run(1_000)
    expect(a.group.view.id).toBe(1)
    await world.until(Promise.all([...calls, other, d.group.reconfigure({ members: NEW_D })]))
    await a.group.reconfigure({ members: NEW_D })
    await world.until(d.group.leave())
    expect(d.errors).toEqual([])
  })

  test('it rejects a list that cannot follow, and ends with the member', { tags: 'slow' }, async () => {
    const world = new ByzantineWorld()
    const [{ group }] = await world.startAll()
    const ten = { ...SEVEN, h: 'h', i: 'i', j: 'j' }
    const cases: [unknown, string][] = [
      [undefined, 'options'],
      [{ members: NEW_D, force: true }, 'force'],
      [{ members: NEW_D, signal: 1 }, 'AbortSignal'],
      [{ members: new Map() }, 'plain object'],
      [{ members: { ...members, e: 'e' } }, '3k + 1'],
      [{ members: { ...members, d: 'c' } }, 'c and d have the same key'],
      [{ members: { ...members, d: 7 } }, 'members.d must be a public'],
      [{ members: { ...NEW_D, c: 'new c' } }, 'must keep the names and keys of 3'],
      [{ members: { ...SEVEN, d: 'new d' } }, 'must keep the names and keys of 4'],
      [{ members: ten }, 'several steps'],
    ]
    for (const [options, text] of cases) await expect(group.reconfigure(options as never)).rejects.toThrow(text)
    const call = expect(group.reconfigure({ members: NEW_D })).rejects.toMatchObject({ code: 'ERR_TUTTI_LEFT' })
    await world.until(Promise.all([group.leave(), call]))
    const plain = await world.join('other', { name: 'x' })
    await expect(plain.reconfigure({ members })).rejects.toMatchObject({ code: 'ERR_TUTTI_UNSUPPORTED' })
  })
})

test('without multicast, a key is replaced and the old one ends', async () => {
  const world = new ByzantineWorld({}, { multicast: false })
  const apps = await world.startAll()
  const old = apps[3]
  await replace(world, apps, members, 'd')
  await world.runUntil(() => old.errors.length > 0)
  await world.talk(apps[3], 1)
})

test('B20: with firstStart, newcomers count each other where a grown group has too few voters', async () => {
  const world = new ByzantineWorld()
  const [a, b, c, d] = await world.startAll()
  const first = enter(world, 'e', SEVEN, true)
  await change(world, [a, b, c, d], SEVEN)
  await world.until(first)
  await world.talk(a, 3)
  for (const name of 'de') world.crash(name)
  await world.run(2_000)
  const [f] = await world.until(enter(world, 'fg', SEVEN, true))
  await world.talk(f, 1)
})

test('B17: a member that stays and restarts without a log does not vote again at the first height', async () => {
  const world = new ByzantineWorld()
  const [a, b, c] = await world.startAll()
  await world.talk(a, 2)
  await change(world, [a, b, c], NEW_D)
  await world.run(20)
  const framesOf = (process: string) => world.auditor.lives.get(process)!.frames
  const before = framesOf('a#1').length
  const heal = world.partition(['a'])
  a.group.offer('undecided')
  await world.runUntil(() => framesOf('a#1').length > before)
  world.crash('a')
  heal()
  // b and c hear the new process at the first height of the epoch, and vouch for it as for a newcomer.
  const restarted = world.spawn('a', { members: NEW_D })
  await world.run(3_000)
  expect(world.check().filter(({ checker }) => checker === 'one-vote')).toEqual([])
  expect(framesOf('a#2')).toEqual([])
  const [fresh] = await world.until(enter(world, 'd', NEW_D))
  const again = await world.until(restarted)
  world.crash('b')
  await world.talk(again, 1)
  expect([fresh.texts.at(-1), world.check()]).toEqual([again.texts.at(-1), []])
})

test('a convicted primary cannot keep its place, and its conviction ends with the epoch', {
  tags: 'slow',
}, async () => {
  const world = new ByzantineWorld()
  const [a, ...apps] = await world.startAll()
  await world.talk(a, 3)
  const twin = await world.twin('a')
  await world.until(Promise.all([a.group.send('x'), twin.send('y')]))
  await world.runUntil(() => apps.every(({ faults }) => faults.length > 0))
  a.liar.lies = ['silent']
  const list = { ...members, a: 'new a' }
  await change(world, apps, list)
  await world.until(enter(world, 'a', list))
  await world.run(500)
  expect(apps[0].group.stats().health).toMatchObject({ faultsLeft: 1 })
})

test('B28: a removed member stays until a quorum of the new ones has the state', async () => {
  const world = new ByzantineWorld()
  const [a, b, , d] = await world.startAll()
  await world.run(300)
  world.crash('c')
  await change(world, [a, b, d], NEW_D)
  const { frames } = world.auditor.lives.get('d#1')!
  const votes = frames.length
  d.group.send('too late').catch(() => {})
  await world.run(3_000)
  // B24: it signs nothing more.
  expect([d.errors, frames.length, d.group.stats().health!.members[3].condition]).toEqual([[], votes, 'joining'])
  await world.until(enter(world, 'd', NEW_D))
  await world.runUntil(() => d.errors.length > 0)
})

test('B26, B28: a lagging member catches up although only one honest member has decided the last batch', {
  tags: 'slow',
}, async () => {
  allowWarnings('ERR_TUTTI_STATE')
  const world = new ByzantineWorld(SETUP)
  const [a, b, c, d] = await world.startAll()
  const entering = enter(world, 'd', NEW_D, true)
  world.auditor.faulty.add('b')
  b.texts.push('a wrong state')
  const connectC = world.partition(['c'])
  for (let i = 0; i < 6; i++) await world.until(a.group.send(`${i}`.repeat(70_000)))
  await world.run(300)
  // d misses b's commit, and the next epoch does not answer its key.
  const { frames } = world.auditor.lives.get('d#1')!
  const signed = frames.length
  world.impair({ delayMs: [20, 20] }, { to: 'd' })
  for (const { group } of [a, b, d]) void group.reconfigure({ members: NEW_D })
  await world.runUntil(() => frames.slice(signed).some(({ vote }) => vote))
  const mendB = world.cut('b', 'd')
  await world.runUntil(() => a.group.view.id === 2 && b.group.view.id === 2)
  mendB()
  // c hears of the new epoch long before d vouches for a's checkpoint.
  const mendD = world.cut('d', 'c')
  connectC()
  await world.run(3_000)
  expect(d.errors).toEqual([])
  mendD()
  await expectInStep(world, [a, c, ...(await world.until(entering))])
  await world.runUntil(() => d.errors.length > 0)
  expect(d.errors).toMatchObject([{ code: 'ERR_TUTTI_REMOVED' }])
})

test('a send that is still in flight at the end of an epoch is confirmed when it is delivered, once', async () => {
  const world = new ByzantineWorld()
  const [a, b, c, d] = await world.startAll()
  await world.talk(b, 2)
  b.liar.lies = ['withhold']
  let isSent = false
  const sent = b.group.send('late').then(() => (isSent = true))
  await change(world, [a, c, d], NEW_D)
  await world.runUntil(() => b.group.view.id === 2)
  await world.run(10)
  expect(isSent).toBe(false)
  b.liar.lies = []
  await world.until(sent)
  await expectInStep(world, [a, b, c])
  expect(a.texts.filter(text => text === 'late')).toHaveLength(1)
})

test('a block that was decided unseen by its sender is not ordered again in the next epoch', {
  tags: 'slow',
}, async () => {
  const world = new ByzantineWorld(SETUP)
  const [a, b, c, d] = await world.startAll()
  await world.talk(a, 2)
  const { datagramsOut } = d.group.stats()
  const sent = d.group.send('once')
  await world.runUntil(() => d.group.stats().datagramsOut > datagramsOut)
  await world.run(0.3)
  const heal = world.partition(['d'])
  await world.runUntil(() => a.texts.includes('once'))
  expect(d.texts).not.toContain('once')
  await world.talk(a, 20)
  const apps = [a, b, c]
  await replace(world, apps, members, 'c')
  heal()
  await world.until(sent)
  await expectInStep(world, [...apps, d])
  expect(a.texts.filter(text => text === 'once')).toHaveLength(1)
})

test('a large state survives the replacement of all keys, one right after the other', { tags: 'slow' }, async () => {
  const world = new ByzantineWorld()
  const apps = await world.startAll()
  const open = ({ group }: App) => world.until(ReplicatedMap.open<string>(group, 'large'))
  const maps = []
  for (const app of apps) maps.push(await open(app))
  for (let i = 0; i < 12; i++) await world.until(maps[0].set(`${i}`, 'x'.repeat(60_000)))
  await world.run(500)
  let list = members
  for (const name of 'abcd') {
    const old = list[name]
    list = await replace(world, apps, list, name)
    world.crash(old)
  }
  expect((await open(apps[3])).size).toBe(12)
})

test('changes by a removed member keep their sender, and are compacted under the new k', { tags: 'slow' }, async () => {
  const world = new ByzantineWorld()
  const apps = await world.startAll()
  const machine = {
    initial: (): string[] => [],
    apply: (names: string[], _: string, { from }) => [...names, from.name],
  }
  const open = ({ group }: App) => group.replicate<string[], string>('senders', machine)
  const [first, , , last] = await Promise.all(apps.map(open))
  for (const replica of [first, last]) await world.until(replica.send(''))
  const list = { b: 'b', c: 'c', d: 'd', e: 'e' }
  await change(world, apps, list)
  const [e] = await world.until(enter(world, 'e', list))
  const replica = await open(e)
  for (let i = 0; i < 30; i++) await world.until(replica.send('x'.repeat(10_000)))
  await world.run(1_000)
  expect(replica.state.slice(0, 3)).toEqual(['a', 'd', 'e'])
  expect(replica.state).toEqual(last.state)
})
