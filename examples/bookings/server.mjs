/**
 * A booking service on three servers. An HTTP client that gets no answer can repeat its request at any server. With the
 * same idempotency key, the request takes effect only once.
 *
 *     PORT=3000 node server.mjs a        # and b and c, with other ports or on other machines
 *     curl localhost:3000/bookings -H 'Idempotency-Key: 4f1c' --data '{"guest":"ann","count":2}'
 *     curl localhost:3001/bookings/1 -H 'Idempotency-Key: 9b07' -X DELETE
 *     curl localhost:3002/seats
 *
 * The environment variable RULES sets the version of the changes that this server sends. Raise it only when all
 * servers have the code for the new version.
 *
 * On several machines, set TUTTI_SECRET to the same secret on each. `tutti key --secret` creates one.
 */
import { once } from 'node:events'
import { createServer } from 'node:http'
import { json } from 'node:stream/consumers'
import { join } from 'tutti'
import { bookings, VERSION } from './machine.mjs'

const name = process.argv[2] ?? 'a'
const version = Number(process.env.RULES ?? 1)
if (!(version >= 1 && version <= VERSION)) throw new Error(`RULES must be from 1 to ${VERSION}`)

const log = { dir: `${process.env.DATA ?? 'data'}/${name}` }
const group = await join('bookings', {
  name,
  servers: 3,
  secret: process.env.TUTTI_SECRET,
  log,
  leaveOn: ['SIGINT', 'SIGTERM'],
})
const show = await group.replicate('show', bookings)

/** Validates the input before it is sent, because a change that makes `apply` throw would throw at every server. */
async function changeOf(request) {
  const number = /^\/bookings\/(\d+)$/.exec(request.url)?.[1]
  if (request.method === 'DELETE' && number) return { op: 'cancel', number: Number(number) }
  if (request.method !== 'POST' || request.url !== '/bookings') throw httpError(404, 'not found')
  const { guest, count } = (await json(request).catch(() => null)) ?? {}
  if (typeof guest === 'string' && Number.isSafeInteger(count) && count > 0) return { op: 'book', guest, count }
  throw httpError(400, 'send JSON with a guest and a positive count')
}

async function answer(request) {
  if (request.url === '/seats') return [200, { free: show.state.free }]
  const change = { version, ...(await changeOf(request)) }
  // Without a quorum, the call would wait until the other servers are back.
  const signal = AbortSignal.timeout(10_000)
  const result = await show.send(change, { id: request.headers['idempotency-key'], signal })
  return [result.error ? 409 : 200, result]
}

const httpError = (status, message) => Object.assign(new Error(message), { status })
const failure = ({ status, code, message }) => [status ?? (code === 'ERR_TUTTI_OPTION' ? 400 : 503), { error: message }]

const server = createServer(async (request, response) => {
  const [status, body] = await answer(request).catch(failure)
  response.writeHead(status, { 'content-type': 'application/json' }).end(`${JSON.stringify(body)}\n`)
})
await once(server.listen(Number(process.env.PORT ?? 3000)), 'listening')
console.log(`serving on port ${server.address().port}`)
