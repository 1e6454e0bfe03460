import { Simulation } from 'tutti/sim'
import { expect, onTestFinished, test, vi } from 'vitest'
import { SimNetworkPort } from '../../src/sim/sim-network.js'
import { viewTagOf } from '../../src/wire/header.js'

test('the port knows the members of a view before it gets the first message for them', async () => {
  const reach = vi.spyOn(SimNetworkPort.prototype, 'reach')
  const multicast = vi.spyOn(SimNetworkPort.prototype, 'multicast')
  onTestFinished(() => void vi.restoreAllMocks())
  const sim = new Simulation({ seed: 1 })
  const sender = await sim.until(sim.join('shop', { name: 'sender', receive: false }))
  const port = reach.mock.contexts[0]
  for (const size of [2, 3, 4]) {
    const joining = sim.join('shop', { name: `joiner-${size}`, receive: false })
    for (let ms = 0; ms < 1_000 && sender.view.members.length < size; ms++) {
      sender.offer(new Uint8Array(100_000))
      await sim.run(1)
    }
    await sim.until(joining)
  }
  const reachedBefore = (order: number) =>
    reach.mock.calls.findLast((_, i) => reach.mock.contexts[i] === port && reach.mock.invocationCallOrder[i] < order)!
  const sizeByView = new Map<number, number>()
  for (const [i, [bytes, offset, , , isData]] of multicast.mock.calls.entries()) {
    if (!isData || multicast.mock.contexts[i] !== port || sizeByView.has(viewTagOf(bytes, offset))) continue
    sizeByView.set(viewTagOf(bytes, offset), reachedBefore(multicast.mock.invocationCallOrder[i])[0].length)
  }
  expect([...sizeByView.values()]).toEqual([2, 3, 4])
})
