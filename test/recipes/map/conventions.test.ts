import { inspect } from 'node:util'
import { TopicBus } from 'tutti/bus'
import { ReplicatedMap } from 'tutti/map'
import { expect, test } from 'vitest'
import { Simulation } from '../../setup/any-hosts.js'

type Cart = { items: string[] } | undefined

async function shop() {
  const sim = new Simulation({ seed: 1 })
  const group = await sim.join('shop', { name: 'a' })
  const map = await sim.until(ReplicatedMap.open<Cart>(group, 'carts'))
  await sim.until(map.set('ann', { items: ['tea'] }))
  return { sim, group, map }
}

test('update rejects a function that changes its argument and returns nothing', async () => {
  const { sim, map } = await shop()
  const add = (cart: Cart) => void cart!.items.push('milk')
  for (const change of [add, (cart: Cart) => sim.sleep(1).then(() => add(cart))])
    await expect(sim.until(map.update('ann', change))).rejects.toMatchObject({
      code: 'ERR_TUTTI_OPTION',
      message: expect.stringMatching(/ann, but returns nothing/),
    })
  expect(map.get('ann')).toEqual({ items: ['tea'] })
})

test('update rejects a function that returns the result of `push`, but not one that counts', async () => {
  const { sim, map } = await shop()
  await expect(sim.until(map.update('ann', cart => cart.items.push('milk')))).rejects.toThrow('but returns 2')
  expect(await sim.until(map.update('ann', cart => cart.items.length))).toBe(1)
})

test('update stores undefined for a function that leaves its argument alone', async () => {
  const { sim, map } = await shop()
  for (const key of ['ann', 'bob']) await sim.until(map.update(key, () => undefined))
  expect(Object.fromEntries(map)).toStrictEqual({ ann: undefined, bob: undefined })
})

test('a map prints its entries, within the limits of inspect', async () => {
  const { sim, map } = await shop()
  expect(inspect(map)).toBe("ReplicatedMap(1) { 'ann' => { items: [ 'tea' ] } }")
  expect(inspect([map], { depth: 0 })).toBe('[ [ReplicatedMap] ]')
  await sim.until(map.set('bob', undefined))
  expect(inspect(map, { maxArrayLength: 1, depth: 0 })).toBe("ReplicatedMap(2) { 'ann' => [Object] } and 1 more")
})

test('`using` closes maps, replicas, buses and channels', async () => {
  const { sim, group, map } = await shop()
  const replica = await sim.until(group.replicate('state', { initial: () => 0, apply: () => 1 }))
  const [bus, channel] = [new TopicBus(group), group.channel('news')]
  for (const each of [map, replica, bus, channel]) each[Symbol.dispose]()
  await expect(map.clear()).rejects.toMatchObject({ code: 'ERR_TUTTI_LEFT' })
  await expect(replica.send(1)).rejects.toMatchObject({ code: 'ERR_TUTTI_LEFT' })
  expect(() => bus.subscribe('news')).toThrow('closed')
  expect(group.channel('news')).not.toBe(channel)
})
