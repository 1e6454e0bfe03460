import { expect, test } from 'vitest'
import { LoggedWorld } from '../../setup/logged-world.js'
import { allowWarnings } from '../../warnings/warnings.js'

test('a joiner receives the changes of a map that was not open when the checkpoint was written', {
  tags: 'slow',
}, async () => {
  const world = new LoggedWorld()
  let a = await world.spawn('a')
  for (let i = 0; i < 2; i++) {
    await world.fill(a)
    await world.until(a.group.checkpoint())
  }
  const map = await world.openMap(a)
  await world.until(map.set('apples', 3))
  map.close()
  await world.fill(a)
  await world.until(a.group.checkpoint())
  world.crash('a')
  a = await world.spawn('a')
  const b = await world.spawn('b')
  await world.until(a.group.leave())
  const c = await world.spawn('c')
  expect([...(await world.openMap(c))]).toEqual([['apples', 3]])
  expect([b.texts.length, c.texts.length]).toEqual([450, 450])
})

test('a checkpoint of a member that is behind does not replace the one that it receives', {
  tags: 'slow',
}, async () => {
  const world = new LoggedWorld()
  const [a, b, c] = await world.startThree()
  await world.confirm(a, 'one')
  const connect = world.partition(['c'])
  for (let i = 0; i < 2; i++) {
    await world.fill(a)
    for (const { group } of [a, b]) await world.until(group.checkpoint())
  }
  connect()
  await world.runUntil(() => !c.group.self.voter)
  for (let i = 0; i < 20; i++)
    await world.until(c.group.checkpoint({ data: '["one"]', index: 1 }).then(() => world.sleep(5)))
  await world.run(1_000)
  world.crash('c')
  expect((await world.restart('c'))[0].texts).toEqual(a.texts)
})

test('a joiner writes a checkpoint to its disk while the rest arrives', { tags: 'slow' }, async () => {
  const world = new LoggedWorld({ bytesPerMs: 3_000 })
  const a = await world.spawn('a')
  await world.confirm(a, 'x'.repeat(2_200_000))
  for (let i = 0; i < 2; i++) await world.until(a.group.checkpoint())
  await world.run(1_500)
  const joining = world.spawn('b')
  await world.runUntil(() => a.group.view.members.length === 2)
  await world.run(600)
  const [, part] = [...world.disk('b', 'log').files].find(([name]) => name.endsWith('.state.tmp')) ?? []
  expect(part?.length).toBeGreaterThan(1_000_000)
  const b = await joining
  await world.runUntil(() => b.texts[0] === a.texts[0])
})

test('a member ends with a clear error if `restore` throws', { tags: 'slow' }, async () => {
  allowWarnings('ERR_TUTTI_STATE')
  const world = new LoggedWorld()
  const a = await world.spawn('a')
  await world.confirm(a, 'one')
  await world.until(a.group.checkpoint())
  world.crash('a')
  const restore = () => Promise.reject(new Error('out of paper'))
  const { group, errors } = await world.spawn('a', { state: { snapshot: () => '', restore } })
  await world.until(new Promise<void>(resolve => group.on('left', resolve)))
  expect(errors).toMatchObject([{ code: 'ERR_TUTTI_STATE', message: 'state.restore failed: out of paper' }])
})

test('a damaged checkpoint is refused, and the log is not left locked', async () => {
  const world = new LoggedWorld()
  const a = await world.spawn('a')
  await world.confirm(a, 'one')
  await world.until(a.group.checkpoint())
  await world.until(a.group.leave())
  for (const [name, file] of world.disk('a', 'log').files) if (name.endsWith('.state')) file.truncate(100)
  for (let i = 0; i < 2; i++) await expect(world.spawn('a')).rejects.toMatchObject({ code: 'ERR_TUTTI_LOG_CORRUPT' })
})

test.each([-1, 1.5, 2, Number.NaN])('a checkpoint with the index %d is refused after one message', async index => {
  const world = new LoggedWorld()
  const a = await world.spawn('a')
  await world.confirm(a, 'one')
  await expect(world.until(a.group.checkpoint({ data: '', index }))).rejects.toMatchObject({ code: 'ERR_TUTTI_OPTION' })
})

test('a checkpoint that is under way when the member leaves is written', async () => {
  const world = new LoggedWorld()
  const a = await world.spawn('a')
  await world.confirm(a, 'one')
  const saved = a.group.checkpoint()
  await world.until(a.group.leave())
  expect([...world.disk('a', 'log').files.keys()].filter(name => name.endsWith('.state'))).toHaveLength(1)
  expect(await saved).toEqual({ index: 1 })
  await expect(world.until(a.group.checkpoint())).rejects.toMatchObject({ code: 'ERR_TUTTI_LEFT' })
})

test('a member that cannot read its checkpoint for a joiner ends, and another one sends it', {
  tags: 'slow',
}, async () => {
  allowWarnings('ERR_TUTTI_LOG_CORRUPT')
  const world = new LoggedWorld()
  const members = await world.startThree()
  const [a] = members
  await world.confirm(a, 'one')
  for (const { group } of [...members, ...members]) await world.until(group.checkpoint())
  for (const [name, file] of world.disk('a', 'log').files) if (name.endsWith('.state')) file.truncate(file.length - 1)
  expect((await world.restart('d'))[0].texts).toEqual(['one'])
  expect(a.errors).toMatchObject([{ code: 'ERR_TUTTI_LOG_CORRUPT' }])
})
