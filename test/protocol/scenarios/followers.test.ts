import type { JoinOptions, Message } from 'tutti'
import { lock } from 'tutti/lock'
import { ReplicatedMap } from 'tutti/map'
import { describe, expect, test } from 'vitest'
import { FULL } from '../../tier.js'
import { Cluster } from './cluster.js'

/** With three voters: the core is abc, and the sections are abcd, efgh and ijkl. */
const NAMES = [...'abcdefghijkl']

async function largeGroup(options: JoinOptions = {}, seed = 1): Promise<Cluster> {
  const cluster = new Cluster(seed, { votersMax: 3, ...options })
  for (const name of NAMES) await cluster.sim.until(cluster.start(name))
  await cluster.sim.run(2_000)
  return cluster
}

const namesAt = ({ groups }: Cluster, name: string) => groups[name].view.members.map(member => member.name).join('')
const votersAt = ({ groups }: Cluster, name: string) =>
  groups[name].view.members.flatMap(member => (member.voter ? member.name : [])).join('')

/** The name of each member, once for each of its exclusions. */
const exclusionsIn = ({ groups }: Cluster) => NAMES.map(name => name.repeat(groups[name].stats().exclusions)).join('')

/** Lets time pass until these members, and no others, share a view. */
function untilView(cluster: Cluster, names: string, limitMs = 10_000): Promise<void> {
  const isThere = (name: string) => cluster.groups[name] && [...namesAt(cluster, name)].sort().join('') === names
  return cluster.sim.runUntil(() => [...names].every(isThere), limitMs)
}

/** By name: the texts that each member receives on a channel. */
function listen({ groups }: Cluster, names = NAMES): Record<string, string[]> {
  const texts = Object.fromEntries(names.map(name => [name, [] as string[]]))
  for (const name of names)
    groups[name].channel('c').on('message', (message: Message) => texts[name].push(message.text()))
  return texts
}

const flood = ({ groups }: Cluster, name: string, count = 600) =>
  Promise.all(Array.from({ length: count }, () => groups[name].channel('c').send('x'.repeat(1_000))))

/** More messages than the flow-control window holds. */
const BEYOND_WINDOW = 2_500

describe('votes', () => {
  test.runIf(FULL)('only so many members vote, and every member has a quorum and knows the leader', async () => {
    const cluster = await largeGroup()
    expect(votersAt(cluster, 'l')).toBe('abc')
    for (const group of Object.values(cluster.groups))
      expect(group).toMatchObject({ hasQuorum: true, leader: { name: 'a' }, view: { id: cluster.groups.a.view.id } })
  })

  test.runIf(FULL)('followers replace the voters, one after another', async () => {
    const cluster = await largeGroup()
    for (const [i, name] of [...'abcde'].entries()) {
      cluster.crash(name, i % 2 === 0)
      await untilView(cluster, NAMES.slice(i + 1).join(''))
      expect(votersAt(cluster, 'l')).toBe(NAMES.slice(i + 1, i + 4).join(''))
    }
  })

  test('they move away from a crowded host, whose failure the group then survives', async () => {
    const { sim } = new Cluster(1)
    const groups = []
    for (const host of 'xxxxyyzz') {
      const options = { name: `${host}${groups.length}`, votersMax: 3 }
      groups.push(await sim.until(sim.launch(host, 'shop', options)))
      groups.at(-1)!.on('view', () => {})
    }
    await sim.run(1_000)
    const last = groups.at(-1)!
    expect(last.view.members.flatMap(({ name, voter }) => (voter ? name : []))).toEqual(['x0', 'y4', 'z6'])
    sim.crash('x', { isSilent: true })
    await sim.runUntil(() => last.view.members.length === 4 && last.hasQuorum, 5_000)
  })

  test('rolling restarts set, raise and keep the limit', async () => {
    const cluster = new Cluster(1)
    for (const name of 'abcdef') await cluster.add(name)
    const counts: number[] = []
    for (const [name, votersMax] of [
      ['a', 3],
      ['b', 5],
      ['b', undefined],
      ['a', undefined],
    ] as const) {
      await cluster.leave(name)
      await cluster.add(name, { votersMax })
      counts.push(votersAt(cluster, 'f').length)
    }
    expect(counts).toEqual([3, 5, 3, 3])
  })

  test.each([
    [{ votersMax: 2 }, /votersMax must be a whole number from 3 to 4096, not 2/],
    [{ votersMax: '7' }, /not '7'/],
    [{ votersMax: 3, quorumMin: 4 }, /quorumMin counts voters/],
  ])('%j is refused', async (options, message) => {
    await expect(new Cluster(1).start('a', options as JoinOptions)).rejects.toThrow(message)
  })
})

describe('failures', () => {
  test.runIf(FULL).each([
    ['a follower', 'f', 1_500],
    ['a head', 'h', 1_500],
    ['a rack, with the watchers of its members', 'efghij', 2_500],
  ])('the silent loss of %s ends in one view change', async (_, lost, limitMs) => {
    const cluster = await largeGroup()
    const { id } = cluster.groups.a.view
    for (const name of lost) cluster.crash(name, true)
    await untilView(cluster, NAMES.filter(name => !lost.includes(name)).join(''), limitMs)
    expect(cluster.groups.a.view.id).toBe(id + 1)
  })

  test('followers without voters wait, keep a new process from founding, and can re-form', async () => {
    const cluster = await largeGroup()
    for (const name of 'abc') cluster.crash(name, true)
    await cluster.sim.run(1_500)
    await cluster.add('m')
    await cluster.sim.run(15_000)
    expect(cluster.groups.m).toBeUndefined()
    expect(cluster.waits.k).toMatchObject({ reason: 'no-quorum', members: ['a', 'b', 'c'] })
    expect(cluster.groups.k.stats().exclusions).toBe(0)
    cluster.groups.k.reform()
    await untilView(cluster, 'defghijklm')
  })

  test.runIf(FULL)("with partition: 'continue', a side of followers continues", async () => {
    const cluster = await largeGroup({ partition: 'continue' })
    cluster.sim.partition([...'hijk'])
    await untilView(cluster, 'hijk')
    cluster.sim.heal()
    await untilView(cluster, NAMES.join(''))
  })

  test.runIf(FULL)('a follower that receives no multicast is excluded', async () => {
    const cluster = await largeGroup()
    for (const name of NAMES) cluster.sim.cut(name, 'g', { multicastOnly: true })
    await untilView(cluster, 'abcdefhijkl')
  })

  test('a follower that receives no full-size packet is excluded', async () => {
    const cluster = await largeGroup()
    listen(cluster)
    cluster.sim.impair({ bytesMax: 1_300 }, { to: 'g' })
    await cluster.sim.until(flood(cluster, 'j'))
    expect(namesAt(cluster, 'a')).toBe('abcdefhijkl')
  })

  test('a follower that misses the decision fetches it, and is not excluded', async () => {
    const cluster = await largeGroup()
    const watch = cluster.sim.onStep('accept', () => {
      watch()
      cluster.sim.at(cluster.sim.nowMs + 5, cluster.sim.partition(['g']))
    })
    await cluster.leave('l')
    await untilView(cluster, 'abcdefghijk', 400)
  })
})

describe('leases', () => {
  test.runIf(FULL).each([1, 2, 3])(
    'a follower that is cut off has lost its lock before the next holder gets it (%i)',
    async seed => {
      const cluster = await largeGroup({}, seed)
      const { sim, groups } = cluster
      let held: AbortSignal | undefined
      const holding = lock(groups.k, 'door', ({ signal }) => {
        held = signal
        return sim.sleep(10_000)
      })
      holding.catch(() => {})
      await sim.run(3_000 + 100 * seed)
      expect(held?.aborted).toBe(false)
      sim.partition(['k'])
      expect(await sim.until(lock(groups.e, 'door', () => held?.aborted))).toBe(true)
    },
  )

  test.runIf(FULL).each([1, 3])(
    "a follower's lease ends no later than its lender's, with quorumMin: %i",
    async quorumMin => {
      const cluster = await largeGroup({ quorumMin })
      const { sim, groups } = cluster
      expect(groups.k.hasQuorum).toBe(true)
      // a still sends heartbeats and answers, but gets no echoes.
      for (const name of 'bc') sim.cut('a', name)
      for (const name of 'bc') sim.cut('k', name)
      await sim.runUntil(() => !groups.a.hasQuorum)
      await sim.run(400)
      expect(groups.k.hasQuorum).toBe(false)
    },
  )

  test.runIf(FULL)('it lasts through view changes', async () => {
    const cluster = await largeGroup({ quorumMin: 2 })
    const changes: boolean[] = []
    cluster.groups.k.on('quorum', hasQuorum => changes.push(hasQuorum))
    for (const name of 'lfe') {
      await cluster.leave(name)
      await cluster.add(name)
    }
    expect(changes).toEqual([])
  })
})

describe('reports', () => {
  test.runIf(FULL).each(['g', 'h'])('a safe message waits for %s, which does not have it', async name => {
    const cluster = await largeGroup({ failureTimeoutMs: 2_000 })
    const texts = listen(cluster)
    cluster.sim.pause(name, 300)
    const sending = cluster.groups.j.channel('c').send('safe', { safe: true })
    await cluster.sim.run(290)
    expect(Object.values(texts).flat()).toEqual([])
    await cluster.sim.until(sending, 100)
    await cluster.sim.run(10)
    expect(Object.values(texts).flat()).toHaveLength(NAMES.length)
  })

  test.each([
    ['from a member to its head', ['fh']],
    ['from the sender to a member', ['jf']],
    ['from the sender to a voter', ['ja']],
  ])('messages flow without a view change if the link %s is broken', async (_, links) => {
    const cluster = await largeGroup()
    const { sim, groups } = cluster
    const { id } = groups.a.view
    const texts = listen(cluster)
    for (const [from, to] of links) sim.cut(from, to)
    await sim.until(flood(cluster, 'j', 200))
    await sim.until(groups.j.channel('c').send('last', { safe: true }))
    await sim.runUntil(() => Object.values(texts).every(({ length }) => length === 201), 1_000)
    expect(groups.a.view.id).toBe(id)
  })

  test.runIf(FULL)('a message arrives even if no multicast of its sender does', async () => {
    const cluster = await largeGroup()
    const texts = listen(cluster)
    const mend = NAMES.map(name => cluster.sim.cut('j', name, { multicastOnly: true }))
    await cluster.groups.j.channel('c').send('lost')
    await cluster.sim.runUntil(
      () => cluster.groups.a.stats().nacksSent > 0 || cluster.groups.f.stats().nacksSent > 0,
      2_000,
    )
    for (const each of mend) each()
    await cluster.sim.runUntil(() => Object.values(texts).every(({ length }) => length === 1), 1_000)
  })

  test.runIf(FULL).each([[['ie', 'il']], [['ie', 'ei', 'il', 'li']]])(
    'a sender that cannot hear a member in any way has the junior of the two excluded until it can: %j',
    async links => {
      const cluster = await largeGroup()
      listen(cluster)
      for (const [from, to] of links) cluster.sim.cut(from, to)
      for (let i = 0; i < 3; i++) await cluster.sim.until(flood(cluster, 'e', BEYOND_WINDOW))
      expect(exclusionsIn(cluster)).toBe('i')
      expect(namesAt(cluster, 'a')).toBe('abcdefghjkl')
      cluster.sim.heal()
      await untilView(cluster, NAMES.join(''), 1_000)
    },
  )

  test('a follower stays out while the link to the one that watches it is broken', async () => {
    const cluster = await largeGroup()
    cluster.sim.cut('k', 'l')
    await cluster.sim.run(8_000)
    expect([exclusionsIn(cluster), namesAt(cluster, 'a')]).toEqual(['l', 'abcdefghijk'])
  })

  test.runIf(FULL).each([
    [100, undefined],
    [1_000, ['f']],
  ])('a slow reader is excluded after %i ms, and not its section', async (afterMs, named) => {
    const cluster = await largeGroup({ slowMember: JSON.parse(`{ "afterMs": ${afterMs}, "then": "exclude" }`) })
    listen(
      cluster,
      NAMES.filter(name => name !== 'f'),
    )
    cluster.groups.f.channel('c')
    const blamed: unknown[] = []
    cluster.groups.j.on('blocked', (_, waiting) => blamed.push(waiting))
    await cluster.sim.until(flood(cluster, 'j', BEYOND_WINDOW))
    expect(blamed[0]).toEqual(named)
    expect(NAMES.filter(name => cluster.groups[name].stats().exclusions > 0)).toEqual(['f'])
  })

  test.runIf(FULL)('all members can send at once without overflowing a buffer for long', async () => {
    const cluster = await largeGroup()
    const texts = listen(cluster)
    await cluster.sim.until(Promise.all(NAMES.map(name => flood(cluster, name, 100))))
    await cluster.sim.runUntil(() => Object.values(texts).every(({ length }) => length === 1_200), 1_000)
    for (const group of Object.values(cluster.groups)) expect(group.stats().dropped.overflow ?? 0).toBeLessThan(120)
  })
})

test.runIf(FULL)('a map that only followers hold waits for them behind a partition, and loses nothing', async () => {
  const cluster = await largeGroup()
  const { sim, groups } = cluster
  const map = await sim.until(ReplicatedMap.open(groups.k, 'm'))
  await sim.until(map.set('key', 1))
  sim.partition(['k'])
  await untilView(cluster, 'abcdefghijl')
  const opening = ReplicatedMap.open(groups.e, 'm')
  await sim.run(3_000)
  expect(cluster.waits.e).toMatchObject({ reason: 'state', members: ['k'] })
  sim.heal()
  expect((await sim.until(opening)).get('key')).toBe(1)
})
