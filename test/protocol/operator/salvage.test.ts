import { expect, test } from 'vitest'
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
  const [first, ...later] = (await world.until(damaged.list())).filter(({ name }) => name.endsWith('.log'))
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
