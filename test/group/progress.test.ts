import { expect, test } from 'vitest'
import { membersOf, newWorld } from '../setup/world.js'

test('a slow reader counts as progress before the window opens, and a stuck one does not', {
  tags: 'slow',
}, async () => {
  const sim = newWorld()
  const [sender, reader] = await membersOf(sim, ['a', 'b'], { waiting() {}, limits: { windowBytesMax: 1_048_576 } })
  sender.on('message', () => {})
  const events = reader[Symbol.asyncIterator]()
  await sim.until(events.next())
  let sent = 0
  for (let i = 0; i < 150; i++) void sender.send(new Uint8Array(10_000)).then(() => sent++)
  await sim.run(1_000)
  const [sentBefore, progress] = [sent, sender.internals.progress]
  await reader.send('other traffic', { order: 'total' })
  await sim.run(1_000)
  expect(sender.internals.progress).toBe(progress)
  for (let i = 0; i < 10; i++) await sim.until(events.next())
  await sim.run(1_000)
  expect([sent, sender.internals.progress === progress]).toEqual([sentBefore, false])
})
