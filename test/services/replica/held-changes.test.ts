import { lock } from 'tutti/lock'
import { ReplicatedMap } from 'tutti/map'
import { expect, test } from 'vitest'
import { LOGS, PARTS, servers } from './shop.js'

/** A change moves one from the first account to the last, so a snapshot that mixes two versions has a wrong sum. */
const ACCOUNTS = {
  initial: () => Array(100_000).fill(0),
  apply(accounts, _, { reply }) {
    accounts[0]--
    reply(++accounts[accounts.length - 1])
  },
}

async function running(options = {}) {
  const world = servers(options)
  const [a, b] = await world.startAll(ACCOUNTS)
  await world.sim.run(2_000)
  const { replicas } = world.groups.b.channel('any').messaging.crashTolerant
  /** Holds b's changes back for half a second: each announcement takes 10 ms. */
  const hold = () => {
    for (let i = 0; i < 50; i++) replicas.reads.read([].values(), 100)
  }
  return { ...world, a, b, hold }
}

test('a digest or a snapshot over several turns has no change that follows its request', { tags: 'slow' }, async () => {
  const { sim, a, groups, join } = await running()
  const d = await join('d')
  await sim.run(100)
  const [verified, opened] = [groups.a.internals.verifyStates(), d.replicate('shop', ACCOUNTS)]
  const sent = [a.send(0), a.send(0)]
  for (let i = 0; i < 48; i++) sim.at(sim.nowMs + i / 20, () => sent.push(a.send(0)))
  await sim.run(1_000)
  expect(new Set([...(await verified).digests.values()].flat().map(String)).size).toBe(1)
  expect(await Promise.all(sent)).toEqual(Array.from({ length: 50 }, (_, i) => i + 1))
  const { state } = await opened
  expect([state[0], state.at(-1)]).toEqual([-50, 50])
})

test("the others' writes do not wait for held changes, but own ones, sync and locks do", async () => {
  const { sim, a, b, groups, hold } = await running()
  const map = await sim.until(ReplicatedMap.open(groups.b, 'other'))
  const written = lock(groups.a, 'till', () => sim.sleep(200).then(() => a.send(0)))
  await sim.run(50)
  const locked = lock(groups.b, 'till', () => b.state[0])
  await sim.run(50)
  hold()
  expect([await sim.until(written), b.state[0]]).toEqual([1, 0])
  const [inLock, afterSync, result] = await sim.until(
    Promise.all([locked, map.sync().then(() => b.state[0]), b.send(0)]),
  )
  expect([inLock < 0, afterSync < 0, result]).toEqual([true, true, 2])
})

test('a handler of calls runs at its place among the held changes', async () => {
  const { sim, a, b, groups, hold } = await running()
  const seen = []
  await sim.until(groups.b.answer(() => String(seen.push(b.state[0]))))
  await sim.until(groups.a.call('before', { electorateMin: 1 }))
  hold()
  await sim.until(a.send(0))
  const called = groups.a.call('between', { electorateMin: 1 })
  await sim.run(50)
  await sim.until(Promise.all([a.send(0), called]))
  expect(seen).toEqual([0, -1])
})

test.each([
  [64 << 20, true],
  [100_000, false],
])('with heldBytesMax %i, all held changes count as read: %s', { tags: 'slow' }, async (heldBytesMax, isRead) => {
  const { sim, a, b, hold } = await running({ limits: { heldBytesMax, windowBytesMax: 1 << 18 } })
  hold()
  const sent = Promise.all(Array.from({ length: 50 }, () => a.send('x'.repeat(20_000))))
  await sim.run(400)
  expect([a.state[0] === -50, b.state[0]]).toEqual([isRead, 0])
  await sim.until(sent)
  await sim.runUntil(() => b.state[0] === -50)
})

test('a member that is excluded during a hold loses none of its changes', { tags: 'slow' }, async () => {
  const { sim, a, b, groups, hold } = await running(LOGS)
  for (let i = 0; i < 20; i++) hold()
  await sim.until(a.send(0))
  await sim.run(50)
  sim.partition(['b'])
  await sim.until(a.send(0))
  sim.heal()
  expect([await sim.until(b.send(0, { id: 'last' })), groups.b.stats().exclusions]).toEqual([3, 1])
})

test("the application's long snapshot is announced, and the patience ends with it", { tags: 'slow' }, async () => {
  const { sim, startAll, start, groups, checkpoint } = servers(LOGS)
  const [a] = await startAll(PARTS)
  await sim.until(a.send(400_000))
  const unshape = sim.shape({ bytesPerMs: 1_000 }, 'd')
  const snapshot = parts => {
    sim.pause('d', 2_000)
    return PARTS.snapshot(parts)
  }
  await start('d', { ...PARTS, snapshot })
  unshape()
  await sim.run(1_000)
  await checkpoint('d')
  await sim.run(3_000)
  expect(groups.d.stats().exclusions).toBe(0)
  sim.pause('d', 2_000)
  await sim.run(3_000)
  expect(groups.d.stats().exclusions).toBe(1)
})

test('views wait with the changes, so an ephemeral entry goes with its owner', { tags: 'slow' }, async () => {
  const { sim, groups, hold } = await running()
  const [b, c] = await sim.until(Promise.all([...'bc'].map(name => ReplicatedMap.open(groups[name], 'present'))))
  await sim.until(c.set('c', 1, { ephemeral: true }).then(() => b.sync()))
  hold()
  void groups.c.leave()
  await sim.runUntil(() => groups.b.view.members.length === 2)
  expect(b.size).toBe(0)
})

test.each([
  ['without logs', {}],
  ['with logs', LOGS],
])('%s, a hold outlasts 5 MB/s and a view change, and excludes nobody', { tags: 'slow' }, async (_, options) => {
  const { sim, a, b, groups, hold } = await running(options)
  const atView: number[] = []
  groups.b.on('view', () => atView.push(b.state[0]))
  for (let i = 0; i < 6; i++) hold()
  const sent = Array.from({ length: 150 }, (_, i) => sim.sleep(10 * i).then(() => a.send('x'.repeat(50_000))))
  await sim.until(Promise.all(sent))
  sim.crash('c')
  await sim.runUntil(() => groups.a.view.members.length === 2)
  expect([b.state[0], groups.b.view.members.length]).toEqual([0, 3])
  expect(await sim.until(Promise.all([a.send(0), b.send(0)]))).toEqual(expect.arrayContaining([151, 152]))
  expect([atView.at(-1), groups.b.stats().exclusions]).toEqual([-150, 0])
})
