import type { JoinOptions, Message } from 'tutti'
import { lock } from 'tutti/lock'
import { ReplicatedMap } from 'tutti/map'
import { describe, expect, test } from 'vitest'
import { World } from '../../setup/world.js'
import { allowWarnings } from '../../warnings/warnings.js'

/** With three voters: the core is abc, and the sections are abcd, efgh and ijkl. */
const NAMES = [...'abcdefghijkl']

async function largeGroup(options: JoinOptions = {}, seed = 1): Promise<World> {
  const world = new World({ seed }, { votersMax: 3, ...options })
  for (const name of NAMES) await world.until(world.spawn(name))
  await world.run(2_000)
  return world
}

const namesAt = ({ groups }: World, name: string) => groups[name].view.members.map(member => member.name).join('')
const votersAt = ({ groups }: World, name: string) =>
  groups[name].view.members.flatMap(member => (member.voter ? member.name : [])).join('')

/** The name of each member, once for each of its exclusions. */
const exclusionsIn = ({ groups }: World) => NAMES.map(name => name.repeat(groups[name].stats().exclusions)).join('')

/** Lets time pass until these members, and no others, share a view. */
function untilView(world: World, names: string, limitMs = 10_000): Promise<void> {
  const isThere = (name: string) => world.groups[name] && [...namesAt(world, name)].sort().join('') === names
  return world.runUntil(() => [...names].every(isThere), limitMs)
}

/** By name: the texts that each member receives on a channel. */
function listen({ groups }: World, names = NAMES): Record<string, string[]> {
  const texts = Object.fromEntries(names.map(name => [name, [] as string[]]))
  for (const name of names)
    groups[name].channel('c').on('message', (message: Message) => texts[name].push(message.text()))
  return texts
}

const flood = ({ groups }: World, name: string, count = 600) =>
  Promise.all(Array.from({ length: count }, () => groups[name].channel('c').send('x'.repeat(1_000))))

/** More messages than the flow-control window holds. */
const BEYOND_WINDOW = 2_500

describe('votes', () => {
  test('only so many members vote, and every member has a quorum and knows the leader', { tags: 'slow' }, async () => {
    const world = await largeGroup()
    expect(votersAt(world, 'l')).toBe('abc')
    for (const group of Object.values(world.groups))
      expect(group).toMatchObject({ hasQuorum: true, leader: { name: 'a' }, view: { id: world.groups.a.view.id } })
  })

  test('followers replace the voters, one after another', { tags: 'slow' }, async () => {
    const world = await largeGroup()
    for (const [i, name] of [...'abcde'].entries()) {
      world.crash(name, { isSilent: i % 2 === 0 })
      await untilView(world, NAMES.slice(i + 1).join(''))
      expect(votersAt(world, 'l')).toBe(NAMES.slice(i + 1, i + 4).join(''))
    }
  })

  test('they move away from a crowded host, whose failure the group then survives', async () => {
    const world = new World()
    const groups = []
    for (const host of 'xxxxyyzz') {
      const options = { name: `${host}${groups.length}`, votersMax: 3 }
      groups.push(await world.until(world.launch(host, 'orders', options)))
      groups.at(-1)!.on('view', () => {})
    }
    await world.run(1_000)
    const last = groups.at(-1)!
    expect(last.view.members.flatMap(({ name, voter }) => (voter ? name : []))).toEqual(['x0', 'y4', 'z6'])
    world.crash('x', { isSilent: true })
    await world.runUntil(() => last.view.members.length === 4 && last.hasQuorum, 5_000)
  })

  test('rolling restarts set, raise and keep the limit', { tags: 'slow' }, async () => {
    const world = new World()
    for (const name of 'abcdef') await world.add(name)
    const counts: number[] = []
    for (const [name, votersMax] of [
      ['a', 3],
      ['b', 5],
      ['b', undefined],
      ['a', undefined],
    ] as const) {
      await world.leave(name)
      await world.add(name, { votersMax })
      counts.push(votersAt(world, 'f').length)
    }
    expect(counts).toEqual([3, 5, 3, 3])
  })

  test.each([
    [{ votersMax: 2 }, /votersMax must be a whole number from 3 to 4096, not 2/],
    [{ votersMax: 'seven' }, /not 'seven'/],
    [{ votersMax: 3, quorumMin: 4 }, /quorumMin is a number of voters/],
  ])('%j is refused', async (options, message) => {
    await expect(new World().spawn('a', options as JoinOptions)).rejects.toThrow(message)
  })
})

describe('failures', { tags: 'slow' }, () => {
  test.each([
    ['a follower', 'f', 1_500],
    ['a head', 'h', 1_500],
    ['a rack, with the watchers of its members', 'efghij', 2_500],
  ])('the silent loss of %s ends in one view change', async (_, lost, limitMs) => {
    const world = await largeGroup()
    const { id } = world.groups.a.view
    for (const name of lost) world.crash(name, { isSilent: true })
    await untilView(world, NAMES.filter(name => !lost.includes(name)).join(''), limitMs)
    expect(world.groups.a.view.id).toBe(id + 1)
  })

  test('followers without voters wait, keep a new process from founding, and can re-form', async () => {
    allowWarnings('TUTTI_POSSIBLE_LOSS')
    const world = await largeGroup()
    for (const name of 'abc') world.crash(name, { isSilent: true })
    await world.run(1_500)
    await world.add('m')
    await world.run(15_000)
    expect(world.groups.m).toBeUndefined()
    expect(world.waits.k).toMatchObject({ reason: 'no-quorum', members: ['a', 'b', 'c'] })
    expect(world.groups.k.stats().exclusions).toBe(0)
    world.groups.k.reform()
    await untilView(world, 'defghijklm')
  })

  test("with partition: 'continue', a side of followers continues", async () => {
    const world = await largeGroup({ partition: 'continue' })
    world.partition([...'hijk'])
    await untilView(world, 'hijk')
    world.heal()
    await untilView(world, NAMES.join(''))
  })

  test('a follower that receives no multicast is excluded', async () => {
    const world = await largeGroup()
    for (const name of NAMES) world.cut(name, 'g', { multicastOnly: true })
    await untilView(world, 'abcdefhijkl')
  })

  test('a follower that receives no full-size packet is excluded', { tags: 'soak' }, async () => {
    const world = await largeGroup()
    listen(world)
    world.impair({ bytesMax: 1_300 }, { to: 'g' })
    await world.until(flood(world, 'j', BEYOND_WINDOW))
    expect(namesAt(world, 'a')).toBe('abcdefhijkl')
  })

  test('a follower that misses the decision fetches it, and is not excluded', async () => {
    const world = await largeGroup()
    const watch = world.onStep('accept', () => {
      watch()
      world.at(world.nowMs + 5, world.partition(['g']))
    })
    await world.leave('l')
    await untilView(world, 'abcdefghijk', 400)
  })
})

describe('leases', { tags: 'slow' }, () => {
  test.each([1, 2, 3])(
    'a follower that is cut off has lost its lock before the next holder gets it (%i)',
    async seed => {
      const world = await largeGroup({}, seed)
      const { groups } = world
      let held: AbortSignal | undefined
      const holding = lock(groups.k, 'door', ({ signal }) => {
        held = signal
        return world.sleep(10_000)
      })
      holding.catch(() => {})
      await world.run(3_000 + 100 * seed)
      expect(held?.aborted).toBe(false)
      world.partition(['k'])
      expect(await world.until(lock(groups.e, 'door', () => held?.aborted))).toBe(true)
    },
  )

  test.each([1, 3])("a follower's lease ends no later than its lender's, with quorumMin: %i", async quorumMin => {
    const world = await largeGroup({ quorumMin })
    const { groups } = world
    expect(groups.k.hasQuorum).toBe(true)
    // a still sends heartbeats and answers, but gets no echoes.
    for (const name of 'bc') world.cut('a', name)
    for (const name of 'bc') world.cut('k', name)
    await world.runUntil(() => !groups.a.hasQuorum)
    await world.run(400)
    expect(groups.k.hasQuorum).toBe(false)
  })

  test('it lasts through view changes', async () => {
    const world = await largeGroup({ quorumMin: 2 })
    const changes: boolean[] = []
    world.groups.k.on('quorum', hasQuorum => changes.push(hasQuorum))
    for (const name of 'lfe') {
      await world.leave(name)
      await world.add(name)
    }
    expect(changes).toEqual([])
  })
})

describe('reports', { tags: 'slow' }, () => {
  test.each(['g', 'h'])('a safe message waits for %s, which does not have it', async name => {
    const world = await largeGroup({ failureTimeoutMs: 2_000 })
    const texts = listen(world)
    world.pause(name, 300)
    const sending = world.groups.j.channel('c').send('safe', { safe: true })
    await world.run(290)
    expect(Object.values(texts).flat()).toEqual([])
    await world.until(sending, 100)
    await world.run(10)
    expect(Object.values(texts).flat()).toHaveLength(NAMES.length)
  })

  test.each([
    ['from a member to its head', ['fh']],
    ['from the sender to a member', ['jf']],
    ['from the sender to a voter', ['ja']],
  ])('messages flow without a view change if the link %s is broken', async (_, links) => {
    const world = await largeGroup()
    const { groups } = world
    const { id } = groups.a.view
    const texts = listen(world)
    for (const [from, to] of links) world.cut(from, to)
    await world.until(flood(world, 'j', 200))
    await world.until(groups.j.channel('c').send('last', { safe: true }))
    await world.runUntil(() => Object.values(texts).every(({ length }) => length === 201), 1_000)
    expect(groups.a.view.id).toBe(id)
  })

  test('a message arrives even if no multicast of its sender does', async () => {
    const world = await largeGroup()
    const texts = listen(world)
    const mend = NAMES.map(name => world.cut('j', name, { multicastOnly: true }))
    await world.groups.j.channel('c').send('lost')
    await world.runUntil(() => world.groups.a.stats().nacksSent > 0 || world.groups.f.stats().nacksSent > 0, 2_000)
    for (const each of mend) each()
    await world.runUntil(() => Object.values(texts).every(({ length }) => length === 1), 1_000)
  })

  test.each([[['ie', 'il']], [['ie', 'ei', 'il', 'li']]])(
    'a sender that cannot hear a member in any way has the junior of the two excluded until it can: %j',
    async links => {
      const world = await largeGroup()
      listen(world)
      for (const [from, to] of links) world.cut(from, to)
      for (let i = 0; i < 3; i++) await world.until(flood(world, 'e', BEYOND_WINDOW))
      expect(exclusionsIn(world)).toBe('i')
      expect(namesAt(world, 'a')).toBe('abcdefghjkl')
      world.heal()
      await untilView(world, NAMES.join(''), 1_000)
    },
  )

  test('a safe message waits for about 3 s if its sender cannot hear a head', async () => {
    const world = await largeGroup()
    listen(world)
    world.cut('h', 'a')
    await world.until(world.groups.a.channel('c').send('waits', { safe: true }), 3_200)
    expect(namesAt(world, 'a')).toBe('abcdefgijkl')
  })

  test('a safe message waits no longer if a follower cannot hear a voter from the start of a view', async () => {
    const world = await largeGroup()
    listen(world)
    for (const name of 'lkj') await world.until(world.groups[name].leave())
    // The sections are now abc, def and ghi.
    world.cut('c', 'e')
    await world.until(world.groups.i.leave())
    await untilView(world, 'abcdefgh')
    const send = (name: string) => world.groups[name].channel('c').send(name, { safe: true, order: 'total' })
    // The message of e holds up all later ones.
    await world.until(Promise.all([send('e'), world.sleep(10).then(() => send('g'))]), 3_200)
    expect(namesAt(world, 'a')).toBe('abcdfgh')
  })

  test.each(['c', 'f', 'h'])('senders wait for %s during a stall within failureTimeoutMs', async name => {
    const world = await largeGroup({ failureTimeoutMs: 5_000 })
    listen(world)
    world.pause(name, 4_500)
    await world.until(
      Promise.all([...'abj'].map(from => world.groups[from].channel('c').send('waits', { safe: true }))),
    )
    expect(namesAt(world, 'a')).toBe(NAMES.join(''))
  })

  test('a voter that was deaf withdraws its accusations during a view change that needs its vote', async () => {
    const world = await largeGroup()
    listen(world)
    for (const name of NAMES.slice(1)) world.cut(name, 'a')
    world.crash('c', { isSilent: true })
    void world.groups.a.channel('c').send('unanswered', { safe: true })
    await world.run(3_000)
    // The first packet that it receives again wedges its stream.
    world.onStep('prepare', () => world.heal())
    await untilView(world, 'abdefghijkl', 5_000)
  })

  test('a follower stays out while the link to the one that watches it is broken', async () => {
    const world = await largeGroup()
    world.cut('k', 'l')
    await world.run(8_000)
    expect([exclusionsIn(world), namesAt(world, 'a')]).toEqual(['l', 'abcdefghijk'])
  })

  test.each([
    [100, undefined],
    [1_000, ['f']],
  ])('a slow reader is excluded after %i ms, and not its section', async (afterMs, named) => {
    const world = await largeGroup({ slowMember: JSON.parse(`{ "afterMs": ${afterMs}, "then": "exclude" }`) })
    listen(
      world,
      NAMES.filter(name => name !== 'f'),
    )
    world.groups.f.channel('c')
    const blamed: unknown[] = []
    world.groups.j.on('blocked', (_, waiting) => blamed.push(waiting))
    await world.until(flood(world, 'j', BEYOND_WINDOW))
    expect(blamed[0]).toEqual(named)
    expect(NAMES.filter(name => world.groups[name].stats().exclusions > 0)).toEqual(['f'])
  })

  test('all members can send at once without overflowing a buffer for long', async () => {
    const world = await largeGroup()
    const texts = listen(world)
    await world.until(Promise.all(NAMES.map(name => flood(world, name, 100))))
    await world.runUntil(() => Object.values(texts).every(({ length }) => length === 1_200), 1_000)
    for (const group of Object.values(world.groups)) expect(group.stats().dropped.overflow ?? 0).toBeLessThan(120)
  })
})

test('a map that only followers hold waits for them behind a partition, and loses nothing', {
  tags: 'slow',
}, async () => {
  const world = await largeGroup()
  const { groups } = world
  const map = await world.until(ReplicatedMap.open(groups.k, 'm'))
  await world.until(map.set('key', 1))
  world.partition(['k'])
  await untilView(world, 'abcdefghijl')
  const opening = ReplicatedMap.open(groups.e, 'm')
  await world.run(3_000)
  expect(world.waits.e).toMatchObject({ reason: 'state', members: ['k'] })
  world.heal()
  expect((await world.until(opening)).get('key')).toBe(1)
})
