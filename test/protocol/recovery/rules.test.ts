import { beforeEach, expect, test } from 'vitest'
import { LoggedWorld } from '../../setup/logged-world.js'
import { allowWarnings } from '../../warnings/warnings.js'

allowWarnings('TUTTI_DISK')

let world: LoggedWorld
beforeEach(() => {
  world = new LoggedWorld()
})

test('no member delivers a message that may lie beyond the cut (R1, R17)', { tags: 'slow' }, async () => {
  const [a, b] = await world.startThree()
  world.partition(['a'])
  a.group.send('lost', { durable: true }).catch(() => {})
  await world.confirm(b, 'one')
  expect([a.texts, b.texts]).toEqual([[], ['one']])
})

test('a voter confirms a message of its log, not one of its window (R3)', async () => {
  const [a, b, c] = await world.startThree()
  // So b and c do not learn that the message is safe.
  world.cut('b', 'c')
  world.cut('c', 'b')
  let isConfirmed = false
  void a.group.send('one', { durable: true }).then(() => (isConfirmed = true))
  await world.run(50)
  expect([a.texts, b.texts, c.texts, isConfirmed]).toEqual([['one'], [], [], false])
  world.heal()
  await world.runUntil(() => isConfirmed)
})

test.each([1, 2, 3, 4])(
  'a member syncs its view, so it does not wait for members that have left (R8; seed %i)',
  async seed => {
    world = new LoggedWorld({ seed })
    const a = await world.spawn('a')
    await world.spawn('b')
    await world.until(a.group.leave())
    await world.run(100)
    world.cutPower('b')
    expect((await world.spawn('b')).group.view.members).toHaveLength(1)
  },
)

test('a joiner votes only when the log is on its disk (R13)', { tags: 'slow' }, async () => {
  const a = await world.spawn('a')
  await world.confirm(a, 'one')
  const joining = world.spawn('b')
  await world.runUntil(() => a.group.view.members.length === 2)
  world.stall('sync', 'b')
  expect(await world.isPending(joining)).toBe(true)
  expect(a.group.view.members.map(({ voter }) => voter)).toEqual([true, false])
})

test('a sender counts its own copy when that is on disk (R14)', async () => {
  const [a] = await world.startThree()
  world.stall('sync', 'a', 'c')
  expect(await world.isPending(a.group.send('one', { durable: true }))).toBe(true)
})

test('a founder admits no member before its first view is on disk (R15)', async () => {
  const a = await world.spawn('a')
  world.stall('sync', 'a')
  expect(await world.isPending(world.spawn('b'))).toBe(true)
  expect(a.group.view.id).toBe(1)
})

test('a joiner gives up its log only when a quorum has the new view on disk', { tags: 'slow' }, async () => {
  const [a, b] = await world.startThree()
  await world.confirm(a, 'one')
  world.crash('c')
  await world.confirm(a, 'two')
  for (const { group } of [a, a, b, b]) await world.until(group.checkpoint())
  const joining = world.spawn('c')
  await world.runUntil(() => a.group.view.members.length === 3)
  world.stall('sync', 'a', 'b')
  expect(await world.isPending(joining)).toBe(true)
  expect([...world.disk('c', 'log').files.keys()].filter(name => name.includes('.state'))).toEqual([])
})

test('a member does not restart the lineage that it has ended for another one', async () => {
  const a = await world.spawn('a')
  await world.confirm(a, 'one')
  const connect = world.partition(['a'])
  const b = await world.spawn('b')
  const sizes: number[] = []
  b.group.on('view', ({ members }) => sizes.push(members.length))
  // The admission takes longer than a restart of b alone.
  world.impair({ delayMs: [100, 100] })
  connect()
  await world.runUntil(() => b.texts.includes('one'))
  expect(sizes.filter(size => size === 1)).toHaveLength(1)
})
