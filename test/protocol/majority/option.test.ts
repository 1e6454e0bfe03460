import { beforeEach, expect, test } from 'vitest'
import { checkOptions } from '../../../src/runtime/options.js'
import { allowWarnings } from '../../warnings/warnings.js'
import { GUEST, MajorityWorld } from './world.js'

let world: MajorityWorld
beforeEach(() => {
  world = new MajorityWorld()
})

test.each([
  [{ confirm: 'most' }, "confirm must be 'all' or 'majority', not 'most'"],
  [{ log: undefined }, 'pass log, or voter: false'],
  [{ servers: undefined }, 'pass servers, or'],
  [{ log: undefined, servers: undefined, state: undefined, witness: true }, 'pass log and servers'],
])('%o is refused', async (options, text) => {
  const refusal = { code: 'ERR_TUTTI_OPTION', message: expect.stringContaining(text) }
  await expect(world.spawn('a', options)).rejects.toMatchObject(refusal)
})

test('a Byzantine member refuses it', () => {
  const byzantine = { key: '', members: { a: '', b: '', c: '', d: '' } }
  expect(() => checkOptions('api', { name: 'a', byzantine, confirm: 'majority' })).toThrow(
    "not support confirm: 'majority'",
  )
})

test('a rolling restart turns it on with the last server, and off with the first (M6)', { tags: 'slow' }, async () => {
  const members = await world.found(undefined, { confirm: 'all' })
  const guest = await world.spawn('guest', { ...GUEST, confirm: 'all' })
  const modes: string[] = []
  for (const [i, confirm] of ['majority', 'majority', 'majority', 'all'].entries()) {
    await world.until(members[i % 3].group.leave())
    await world.confirm(guest, 'without')
    const without = guest.group.view.confirm ?? 'all'
    members[i % 3] = await world.spawn('abc'[i % 3], { confirm })
    await world.confirm(guest, 'with')
    modes.push(`${without} ${guest.group.view.confirm ?? 'all'}`)
  }
  expect(modes).toEqual(['all all', 'all all', 'all majority', 'majority all'])
  expect(guest.group.stats().lagMs).toEqual({})
  await world.run(100)
  for (const { texts } of members) expect(texts).toEqual(guest.texts)
  expect(world.warnings).toEqual([])
})

test.each(['majority', undefined])('after a power cut, a laggard and one more restart with %s (M6)', async confirm => {
  const [, b] = await world.found()
  world.pause('c', 400)
  await world.confirm(b, 'x')
  world.cutPower('a', 'b', 'c')
  const members = await Promise.all([world.spawn('b'), world.spawn('c', { confirm })])
  await world.run(100)
  for (const { texts, group } of members) expect([texts, group.view.confirm]).toEqual([['x'], confirm])
})

test('a single server has it, and does not wait for its guest', { tags: 'slow' }, async () => {
  const [a] = await world.found(['a'])
  await world.spawn('guest', GUEST)
  await world.run(200)
  world.pause('guest', 400)
  expect(await world.longestWrite(a, 300)).toBeLessThan(50)
})

test('a server that lacks it for a minute is named', { tags: 'slow' }, async () => {
  allowWarnings('TUTTI_CONFIRM')
  await Promise.all([world.spawn('a'), world.spawn('b', { confirm: undefined }), world.spawn('c', { confirm: 'all' })])
  await world.run(61_000)
  expect(world.warnings).toEqual([expect.stringMatching(/^a TUTTI_CONFIRM: .* at b, c$/)])
})
