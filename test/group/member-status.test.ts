import type { Group, Waiting } from 'tutti'
import { ReplicatedMap } from 'tutti/map'
import { beforeEach, describe, expect, test } from 'vitest'
import { FORMS } from '../contract/forms.js'
import { Site } from '../contract/site.js'
import { listen, membersOf, newWorld } from '../setup/world.js'
import { allowWarnings, warningsOf } from '../warnings/warnings.js'

/** The place of a member in its group: leader, quorum, and the reasons for which calls wait. */

let sim: ReturnType<typeof newWorld>
beforeEach(() => {
  sim = newWorld()
})

const leaderOf = (group: Group) => group.leader?.name

describe('the leader', { tags: 'slow' }, () => {
  test('is the most senior member, and every member learns when it changes', async () => {
    const [a, b, c] = await membersOf(sim, ['a', 'b', 'c'])
    await sim.run(500)
    expect([a, b, c].map(leaderOf)).toEqual(['a', 'a', 'a'])
    const changes: (string | undefined)[] = []
    c.on('leader', leader => changes.push(leader?.name))
    sim.crash('a')
    await sim.runUntil(() => leaderOf(c) === 'b')
    await sim.run(100)
    expect(changes).toEqual([undefined, 'b'])
    expect(b.leader).toEqual(b.self)
  })

  test('is gone on the side of a cut network without a quorum', async () => {
    allowWarnings('TUTTI_EXCLUDED')
    const [a, b, c] = await membersOf(sim, ['a', 'b', 'c'])
    await sim.run(500)
    const changes: (string | undefined)[] = []
    a.on('leader', leader => changes.push(leader?.name))
    sim.partition(['a'], ['b', 'c'])
    await sim.runUntil(() => leaderOf(b) === 'b', 5_000)
    expect([a, b, c].map(leaderOf)).toEqual([undefined, 'b', 'b'])
    expect([a, b, c].map(({ hasQuorum }) => hasQuorum)).toEqual([false, true, true])
    expect(changes).toEqual([undefined])
    sim.heal()
    await sim.runUntil(() => leaderOf(a) === 'b')
  })

  test('has no leader once it has left', async () => {
    const [a] = await membersOf(sim, ['a', 'b'])
    await sim.until(a.leave())
    expect([a.leader, a.hasQuorum]).toEqual([undefined, false])
  })
})

test('a member that only publishes holds no sender up, and its sends arrive', { tags: 'slow' }, async () => {
  const [a, b] = await membersOf(sim, ['a', 'b'])
  const publisher = await sim.join('orders', { name: 'p', packetBytes: 512, receive: false })
  const logs = [a, b].map(listen)
  for (let i = 0; i < 500; i++) await sim.until(a.send('x'.repeat(400)))
  await sim.until(publisher.send('published', { safe: true }))
  await sim.run(100)
  for (const log of logs) expect(log.filter(line => line.startsWith('p: '))).toEqual(['p: published'])
  const views: number[] = []
  publisher.on('view', view => views.push(view.members.length))
  publisher.on('message', () => expect.unreachable())
  await sim.run(100)
  expect(views).toContain(3)
})

describe('a call that does not finish for two seconds', () => {
  const seen: Waiting[] = []
  const waiting = (report: Waiting) => seen.push(report)
  beforeEach(() => {
    seen.length = 0
  })

  test('join: the group has lost its quorum', { tags: 'slow' }, async () => {
    allowWarnings('TUTTI_WAITING')
    await membersOf(sim, ['a', 'b', 'c'])
    await sim.run(1_000)
    for (const name of ['a', 'b']) sim.crash(name, { isSilent: true })
    await sim.run(2_000)
    const joining = sim.join('orders', { name: 'd', packetBytes: 512, waiting })
    joining.catch(() => {})
    await sim.run(5_000)
    expect(seen).toEqual([
      {
        call: 'join',
        reason: 'no-quorum',
        members: ['a', 'b'],
        remedy: expect.stringMatching(/a and b are missing.*`tutti reform`.*reform\(\)/),
      },
    ])
  })

  test('join: fewer members than expected', { tags: 'slow' }, async () => {
    const joining = sim.join('orders', { name: 'a', expect: 2, waiting })
    await sim.run(5_000)
    expect(seen).toMatchObject([{ call: 'join', reason: 'members', members: [] }])
    await sim.join('orders', { name: 'b' })
    await joining
  })

  test('join: answers do not arrive, as behind a firewall', { tags: 'slow' }, async () => {
    await membersOf(sim, ['a', 'b'])
    for (const name of ['a', 'b']) sim.cut(name, 'c', { unicastOnly: true })
    const joining = sim.join('orders', { name: 'c', packetBytes: 512, waiting })
    await sim.run(5_000)
    const remedy = expect.stringMatching(/may be overloaded, or a firewall may drop the answers.* 7475 to 7490/)
    expect(seen).toMatchObject([{ call: 'join', reason: 'answers', remedy }])
    sim.heal()
    await joining
  })

  test('join: full-size packets do not arrive', { tags: 'slow' }, async () => {
    await membersOf(sim, ['a', 'b'])
    sim.impair({ bytesMax: 480 }, { to: 'c' })
    const joining = sim.join('orders', { name: 'c', packetBytes: 512, waiting })
    await sim.run(5_000)
    expect(seen).toMatchObject([{ call: 'join', reason: 'packet-size', remedy: expect.stringContaining('MTU') }])
    sim.heal()
    await joining
  })

  test('an excluded member does not blame multicast once its group has ended', { tags: 'slow' }, async () => {
    allowWarnings('TUTTI_EXCLUDED')
    const [, , c] = await membersOf(sim, ['a', 'b', 'c'])
    c.on('waiting', waiting)
    for (const name of ['a', 'b']) sim.cut(name, 'c', { multicastOnly: true })
    await sim.run(12_000)
    for (const name of ['a', 'b']) sim.crash(name)
    await sim.run(6_000)
    expect(seen.map(({ reason }) => reason)).toEqual(['multicast', 'search'])
  })

  test('an excluded member: multicast does not arrive', { tags: 'slow' }, async () => {
    allowWarnings('TUTTI_EXCLUDED')
    const [, , c] = await membersOf(sim, ['a', 'b', 'c'])
    c.on('waiting', waiting)
    for (const name of ['a', 'b']) sim.cut(name, 'c', { multicastOnly: true })
    await sim.run(12_000)
    expect(seen).toMatchObject([{ call: 'join', reason: 'multicast', remedy: expect.stringContaining('tutti probe') }])
    sim.heal()
    await sim.runUntil(() => c.view.members.length === 3)
  })

  test('send and leave: with the members for which they wait', { tags: 'slow' }, async () => {
    const [a, b] = await membersOf(sim, ['a', 'b', 'c'])
    a.on('waiting', waiting)
    for (const name of ['b', 'c']) sim.crash(name, { isSilent: true })
    a.send('x').catch(() => {})
    await sim.run(4_000)
    expect(seen).toMatchObject([{ call: 'send', reason: 'no-quorum', members: ['b', 'c'] }])
    const leaving = a.leave()
    leaving.catch(() => {})
    await sim.run(4_000)
    expect(seen.at(-1)).toMatchObject({ call: 'leave', reason: 'no-quorum', members: ['b', 'c'] })
    expect(b.name).toBe('orders')
  })

  test('without any listener the process prints a warning', async () => {
    const joining = sim.join('orders', { name: 'a', expect: 2 })
    await sim.run(3_000)
    const [warning] = await warningsOf('TUTTI_WAITING')
    expect(warning).toMatch(/^group orders: join waits: the group has fewer than 2 members/)
    await sim.join('orders', { name: 'b' })
    await joining
  })
})

test('the warning about a map that no server has opened does not blame `join`', async () => {
  const site = new Site(FORMS.logs, 1)
  await site.open()
  void ReplicatedMap.open(await site.join('orders', { name: 'client', voter: false }), 'stock')
  await site.run(3_000)
  const text = 'opening a replicated state waits: no member with a log has opened the replicated state map stock'
  expect(await warningsOf('TUTTI_WAITING')).toEqual([expect.stringContaining(text)])
})
