import { expect, test } from 'vitest'
import { SeatedWorld } from '../../setup/logged-world.js'

test.each([8, 20])(
  'a server leaves gracefully while it confirms a write every %i ms',
  { tags: 'slow' },
  async intervalMs => {
    const world = new SeatedWorld()
    const [a, , c] = await world.found()
    for (let ms = 0; ms < 5_000; ms += intervalMs)
      world.at(world.nowMs + ms, () => void a.group.send('write', { durable: true }))
    // Until then, a new stream probes after each packet.
    await world.run(1_500)
    await expect(world.until(c.group.leave(), 500)).resolves.toBeUndefined()
  },
)

test('a server leaves gracefully although some of its confirmations are always in flight', {
  tags: 'slow',
}, async () => {
  const world = new SeatedWorld()
  const [a, , c] = await world.found()
  world.impair({ delayMs: [10, 10] })
  for (let ms = 0; ms < 1_000; ms += 0.9)
    world.at(world.nowMs + ms, () => void a.group.send('write', { durable: true }))
  await world.run(200)
  await expect(world.until(c.group.leave(), 500)).resolves.toBeUndefined()
})

test('a leaver waits until its last direct message has arrived', async () => {
  const world = new SeatedWorld()
  const [, b, c] = await world.found()
  const told: string[] = []
  b.group.on('told', message => told.push(message.text()))
  world.at(world.nowMs + 200, world.cut('c', 'b', { unicastOnly: true }))
  void c.group.tell('b', 'goodbye')
  await world.until(c.group.leave())
  expect(told).toEqual(['goodbye'])
})
