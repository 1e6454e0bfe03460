import { once } from 'node:events'
import { type IncomingMessage, request } from 'node:http'
import { connect } from 'node:net'
import { text } from 'node:stream/consumers'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import type { WebSocket } from 'ws'
import { PEOPLE_MAX } from '../../../src/cli/draw/board.js'
import { LIMITS, PAPER } from '../../../src/cli/draw/drawing.js'
import { isAddress } from '../../../src/cli/host-header.js'
import { ownGroup } from '../pipe-process.js'
import { killAll, pageId, Whiteboard } from './whiteboard.js'

/** Requests from other web sites, and malformed ones, to a real process. */

let port: number
let whiteboard: Whiteboard
beforeAll(async () => {
  whiteboard = await Whiteboard.start('ann', [...ownGroup(), '--http-port', '0'])
  port = Number(whiteboard.port)
})
afterAll(killAll)

async function send(method: string, path: string, host = `127.0.0.1:${port}`): Promise<IncomingMessage> {
  const headers = { host, origin: `http://${host}` }
  const [response] = await once(
    request({ host: '127.0.0.1', port, path, method, headers, agent: false }).end(),
    'response',
  )
  return response
}

/** Sends a request as a new page, and resolves with the answer, or with the code that has closed the connection. */
async function ask(number: number, message: string | object): Promise<string | number> {
  const socket = whiteboard.connect(number, 'ann')
  await once(socket, 'open')
  const { promise, resolve } = Promise.withResolvers<string | number>()
  socket.on('close', resolve).on('error', () => {})
  socket.on('message', data => {
    const answer = /"answer":"(\w+)"/.exec(String(data))
    if (answer) resolve(answer[1])
  })
  socket.send(typeof message === 'string' ? message : JSON.stringify(message))
  return promise.finally(() => socket.terminate())
}

const dot = { colour: 1, width: 20, points: [5, 5] }

test('the page and its changes are accepted', async () => {
  const index = await send('GET', '/')
  expect(await text(index)).toContain('<title>Whiteboard</title>')
  expect(index.headers['content-security-policy']).toContain("frame-ancestors 'none'")
  expect(await ask(1, { update: { by: pageId(1), first: 1, changes: [dot] } })).toBe('done')
  expect(await ask(1, { update: { by: pageId(1), first: 3, changes: [dot] } })).toBe('gap')
  expect(await ask(1, { clear: [[pageId(1), 2]] })).toBe('done')
})

test('the largest update is accepted', { tags: 'slow' }, async () => {
  const points = Array(LIMITS.pointsOfStroke).fill([PAPER.width, PAPER.height]).flat()
  const changes = Array(LIMITS.changes).fill({ ...dot, points })
  expect(await ask(2, { update: { by: pageId(2), first: 1, changes } })).toBe('done')
  expect(await ask(2, { clear: [[pageId(2), LIMITS.changes + 1]] })).toBe('done')
})

describe('a request is refused', () => {
  test.each([
    ['from a site whose name points here', 403, 'GET', '/', 'evil.example'],
    ['for a file outside the page', 404, 'GET', '/../site.js', undefined],
    ['with another method', 405, 'PUT', '/', undefined],
    ['for a call that does not exist', 404, 'POST', '/other', undefined],
  ])('%s', async (_why, status, method, path, host) => {
    expect((await send(method, path, host)).statusCode).toBe(status)
  })

  test.each<[string, Record<string, string>]>([
    ['a site whose name points here', { host: 'evil.example', origin: 'http://evil.example' }],
    ['another site', { origin: 'http://evil.example' }],
    ['another port of this machine', { origin: 'http://127.0.0.1:1' }],
    ['a file', { origin: 'null' }],
    ['no origin', {}],
  ])('for a WebSocket from %s', async (_why, headers) => {
    await expect(once(whiteboard.connect(1, 'ann', headers), 'open')).rejects.toThrow('403')
  })

  test('with a name that is too long', async () => {
    expect((await once(whiteboard.connect(1, 'a'.repeat(41)), 'close'))[0]).toBe(1008)
  })

  test.each([
    '{',
    'null',
    '{}',
    '{"update":{}}',
    '{"live":7}',
    '{"clear":true}',
    '{"clear":[7]}',
    '{"clear":[["a",1]]}',
  ])('with the message %s', async message => expect(await ask(1, message)).toBe(1008))

  test('with a message that is too long', { tags: 'slow' }, async () => {
    expect(await ask(1, 'x'.repeat(8_000_000))).toBeOneOf([1006, 1009])
  })
})

test('malformed HTTP, and more pages than allowed, leave the process as it is', { tags: 'slow' }, async () => {
  for (const bytes of ['\0'.repeat(100), 'POST /live HTTP/1.1\r\nHost: 127.0.0.1\r\nContent-Length: 9\r\n\r\n{']) {
    const socket = connect(port, '127.0.0.1').on('error', () => {})
    await once(socket, 'connect')
    socket.end(bytes)
  }
  const sockets: WebSocket[] = []
  for (let n = 1; n <= PEOPLE_MAX; n++) {
    sockets.push(whiteboard.connect(n, `person ${n}`))
    await once(sockets.at(-1)!, 'message')
  }
  const [, reason] = await once(whiteboard.connect(PEOPLE_MAX + 1, 'late'), 'close')
  expect(String(reason)).toBe('full')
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
