import { once } from 'node:events'
import { json } from 'node:stream/consumers'
import type { Group } from 'tutti'
import { exportTo } from 'tutti/export'
import { ReplicatedMap } from 'tutti/map'
import { beforeEach, describe, expect, test } from 'vitest'
import { newWorld } from '../setup/world.js'
import { allowWarnings, warningsOf } from '../warnings/warnings.js'

const ORDERS = ['apples', 'pears', 'figs']

let sim: ReturnType<typeof newWorld>
let orders: string[]
beforeEach(() => {
  sim = newWorld()
})

const state = {
  snapshot: () => JSON.stringify(orders),
  restore: async chunks => {
    orders = await json(chunks)
  },
}

function start(options: object = { state }): Promise<Group> {
  orders = []
  return sim.join('shop', { name: 'a', servers: 1, log: { dir: 'a' }, ...options })
}

const listen = (group: Group): Group => group.on('message', message => orders.push(message.text()))

async function restartWithOrders(options?: object): Promise<Group> {
  const group = listen(await start(options))
  for (const order of ORDERS) await sim.until(group.send(order))
  sim.crash('a')
  return start(options)
}

describe('with `state`, messages wait for their listener', () => {
  const stream = { name: 'orders', last: async () => 0n, append: async messages => messages.length }

  test.each([
    ['a listener for another event', group => group.on('excluded', () => {})],
    ['an export', group => exportTo(group, stream)],
    ['a listener that was removed', group => group.on('message', Object).off('message', Object)],
  ])('behind %s, so that no checkpoint lacks them', async (_, begin) => {
    const group = await restartWithOrders()
    begin(group)
    await sim.run(5_000)
    await sim.until(listen(group).checkpoint())
    expect(orders).toEqual(ORDERS)
    sim.crash('a')
    listen(await start())
    await sim.run(20_000)
    expect(orders).toEqual(ORDERS)
  })

  test('after a listener that takes only one of them', async () => {
    const group = await start()
    await sim.until(Promise.all(ORDERS.map(order => group.send(order))))
    const [first] = await sim.until(once(group, 'message'))
    await sim.run(2_000)
    listen(group)
    await sim.run(100)
    expect([first.text(), ...orders]).toEqual(ORDERS)
  })

  test('and are reported once if it does not come', async () => {
    const group = await restartWithOrders()
    await warningsOf('TUTTI_SLOW_READER')
    group.on('recovered', () => listen(group))
    await sim.run(30_000)
    expect(await warningsOf('TUTTI_SLOW_READER')).toEqual([expect.stringContaining("Add a listener for 'message'")])
  })
})

test('with `log` alone, a server that uses only maps is not held up by messages', async () => {
  allowWarnings('TUTTI_MESSAGES_DROPPED')
  const group = await restartWithOrders({})
  await sim.until(once(group, 'recovered'), 2_000)
  const map = await sim.until(ReplicatedMap.open(group, 'stock'))
  await sim.until(map.set('apples', 3))
  expect(map.get('apples')).toBe(3)
})
