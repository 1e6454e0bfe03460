import type { Message } from 'tutti'
import { expect, test } from 'vitest'
import { World } from '../../setup/world.js'

async function servers(names: string, seed = 1): Promise<World> {
  const world = new World({ seed }, { quorumMin: 2 })
  for (const name of names) await world.add(name)
  await world.run(1_500)
  return world
}

test('a view with too few voters grants no lease, reports that, and still admits', { tags: 'slow' }, async () => {
  const world = await servers('ab')
  expect(world.leaders).toEqual(['a'])
  await world.leave('b')
  await world.run(3_000)
  expect(world.groups.a).toMatchObject({ hasQuorum: false, leader: undefined })
  expect(world.waits.a.reason).toBe('voters')
  await world.add('c')
  await world.run(1_000)
  expect(world.leaders).toEqual(['a'])
})

test.each([1, 2, 3, 4])('a fresh lineage waits for the lease of a member that is cut off (%i)', async seed => {
  const world = await servers('ab', seed)
  world.partition(['a'])
  world.crash('b')
  for (const name of 'bc') void world.spawn(name)
  await world.runUntil(() => world.groups.b?.hasQuorum || world.groups.c?.hasQuorum)
  expect(world.groups.a.hasQuorum).toBe(false)
})

test('a follower that gets a vote has served its probation already', { tags: 'slow' }, async () => {
  const world = new World({}, { quorumMin: 2, votersMax: 3 })
  for (const name of 'abcde') await world.add(name)
  await world.run(1_500)
  for (const name of 'bc') await world.leave(name)
  await world.untilOne('a', 'd', 'e')
  await world.run(600)
  expect(world.leaders).toEqual(['a'])
})

test.each([1, 2, 3])('a lease lasts while a third server comes and goes (%i)', { tags: 'slow' }, async seed => {
  const world = await servers('ab', seed)
  const changes: boolean[] = []
  for (const name of 'ab') world.groups[name].on('quorum', hasQuorum => changes.push(hasQuorum))
  for (const isSilent of [false, true]) {
    await world.add('c')
    world.crash('c', { isSilent })
    await world.untilOne('a', 'b')
  }
  await world.run(2_000)
  expect(changes).toEqual([])
})

test('tokens rise while restarts move the majority between two lineages', async () => {
  const world = await servers('ab')
  const { groups } = world
  async function tokenAt(name: string): Promise<bigint> {
    await world.runUntil(() => groups[name]?.hasQuorum)
    const channel = groups[name].channel('grants')
    const delivered = new Promise<Message>(resolve => channel.once('message', resolve))
    await world.until(channel.send('grant', { order: 'total' }))
    return (await world.until(delivered)).token!
  }
  const first = await tokenAt('a')
  world.crash('b')
  const connect = world.partition(['a'])
  for (const name of 'cb') await world.add(name)
  const second = await tokenAt('c')
  world.crash('b')
  world.partition(['c'])
  connect()
  await world.add('b')
  expect(second).toBeGreaterThan(first)
  expect(await tokenAt('a')).toBeGreaterThan(second)
})

test.each([{}, { log: { dir: 'log' } }])(
  'rolling restarts raise, keep and lower it, with %j',
  { tags: 'slow' },
  async common => {
    const world = new World({}, common)
    for (const name of 'abc') await world.add(name)
    const values: number[] = []
    for (const quorumMin of [2, undefined, 1]) {
      for (const name of 'abc') {
        await world.leave(name)
        await world.add(name, { quorumMin })
        await world.untilOne('a', 'b', 'c')
      }
      values.push(world.lastView('a').agreed.quorumMin)
    }
    expect(values).toEqual([2, 2, 1])
  },
)

test('a logged group keeps it through a full shutdown', { tags: 'slow' }, async () => {
  const world = new World({}, { log: { dir: 'log' }, quorumMin: undefined })
  for (const name of 'ab') await world.add(name, { quorumMin: 2 })
  for (const name of 'ab') world.crash(name)
  for (const name of 'ab') await world.add(name)
  await world.untilOne('a', 'b')
  await world.leave('b')
  await world.run(100)
  expect(world.lastView('a').agreed.quorumMin).toBe(2)
})
