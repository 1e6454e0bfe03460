import { expect, test } from 'vitest'
import { TopicBus } from '../../../src/recipes/bus.js'
import { Simulation } from '../../../src/sim/simulation.js'
import { allowWarnings } from '../../warnings/warnings.js'

test("from: 'start' waits for the server with the longest history, even if another one answers first", async () => {
  const sim = new Simulation({ seed: 1 })
  const join = (name: string, options: object) => sim.launch(name, 'floor', { name, ...options })
  const serve = (name: string, keepBytes?: number) =>
    join(name, { servers: 3, log: { dir: 'log', checkpointBytes: 4_096, keepBytes } })
  const [, b] = await sim.until(Promise.all([serve('a'), serve('b', 0), serve('c', 0)]))
  const bus = new TopicBus(await sim.until(join('client', { voter: false })))
  for (let i = 0; i < 30; i++) await sim.until(bus.publish('line', { i, text: 'x'.repeat(1_000) }))
  const { value: before } = await sim.until(bus.subscribe('line', { from: 'start' })[Symbol.asyncIterator]().next())
  await sim.run(2_000)
  expect(before.data.i).toBe(0)
  expect(b.stats().history!.index).toBeGreaterThan(0)

  const disk = sim.disk('a', 'log')
  allowWarnings('TUTTI_WAITING')
  disk.hang()
  const first = bus.subscribe('line', { from: 'start' })[Symbol.asyncIterator]().next()
  await sim.run(2_000)
  disk.resume()
  expect((await sim.until(first)).value.data.i).toBe(0)
})
