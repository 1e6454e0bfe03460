/**
 * A counter that survives a crash of all its processes. Start three of them, each in its own terminal:
 *
 *     node counter.mjs a
 *     node counter.mjs b
 *     node counter.mjs c
 *
 * Type a number to add it to the count. Kill all three, even with `kill -9`, and start them again: the count is
 * still there.
 */
import { createInterface } from 'node:readline'
import { join } from 'tutti'

const name = process.argv[2] ?? 'a'
const group = await join('counter', {
  name,
  servers: 3,
  log: { dir: `./counter-${name}` },
  leaveOn: ['SIGINT'],
})

const counter = await group.replicate('count', {
  initial: () => 0,
  apply: (count, change) => count + change,
})

console.log('count:', counter.state)
counter.on('change', () => console.log('count:', counter.state))

for await (const line of createInterface({ input: process.stdin })) {
  await counter.send(Number(line) || 1) // resolves when a quorum has the change on disk
}
await group.leave()
