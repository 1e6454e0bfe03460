// The adapters, at clients of dedicated servers.

import { Server } from 'socket.io'
import type { Group } from 'tutti'
import { TuttiStore } from 'tutti/rate-limit'
import { createAdapter } from 'tutti/socket.io'
import { describe, expect, test } from 'vitest'
import { adapterFactoryOf } from '../../src/services/machines/adapters.js'
import { SERVER, ServedWorld } from '../setup/served-world.js'
import { brokerAt, closeAll, Device, settle } from './mqtt-world.js'
import { MemoryClient } from './socket.io/memory-client.js'
import { settled, until } from './socket.io/world.js'

/** Each has an application use its adapter, and returns what the next application checks. */
const USES = {
  async 'a rate limit'(world: ServedWorld, group: Group) {
    const storeAt = (member: Group) => {
      const store = new TuttiStore(member, 'login')
      store.init({ windowMs: 3_600_000 })
      return store
    }
    const [store, other] = [storeAt(group), storeAt((await world.client('w')).group)]
    for (let i = 0; i < 3; i++) store.increment('ann')
    await until(world, () => other.get('ann')?.totalHits === 3)
    world.crash('w')
    return async (next: Group) => {
      const later = storeAt(next)
      await world.run(1_000)
      expect(later.increment('ann').totalHits).toBe(4)
    }
  },

  async 'a session of Socket.IO'(world: ServedWorld, group: Group) {
    const serverAt = (member: Group) => new Server({ adapter: createAdapter(member), connectionStateRecovery: {} })
    const io = serverAt(group)
    const client = new MemoryClient('ann').connect(io)
    await until(world, () => client.log.length === 1)
    io.emit('x', 1)
    await until(world, () => client.log.length === 2)
    client.loseConnection()
    await settle(world, [group])
    io.emit('x', 2)
    await settle(world, [group])
    return async (next: Group) => {
      client.connect(serverAt(next))
      await until(world, () => client.log.length === 5)
      expect(client.log.slice(3)).toEqual([['x', 2], 'recovered'])
    }
  },

  async 'a queue of MQTT'(world: ServedWorld, group: Group) {
    const broker = await settled(world, brokerAt(group))
    const [lamp, phone] = [new Device('lamp'), new Device('phone')]
    const steps = [() => lamp.connect(broker), () => lamp.subscribe('light', 1), () => lamp.cut()]
    for (const step of [...steps, () => phone.connect(broker), () => phone.publish('light', 'on', 1)]) {
      step()
      await settle(world, [group])
    }
    await until(world, () => phone.log.includes('puback'))
    await settled(world, closeAll([broker]))
    return async (next: Group) => {
      const later = await settled(world, brokerAt(next))
      lamp.connect(later)
      await until(world, () => lamp.payloads.length > 0)
      expect(lamp.payloads).toEqual(['on'])
      await settled(world, closeAll([later]))
    }
  },
}

describe.each(Object.entries(USES))('%s', { tags: 'slow' }, (_, use) => {
  test('outlasts all clients, checkpoints and a power cut', async () => {
    const world = new ServedWorld()
    await world.serve()
    const x = await world.client('x')
    await world.run(2_000)
    const check = await use(world, x.group)
    expect(await world.trims(x, 'abc')).toEqual([true, true, true])
    await world.until(x.group.leave())
    world.cutPower('a', 'b', 'c')
    await world.serve()
    await check((await world.client('y')).group)
    expect(world.warnings).toEqual([])
  })

  test('moves from embedded servers to dedicated ones', async () => {
    const world = new ServedWorld()
    const embedded = await Promise.all([...'abc'].map(name => world.spawn(name, SERVER)))
    await world.run(2_000)
    const check = await use(world, embedded[0].group)
    for (const [i, { group }] of embedded.entries()) {
      await world.until(group.leave())
      await world.serve('def'[i])
      await world.run(500)
    }
    await check((await world.client('y')).group)
  })
})

test('a window of a rate limit keeps its end through a power cut', { tags: 'slow' }, async () => {
  const world = new ServedWorld()
  await world.serve()
  const [store, other] = [
    new TuttiStore((await world.client('x')).group),
    new TuttiStore((await world.client('w')).group),
  ]
  const { resetTime } = store.increment('ann')
  await until(world, () => other.get('ann') !== undefined)
  for (const name of 'xw') world.crash(name)
  world.cutPower('a', 'b', 'c')
  await world.serve()
  const later = new TuttiStore((await world.client('y')).group)
  await world.run(1_000)
  expect([-1, 0].map(ms => later.get('ann', resetTime.getTime() + ms)?.totalHits)).toEqual([1, undefined])
})

test('a server drops the windows of a rate limit after the length that the changes state', () => {
  const origin = { token: 1n, from: { incarnation: 'a' } }
  let nowMs = 0
  const machine = adapterFactoryOf('rate limit login')({ now: () => nowMs, timeOfDay: () => nowMs })
  const windows = machine.initial()
  machine.apply(windows, { hits: [['ann', 0, 1]], windowMs: 900_000 }, origin)
  const sizes = [899_999, 900_000].map(atMs => {
    nowMs = atMs
    machine.prune(windows)
    return windows.size
  })
  expect(sizes).toEqual([1, 0])
})
