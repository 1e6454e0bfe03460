// @module-tag slow

import { Simulation } from 'tutti/sim'
import { expect, test } from 'vitest'
import { PacketCensus } from '../../src/sim/packet-census.js'

test.each([
  ['multicast', true, undefined],
  ['peers and a secret', false, 'the secret of this test'],
])('with %s, the kinds of packet add up to the traffic', async (_, multicast, secret) => {
  const sim = new Simulation({ seed: 1, multicast })
  const [a] = await Promise.all([...'abc'].map(name => sim.join('g', { name, expect: 3, secret })))
  await sim.run(500)
  const census = new PacketCensus(false)
  sim.count(census)
  const { wireBytes } = sim.traffic
  const end = sim.impair({ loss: 1 }, { from: 'a', to: 'b' })
  void a.send('x')
  await sim.run(1)
  end()
  await sim.run(500)
  const kinds = census.take()
  expect([kinds.data, kinds.nack, kinds.repair].map(({ packets }) => packets)).toEqual([multicast ? 1 : 2, 1, 1])
  expect(Object.values(kinds).reduce((sum, { bytes }) => sum + bytes, 0)).toBe(sim.traffic.wireBytes - wireBytes)
})
