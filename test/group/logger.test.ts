import { Console } from 'node:console'
import { PassThrough } from 'node:stream'
import { Simulation } from 'tutti/sim'
import { expect, test } from 'vitest'

test("a console logs views and waits, and another member's name stays text", async () => {
  const output = new PassThrough()
  const sim = new Simulation()
  const group = await sim.join('orders', { name: 'a', logger: new Console(output), failureTimeoutMs: 10_000 })
  await sim.join('orders', { name: 'b\x1b[2J' })
  sim.crash('b\x1b[2J', { isSilent: true })
  group.send('hello', { safe: true }).catch(() => {})
  await sim.run(5_000)
  const text = String(output.read())
  expect(text).toMatch(/members: 2,[^}]+} view\n/)
  expect(text).toMatch(/} send waits.*b\[2J/)
  expect(text).not.toContain('\x1b')
})
