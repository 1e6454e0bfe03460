// @module-tag slow

import { io } from 'socket.io-client'
import { afterEach, expect, onTestFinished, test } from 'vitest'
import { balance, closeAll } from '../../integrations/socket.io/world.js'
import { freePort } from '../../ports.js'
import { examples, killExamples } from './example.js'

afterEach(killExamples)
afterEach(closeAll)

async function startTwo() {
  const join = { expect: 2, failureTimeoutMs: 10_000, port: freePort() }
  const both = [0, 1].map(() => {
    const [port, monitor] = [freePort(), freePort()]
    const env = { PORT: String(port), MONITOR_PORT: String(monitor) }
    return { port, monitor, server: examples({ join, env })('web-app/server.mjs') }
  })
  for (const { server } of both) await server.shows('listening')
  return both
}

test('both processes serve the reports, and share one rate limit', async () => {
  const [first, second] = await startTwo()
  const get = ({ port }: typeof first) => fetch(`http://127.0.0.1:${port}`)
  // These polls make too few requests to reach the limit at the second process by themselves.
  const slowly = { interval: 500, timeout: 20_000 }
  const stored = async () => Object.keys((await (await get(second)).json()) as object).length
  await expect.poll(stored, slowly).toBeGreaterThan(1)

  for (let i = 0; i < 100; i++) await (await get(first)).text()
  await expect.poll(async () => (await get(second)).status, slowly).toBe(429)
})

test('chat, job, map and monitoring share a group, and survive the stop of a server', async () => {
  const [first, second] = await startTwo()
  const balancer = await balance(first.port)
  const client = io(`http://127.0.0.1:${balancer.port}`, { transports: ['websocket'], reconnectionDelay: 20 })
  onTestFinished(() => void client.close())
  const next = (event: string) => new Promise(resolve => client.once(event, resolve))
  const times: string[] = []
  client.on('report', time => times.push(time))
  await next('report')
  expect((await fetch(`http://127.0.0.1:${first.monitor}/healthz`)).status).toBe(200)

  expect(await first.server.kill('SIGTERM')).toBe(0)
  balancer.move(second.port)
  await next('connect')
  expect(client.recovered).toBe(true)
  client.emit('say', 'hello')
  expect(await next('say')).toBe('hello')
  await next('report')
  const received = times.toSorted()
  const stored = Object.keys((await (await fetch(`http://127.0.0.1:${second.port}`)).json()) as object)
  expect(await second.server.kill('SIGTERM')).toBe(0)

  const output = first.server.output + second.server.output
  const runs = output
    .match(/(?<=report of ).*/g)!
    .filter(time => time <= received.at(-1)!)
    .sort()
  expect(stored.sort().slice(0, runs.length)).toEqual(runs)
  expect(received).toEqual(runs.filter(time => time >= received[0]))
  expect(output).not.toContain('TUTTI_BOTH_SIDES')
})
