// @module-tag slow

import { type IncomingMessage, request } from 'node:http'
import { text } from 'node:stream/consumers'
import { afterEach, expect, test } from 'vitest'
import { examples, killExamples } from './example.js'

const run = examples({ env: { PORT: '0' } })
afterEach(killExamples)

test('a web server accepts an order, and ends on a signal', async () => {
  const server = run('clean-shutdown/server.mjs')
  const [, port] = await server.shows(/on port (\d+)/)
  const response = await fetch(`http://127.0.0.1:${port}`, { method: 'POST', body: 'two apples' })
  expect(await response.text()).toBe('accepted\n')
  expect(await server.kill('SIGTERM')).toBe(0)
  expect(server.output).toContain(': two apples\n')
})

test('a web server answers the requests that it has accepted, and then leaves the group', async () => {
  const [server, other] = [run('clean-shutdown/server.mjs'), run('clean-shutdown/server.mjs')]
  const [[, port]] = await Promise.all([server, other].map(each => each.shows(/on port (\d+)/)))

  // The server has the first half of the order when it receives the signal.
  const order = request({ port, method: 'POST', headers: { expect: '100-continue' } })
  const answer = new Promise<IncomingMessage>((resolve, reject) => {
    order.on('response', resolve).on('error', reject)
  })
  order.flushHeaders()
  await new Promise(resolve => order.on('continue', resolve))
  order.write('two ')
  server.kill('SIGTERM')
  await expect.poll(() => fetch(`http://127.0.0.1:${port}`).catch(() => 'refused')).toBe('refused')
  order.end('apples')

  const response = await answer
  expect(await text(response)).toBe('accepted\n')
  // Otherwise the client could send more orders on this connection, and the server would have to cut it.
  expect(response.headers.connection).toBe('close')
  expect(await server.ended).toBe(0)
  await other.shows(': two apples')
  expect(await other.kill('SIGTERM')).toBe(0)
})
