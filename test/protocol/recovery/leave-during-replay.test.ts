import { expect, test } from 'vitest'
import { LoggedWorld } from '../../setup/logged-world.js'

test('a loop that ends with its member in the middle of the replay is not followed by `recovered`', async () => {
  const world = new LoggedWorld()
  const first = await world.spawn('a', { state: undefined })
  await world.fill(first)
  await world.until(first.group.leave())
  world.crash('a')
  const group = await world.member('a', { packetBytes: 512, log: { dir: 'log' } })
  const seen: string[] = []
  const reading = (async () => {
    for await (const { type } of group) {
      if (seen.push(type) > 1) continue
      // By then, messages no longer wait for a listener.
      await world.sleep(5_000)
      await group.leave()
    }
  })()
  group.on('recovered', () => seen.push('recovered'))
  await world.until(reading)
  await world.run(1_000)
  expect(seen.length).toBeLessThan(150)
  expect(new Set(seen)).toEqual(new Set(['message']))
})
