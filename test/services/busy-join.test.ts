// @module-tag slow

import { ReplicatedMap } from 'tutti/map'
import { expect, test } from 'vitest'
import { membersOf, newWorld } from '../setup/world.js'

const BACKLOG = 200
const limits = { windowBytesMax: 65_536 }
const state = { snapshot: () => new Uint8Array(10_000), restore() {} }

test.each([
  ['a voter', { limits }],
  ['a voter and a follower', { limits, votersMax: 3 }],
  ['no buffer for transfers', { limits: { ...limits, heldBytesMax: 0 } }],
  ['a snapshot first', { state, limits: { ...limits, heldBytesMax: 5_000 } }],
])('members join a group with a map while a sender has more waiting than its window holds: %s', async (_, options) => {
  const sim = newWorld()
  const groups = await membersOf(sim, ['a', 'b'], options)
  await sim.until((await sim.until(ReplicatedMap.open(groups[0], 'data'))).set('key', 1))
  for (const group of groups) group.on('message', () => {})
  const sends: Promise<unknown>[] = []
  const sendBacklog = () => {
    for (let i = 0; i < BACKLOG; i++) sends.push(groups[0].send(`${i}`.padEnd(1_000)))
  }
  // These sends wait for the view with the joiner, in which the sender also reports to the directory.
  const unwatch = sim.onStep('prepare', () => {
    unwatch()
    sim.at(sim.nowMs, sendBacklog)
  })

  const join = async (name: string) => {
    const group = await sim.launch(name, 'orders', { packetBytes: 512, ...options, name })
    const received: number[] = []
    group.on('message', message => received.push(Number(message.text())))
    return { received, map: await ReplicatedMap.open(group, 'data') }
  }
  const joiners = await sim.until(Promise.all(['y', 'z'].map(join)))
  await sim.until(Promise.all(sends))
  await sim.run(100)
  for (const { received, map } of joiners) {
    expect(received).toEqual([...Array(BACKLOG).keys()])
    expect(map.get('key')).toBe(1)
  }
})
