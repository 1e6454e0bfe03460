// @module-tag slow

import { ReplicatedMap } from 'tutti/map'
import { expect, test } from 'vitest'
import { World } from '../../setup/world.js'

const CLIENTS = ['p', 'q', 'r', 's', 't', 'u', 'v']
const SERVER = { servers: 3, witness: true, receive: true, confirm: 'majority', log: { dir: 'log' } } as const

test('clients of a group that multicasts are told if they reach only the servers, and one works', async () => {
  const world = new World({ seed: 1 }, { failureTimeoutMs: 3_000 })
  for (const name of 'abc') await world.add(name, SERVER)
  for (const from of CLIENTS) for (const to of CLIENTS) if (from !== to) world.cut(from, to)
  const wroteAtMs: Record<string, number> = {}
  const reasons: string[] = []
  async function write(name: string): Promise<void> {
    const group = await world.spawn(name, { voter: false })
    group.on('rejoining', (_, reason) => reasons.push(reason))
    const orders = await ReplicatedMap.open(group, 'orders')
    for (;;) {
      await orders.set(name, 1).then(
        () => (wroteAtMs[name] = world.nowMs),
        () => {},
      )
      await world.sleep(500)
    }
  }
  for (const name of CLIENTS) {
    void write(name)
    await world.run(100)
  }
  await world.run(25_000)
  const settled = reasons.length
  await world.run(15_000)

  expect(reasons).toEqual(Array(settled).fill('silent'))
  const [working, ...others] = CLIENTS.filter(name => wroteAtMs[name] > world.nowMs - 1_000)
  expect([working, others]).toEqual([expect.any(String), []])
  for (const name of CLIENTS.filter(name => name !== working))
    expect(world.waits[name]).toMatchObject({ reason: 'network', members: expect.arrayContaining([working]) })
})
