// With the option `peers`, simulated members know only the addresses that real ones would know.
import { expect, test } from 'vitest'
import { World } from '../setup/world.js'

const sizes = (world: World) => Object.values(world.groups).map(({ view }) => view.members.length)

test('members meet only once DNS lists one of them', async () => {
  const world = new World({ seed: 1, peers: true })
  await world.run(1)
  const unstick = world.dns.stick()
  await world.run(1)
  for (const name of 'ab') await world.add(name)
  await world.run(5_000)
  expect(sizes(world)).toEqual([1, 1])
  unstick()
  await world.untilOne('a', 'b')
})

test('the members of a view reach each other without DNS', async () => {
  const world = new World({ seed: 1, peers: true })
  for (const name of 'abc') await world.add(name)
  for (const name of 'abc') world.dns.unlist(name)
  await world.run(30_000)
  await world.until(world.groups.a.send('hello', { safe: true }))
  await world.run(100)
  expect(world.logs.c).toEqual(['a: hello'])
})

test('answers lag behind the records', async () => {
  const world = new World({ seed: 1, peers: true })
  await world.run(10_000)
  world.dns.lagMs = 5_000
  world.dns.list('a')
  await world.run(4_000)
  expect(world.dns.lookUp('b')).toEqual([])
  await world.run(1_000)
  expect(world.dns.lookUp('b')).toEqual([world.addresses.of('a')])
})

test('a host that moves gets another address', async () => {
  const world = new World({ seed: 1, peers: true })
  for (const name of 'abc') await world.add(name)
  const { address } = world.groups.c.self.endpoint
  world.move('c')
  await world.run(10_000)
  await world.untilOne('a', 'b', 'c')
  expect(world.groups.c.self.endpoint.address).not.toBe(address)
})

test('with `multicast: false` alone, members still find each other without DNS', async () => {
  const world = new World({ seed: 1, multicast: false }, { peers: ['10.9.9.9'] })
  world.dns.stick()
  for (const name of 'ab') await world.add(name)
  expect(sizes(world)).toEqual([2, 2])
})
