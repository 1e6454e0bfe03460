// @module-tag slow

import { expect, test } from 'vitest'
import { LoggedWorld } from '../../setup/logged-world.js'

test('a member that loses a merge and reads the log late has the messages of the views that it skips', async () => {
  const world = new LoggedWorld()
  const options = { name: 'b', packetBytes: 512, log: { dir: 'log' } }
  world.partition(['a'], ['b'])
  const a = await world.spawn('a')
  await world.confirm(a, 'before the merge')
  const b = await world.join('orders', options)
  const seen: string[] = []
  let resume = () => {}
  const busy = new Promise<void>(resolve => (resume = resolve))
  const reading = async () => {
    for await (const event of b) {
      if (event.type === 'merged') await busy
      seen.push(event.type === 'message' ? event.text() : event.type)
    }
  }
  void reading()
  let stayed: string[] = []
  a.group.on('view', (_, change) => {
    stayed = change.stayed.map(({ name }) => name)
  })
  world.heal()
  await world.run(5_000)
  await world.confirm(a, 'in a skipped view')
  await world.spawn('c')
  await world.run(1_000)
  resume()
  await world.run(1_000)

  expect(seen.slice(0, 7)).toEqual([
    'recovered',
    'view',
    'merged',
    'before the merge',
    'in a skipped view',
    'recovered',
    'view',
  ])
  expect(stayed).toEqual(['a', 'b', 'c'])
  expect(world.check()).toEqual([])
})
