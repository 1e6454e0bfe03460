// @module-tag slow

import { expect, test } from 'vitest'
import { Simulation } from '../../setup/any-hosts.js'

// With this jitter, a request for a confirmation sometimes overtakes the decision of its view.
test.each([1, 2, 3, 4, 5, 6])('durable sends are confirmed while views change (seed %i)', async seed => {
  const sim = new Simulation({ seed, latencyMs: [1, 20] })
  const join = async (name: string) => {
    const log = name === 'g' ? undefined : ({ dir: 'log', sync: 'never' } as const)
    return (await sim.join('g', { name, log, waiting: () => {} })).on('message', () => {})
  }
  const [sender] = [await join('a'), await join('b'), await join('c')]
  let isChanging = true
  const send = async () => {
    while (isChanging) await sender.send('x', { durable: true })
  }
  const sending = send()
  for (let i = 0; i < 3; i++) await sim.until((await join('g')).leave())
  isChanging = false
  await expect(sim.until(sending, 3_000)).resolves.toBeUndefined()
})
