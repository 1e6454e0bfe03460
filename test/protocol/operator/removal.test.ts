import { expect, test } from 'vitest'
import { removeMember } from '../../../src/cli/operator/removal.js'
import { namesIn } from '../../setup/logged-world.js'
import { NO_LOG, OperatedWorld } from '../../setup/operated-world.js'
import { allowWarnings } from '../../warnings/warnings.js'

const PATIENT = { ...NO_LOG, failureTimeoutMs: 60_000 }
const secret = '5f0c8a1be4d7936250aa17c3e98b4d6f'

test.each([
  ['the senior', 'a', {}],
  ['a member of a closed group', 'b', { secret }],
  ['a member without a log', 'c', NO_LOG],
])('%s leaves when it is removed, learns why, and stays away', { tags: 'slow' }, async (_, name, options) => {
  allowWarnings('ERR_TUTTI_REMOVED')
  const world = new OperatedWorld({ loss: 0.05 })
  const members = await world.startAll('abc', options)
  const operator = await world.operator(options)
  expect(await world.until(removeMember(operator, name, 30_000))).toEqual({ removed: name, how: 'left' })
  await world.run(5_000)
  const [removed] = members.splice('abc'.indexOf(name), 1)
  expect(removed.errors).toMatchObject([{ code: 'ERR_TUTTI_REMOVED' }])
  expect(members.map(namesIn)).toEqual(Array(2).fill([...'abc'.replace(name, '')]))
  await world.until(members[0].group.send('on', { safe: true }))
})

test.each(['a', 'c'])(
  'the silent member %s is excluded long before the failure timeout',
  { tags: 'slow' },
  async name => {
    const world = new OperatedWorld()
    const [, b] = await world.startAll('abc', PATIENT)
    world.crash(name, { isSilent: true })
    const removed = await world.until(removeMember(await world.operator(), name, 30_000), 10_000)
    expect(removed).toEqual({ removed: name, how: 'excluded' })
    expect(namesIn(b)).toEqual([...'abc'.replace(name, '')])
    await world.until(b.group.send('on', { safe: true }), 1_000)
  },
)

test('a removal names another silent member that holds it up, and ends with the removal of that one', {
  tags: 'slow',
}, async () => {
  const world = new OperatedWorld()
  const [a] = await world.startAll('abcde', PATIENT)
  for (const name of 'de') world.crash(name, { isSilent: true })
  const operator = await world.operator()
  await expect(world.until(removeMember(operator, 'd', 5_000))).rejects.toThrow('also waits for e')
  await world.until(removeMember(operator, 'e', 30_000), 10_000)
  expect(namesIn(a)).toEqual(['a', 'b', 'c'])
})

test('a member is not removed if the group could not write without it', async () => {
  const world = new OperatedWorld()
  const [a] = await Promise.all([...'ab'].map(name => world.spawn(name, { ...NO_LOG, quorumMin: 2 })))
  await world.run(500)
  await expect(world.until(removeMember(await world.operator(), 'b', 30_000))).rejects.toMatchObject({
    code: 'ERR_TUTTI_QUORUM',
    message: expect.stringContaining('start another server first'),
  })
  expect(namesIn(a)).toEqual(['a', 'b'])
})

test('a removal refuses an unknown name, a group without a quorum, and one that does not answer', {
  tags: 'slow',
}, async () => {
  const world = new OperatedWorld()
  await world.startAll('abc')
  const operator = await world.operator()
  const remove = (name: string) => world.until(removeMember(operator, name, 30_000))
  await expect(remove('x')).rejects.toThrow("orders has no member 'x': it has a, b, c")
  world.cutPower('a', 'b')
  await world.run(3_000)
  for (const name of 'ac') await expect(remove(name)).rejects.toThrow('or run `tutti reform orders`')
  world.cutPower('c')
  await expect(remove('a')).rejects.toThrow('no member of orders answers')
})
