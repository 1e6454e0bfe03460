import { expect, test } from 'vitest'
import { logFilesOf, replaceFile } from '../../../campaigns/damage.js'
import { reform } from '../../../src/log/reform.js'
import { salvage } from '../../../src/log/salvage.js'
import { SeededRandom } from '../../../src/sim/random.js'
import { LoggedWorld } from '../../setup/logged-world.js'

test('a salvaged map applies new writes although the records of its last ones are lost', async () => {
  const world = new LoggedWorld()
  const before = await world.spawn('a')
  const map = await world.openMap(before)
  await world.confirm(before, 'one')
  for (let i = 0; i < 20; i++) await world.until(map.set('apples', i))
  await world.until(before.group.checkpoint({ index: 1, data: '[]' }))
  world.crash('a')

  const damaged = world.disk('a', 'log').mount()
  const [first, ...later] = (await world.until(damaged.list())).filter(({ name }) => name.endsWith('.seg'))
  const bytes = Buffer.from(await world.until(damaged.read(first.name, 0, first.bytes)))
  await world.until(damaged.open(first.name, bytes.indexOf('apples')))
  for (const { name } of later) await world.until(damaged.remove(name))
  const target = world.disk('a', 'salvaged').mount()
  await world.until(salvage(damaged, target, target.timer))
  const salvaged = world.disk('a', 'salvaged').mount()
  const random = new SeededRandom(99)
  await world.until(reform(salvaged, salvaged.timer, { random: () => random.next(), timeOfDayMs: 0 }))

  const after = await world.openMap(await world.spawn('a', { log: { dir: 'salvaged' } }))
  expect(after.get('apples')).toBe(19)
  await world.until(after.set('apples', 20))
  expect(after.get('apples')).toBe(20)
  expect((await world.openMap(await world.spawn('b'))).get('apples')).toBe(20)
})

test('a history that was salvaged without its first messages is not taken for damaged, also at a joiner', {
  tags: 'slow',
}, async () => {
  const world = new LoggedWorld()
  const before = await world.spawn('a')
  for (let i = 0; i < 40; i++) await world.confirm(before, `${i}`.padEnd(200))
  world.crash('a')
  const disk = world.disk('a', 'log')
  const [first] = logFilesOf(disk)
  const bytes = Buffer.from(disk.files.get(first)!.read(0, Infinity))
  replaceFile(disk, first, bytes.subarray(0, bytes.indexOf('0    ')))
  const target = world.disk('a', 'salvaged').mount()
  await world.until(salvage(disk.mount(), target, target.timer))
  const [salvaged, random] = [world.disk('a', 'salvaged').mount(), new SeededRandom(99)]
  await world.until(reform(salvaged, salvaged.timer, { random: () => random.next(), timeOfDayMs: 0 }))

  const a = await world.spawn('a', { log: { dir: 'salvaged' } })
  await world.until((await world.spawn('b')).group.leave())
  const [b] = await world.restart('b')
  expect([b.texts, a.texts.at(-1), a.texts.length < 40]).toEqual([a.texts, before.texts.at(-1), true])
})
