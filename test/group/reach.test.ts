// @module-tag slow

import type { NetworkPort } from 'tutti'
import { expect, onTestFinished, test, vi } from 'vitest'
import { SimNetworkPort } from '../../src/sim/sim-network.js'
import { viewTagOf } from '../../src/wire/header.js'
import { Simulation } from '../setup/any-hosts.js'

test('the port knows the members of a view before it gets the first message for them', async () => {
  const { prototype } = SimNetworkPort
  const { multicast } = prototype
  const reach = vi.spyOn(prototype as NetworkPort, 'reach')
  /** By view: how many members the sender's port knew when the first message left. */
  const reached = new Map<number, number>()
  vi.spyOn(prototype as NetworkPort, 'multicast').mockImplementation(function (this: NetworkPort, ...args) {
    const [bytes, offset, length, packetBytes, isData] = args
    const tag = viewTagOf(bytes, offset)
    if (isData && !reached.has(tag)) reached.set(tag, reach.mock.calls[reach.mock.contexts.lastIndexOf(this)][0].length)
    multicast.call(this, bytes, offset, length, packetBytes)
  })
  onTestFinished(() => void vi.restoreAllMocks())
  const sim = new Simulation({ seed: 1 })
  const join = (name: string) => sim.join('shop', { name, receive: false, limits: { windowBytesMax: 16_384 } })
  const sender = await sim.until(join('a'))
  await sim.until(join('b'))
  await sim.run(300)
  const joining = join('c')
  // A message that the view change interrupts begins again in the turn that installs the view.
  await sim.until(Promise.all([joining, sender.send(new Uint8Array(1_000_000), { safe: true })]))
  expect([...reached.values()]).toEqual([2, 3])
})
