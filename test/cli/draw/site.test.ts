import { once } from 'node:events'
import { type IncomingMessage, request } from 'node:http'
import { connect } from 'node:net'
import { text } from 'node:stream/consumers'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { PEOPLE_MAX } from '../../../src/cli/draw/board.js'
import { isAddress } from '../../../src/cli/host-header.js'
import { ownGroup } from '../pipe-process.js'
import { killAll, Whiteboard } from './whiteboard.js'

/** Requests from other web sites, and malformed ones, to a real process. */

let port: number
let whiteboard: Whiteboard
beforeAll(async () => {
  whiteboard = await Whiteboard.start('ann', [...ownGroup(), '--http-port', '0'])
  port = Number(new URL(whiteboard.url).port)
})
afterAll(killAll)

interface Sent {
  readonly method?: string
  readonly path?: string
  /** Default: this page. */
  readonly host?: string
  readonly origin?: string
  readonly body?: string
}

/** Sends a request as the page does, except for the given parts. */
async function send({ method = 'POST', path = '/changes', host = `127.0.0.1:${port}`, ...more }: Sent) {
  const { origin = `http://${host}`, body = '' } = more
  const headers = { host, ...(origin === '' ? {} : { origin }) }
  const sending = request({ host: '127.0.0.1', port, path, method, headers, agent: false }).end(body)
  const [response] = (await once(sending, 'response')) as [IncomingMessage]
  return response
}

const page = (n: number) => n.toString(16).padStart(16, '0')
const clear = JSON.stringify({ by: page(1), first: 1, changes: [{ clear: true }] })
const person = JSON.stringify({ id: page(1), name: 'ann' })

test('the page and its changes are accepted', async () => {
  const index = await send({ method: 'GET', path: '/', origin: '' })
  expect(await text(index)).toContain('<title>Whiteboard</title>')
  expect(index.headers['content-security-policy']).toContain("frame-ancestors 'none'")
  expect((await send({ body: clear })).statusCode).toBe(204)
})

describe('a request is refused', () => {
  const cases: [string, number, Sent][] = [
    ['from a site whose name points here', 403, { method: 'GET', path: '/', host: 'evil.example' }],
    ['from a site whose name points here, as a change', 403, { host: 'evil.example', body: clear }],
    ['from another site', 403, { origin: 'http://evil.example', body: clear }],
    ['from another port of this machine', 403, { origin: 'http://127.0.0.1:1', body: clear }],
    ['from a file', 403, { origin: 'null', body: clear }],
    ['without an origin', 403, { origin: '', body: clear }],
    ['if it would open a stream with GET', 404, { method: 'GET', path: '/events' }],
    ['for a file outside the page', 404, { method: 'GET', path: '/../site.js' }],
    ['with another method', 405, { method: 'PUT' }],
    ['without JSON', 400, { body: '{' }],
    ['without a change', 400, { body: '{}' }],
    ['with the body of another path', 400, { path: '/events', body: clear }],
    ['for a path that does not exist', 400, { path: '/other', body: clear }],
  ]
  test.each(cases)('%s', async (_why, status, sent) => {
    expect((await send(sent)).statusCode).toBe(status)
  })

  test('with a body that is too long', { tags: 'slow' }, async () => {
    await expect(send({ body: 'x'.repeat(8_000_000) })).rejects.toThrow()
  })
})

test('malformed HTTP, and more pages than allowed, leave the process as it is', { tags: 'slow' }, async () => {
  for (const bytes of ['\0'.repeat(100), 'POST /live HTTP/1.1\r\nHost: 127.0.0.1\r\nContent-Length: 9\r\n\r\n{']) {
    const socket = connect(port, '127.0.0.1').on('error', () => {})
    await once(socket, 'connect')
    socket.end(bytes)
  }
  const streams: IncomingMessage[] = []
  for (let n = 1; n <= PEOPLE_MAX + 1; n++) {
    const body = JSON.stringify({ id: page(n), name: `person ${n}` })
    streams.push(await send({ path: '/events', body }))
  }
  expect(streams.map(({ statusCode }) => statusCode)).toEqual([...Array(PEOPLE_MAX).fill(200), 503])
  for (const stream of streams) stream.destroy()
  await expect.poll(async () => (await send({ path: '/events', body: person })).statusCode).toBe(200)
  expect(await whiteboard.end('SIGTERM')).toBe(0)
})

test.each([
  ['127.0.0.1', true],
  ['127.0.0.1:7475', true],
  ['192.168.1.20:80', true],
  ['localhost:7475', true],
  ['[::1]:7475', true],
  ['[fe80::1]', true],
  ['', false],
  ['evil.example', false],
  ['127.0.0.1.evil.example:7475', false],
  ['localhost.evil.example', false],
  ['[evil.example]', false],
])('the host "%s" is an address: %s', (host, expected) => {
  expect(isAddress(host)).toBe(expected)
})
