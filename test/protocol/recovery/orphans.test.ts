import { once } from 'node:events'
import { beforeEach, expect, test } from 'vitest'
import { type Application, LoggedWorld } from '../../setup/logged-world.js'
import { allowWarnings } from '../../warnings/warnings.js'

allowWarnings('TUTTI_MESSAGES_REMOVED')

let world: LoggedWorld
let a: Application
let others: Application[]
beforeEach(async () => {
  world = new LoggedWorld()
  a = (await world.startThree())[0]
  await world.confirm(a, 'one')
})

/** a delivers the messages of `send`. The others lose them with their power, and continue without a. */
async function orphan(send: () => Promise<unknown>): Promise<Application> {
  const before = [...a.texts]
  await world.run(100)
  world.stall('write', 'b', 'c')
  send().catch(() => {})
  await world.run(100)
  world.partition(['a'])
  world.cutPower('b', 'c')
  others = await world.restart('b', 'c')
  const [b] = others
  await world.confirm(b, 'two')
  expect(b.texts).toEqual([...before, 'two'])
  return b
}

async function rejoin(): Promise<number> {
  world.heal()
  const [{ orphans }] = await world.until(once(a.group, 'recovered'))
  await world.run(1_000)
  return orphans
}

test('an application with orphans receives `reset`, and then the history of the group', { tags: 'slow' }, async () => {
  await orphan(() => a.group.send('lost', { durable: false }))
  expect(a.texts).toEqual(['one', 'lost'])
  expect(await rejoin()).toBe(1)
  expect(a.texts).toEqual(['one', 'two'])
})

test('a checkpoint replaces a state with orphans, without `reset`', { tags: 'slow' }, async () => {
  await world.until(a.group.checkpoint())
  a.group.removeAllListeners('reset')
  await orphan(() => a.group.send('lost', { durable: false }))
  await rejoin()
  expect([a.texts, a.errors]).toEqual([['one', 'two'], []])
})

test('a member whose state with orphans cannot be replaced ends with the remedy', { tags: 'slow' }, async () => {
  allowWarnings('ERR_TUTTI_STATE')
  a.group.removeAllListeners('reset')
  await orphan(() => a.group.send('lost', { durable: false }))
  world.heal()
  await world.until(new Promise<void>(resolve => a.group.on('left', resolve)))
  expect(a.errors).toMatchObject([
    { code: 'ERR_TUTTI_STATE', message: expect.stringContaining("listener for 'reset'") },
  ])
  expect(a.texts).toEqual(['one', 'lost'])
  expect((await world.restart('a'))[0].texts).toEqual(['one', 'two'])
})

test('no checkpoint keeps orphans, whenever the application writes it', { tags: 'slow' }, async () => {
  await orphan(() => a.group.send('lost', { durable: false }))
  world.heal()
  await world.runUntil(() => !a.group.self.voter)
  for (let i = 0; i < 100 && a.texts.includes('lost'); i++) {
    a.group.checkpoint().catch(() => {})
    await world.run(1)
  }
  await world.run(2_000)
  expect(a.texts).toEqual(['one', 'two'])
  world.crash('a')
  expect((await world.restart('a'))[0].texts).toEqual(['one', 'two'])
})

test('a member whose checkpoint has orphans receives the whole log again (R18)', { tags: 'slow' }, async () => {
  await world.until(a.group.checkpoint())
  await orphan(() => a.group.send('lost', { durable: false }))
  // This one replaces the first, and the log before it is released.
  await world.until(a.group.checkpoint())
  await rejoin()
  expect(a.texts).toEqual(['one', 'two'])
  // Only a can give the log to the next joiner.
  for (const { group } of others) await world.until(group.leave())
  expect((await world.restart('d'))[0].texts).toEqual(['one', 'two'])
})

test('a member that has trimmed its log up to a checkpoint with orphans loses no earlier message (R18)', {
  tags: 'slow',
}, async () => {
  await world.fill(a)
  await world.confirm(a, 'kept')
  const expected = [...a.texts, 'two']
  await orphan(() => a.group.send('lost', { durable: false }))
  for (let i = 0; i < 2; i++) await world.until(a.group.checkpoint())
  await world.run(500)
  await rejoin()
  expect(a.texts).toEqual(expected)
})

test('a restarted member does not replay its orphans (R10, R12)', async () => {
  await orphan(() => a.group.send('lost', { durable: false }))
  world.crash('a')
  world.heal()
  expect((await world.restart('a'))[0].texts).toEqual(['one', 'two'])
})

test('a map never shows an orphan, also if no other member has opened it', { tags: 'slow' }, async () => {
  const map = await world.openMap(a)
  await world.until(map.set('kept', 1))
  const b = await orphan(() => map.set('lost', 2))
  expect([...map.keys()]).toEqual(['kept'])
  expect(await rejoin()).toBe(0)
  await world.until(map.sync())
  expect([...map.keys()]).toEqual(['kept'])
  expect([...(await world.openMap(b)).keys()]).toEqual(['kept'])
})

test('a checkpoint at an index before removed orphans does not void the last one', { tags: 'slow' }, async () => {
  const map = await world.openMap(a)
  let index = 0
  a.group.on('message', message => {
    index = message.index!
  })
  await world.fill(a)
  const given = { index, data: JSON.stringify(a.texts) }
  await world.until(a.group.checkpoint(given))
  await world.until(map.set('kept', 1))
  const b = await orphan(() => map.set('lost', 2))
  await rejoin()
  await world.until(map.set('later', 3))
  expect(await world.until(a.group.checkpoint(given))).toEqual({ index: given.index })
  await world.run(500)
  world.crash('a')
  expect((await world.restart('a'))[0].texts).toEqual(b.texts)
})
