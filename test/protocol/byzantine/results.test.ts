import { expect, test } from 'vitest'
import { BOOK, SHOP } from '../../services/replica/shop.js'
import { ByzantineWorld } from '../../setup/byzantine-world.js'

async function open(machine, names = 'abcd') {
  const world = new ByzantineWorld()
  const apps = await world.startAll(names)
  return { sim: world, copies: await Promise.all(apps.map(({ group }) => group.replicate('shop', machine))) }
}

test('each caller gets its reply, and an id is refused', { tags: 'slow' }, async () => {
  const { sim, copies } = await open(SHOP)
  const results = await sim.until(Promise.all([copies[0].send(1), copies[0].send(2), copies[1].send(101)]))
  expect(results).toEqual([{ free: 99 }, { free: 97 }, { error: 'sold out' }])
  await expect(copies[0].send(1, { id: 'x' })).rejects.toMatchObject({ code: 'ERR_TUTTI_UNSUPPORTED' })
})

test('sim.check names a shared reference, which the snapshots lose until all members have run', async () => {
  const { sim, copies } = await open(BOOK, 'abc')
  await sim.until(copies[0].send('first'))
  await sim.run(100)
  expect(sim.check()[0].what).toContain('state.byId[0][1] is a second reference')
  await sim.startAll('d')
  await sim.run(600)
  expect(sim.check()).toEqual([])
})
