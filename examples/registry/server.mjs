/**
 * Web servers that find each other, and share sessions that expire unless they are used.
 *
 *     PORT=3000 node server.mjs                            # in one terminal
 *     PORT=3001 node server.mjs                            # in another one, or on another machine
 *     PORT=3002 node server.mjs                            # the group begins once all three run
 *     curl localhost:3000/services
 *     TOKEN=$(curl --data ann localhost:3000/sessions)
 *     curl localhost:3001/sessions/$TOKEN
 *
 * On several machines, set TUTTI_SECRET to the same secret on each. `tutti key --secret` creates one.
 */
import { randomUUID } from 'node:crypto'
import { once } from 'node:events'
import { createServer } from 'node:http'
import { text } from 'node:stream/consumers'
import { join } from 'tutti'
import { ReplicatedMap } from 'tutti/map'

const ttl = Number(process.env.SESSION_MS ?? 30_000)
const meta = { zone: process.env.ZONE ?? 'local' }

const group = await join('registry', {
  servers: 3,
  secret: process.env.TUTTI_SECRET,
  meta,
  leaveOn: ['SIGINT', 'SIGTERM'],
})
const services = await ReplicatedMap.open(group, 'services')
const sessions = await ReplicatedMap.open(group, 'sessions')

/** Counts a visit. Throws if the session has expired, so that a late request cannot bring the session back. */
function visit(session) {
  if (session === undefined) throw Object.assign(new Error('no such session'), { status: 401 })
  return { ...session, visits: session.visits + 1 }
}

async function answer(request) {
  const [, path, token] = request.url.split('/')
  if (path === 'services') return JSON.stringify(Object.fromEntries(services))
  if (path !== 'sessions') throw Object.assign(new Error('not found'), { status: 404 })
  // Without a quorum, these calls would wait until the other servers are back.
  const signal = AbortSignal.timeout(5_000)
  if (request.method === 'POST') {
    const token = randomUUID()
    await sessions.set(token, { user: await text(request), visits: 0 }, { ttl, signal })
    return token
  }
  // Another server may have created the session a moment ago.
  if (!sessions.has(token ?? '')) await sessions.sync({ signal })
  return JSON.stringify(await sessions.update(token ?? '', visit, { ttl, signal }))
}

const server = createServer((request, response) => {
  answer(request).then(
    body => response.end(`${body}\n`),
    error => response.writeHead(error.status ?? 503).end(`${error.message}\n`),
  )
})
await once(server.listen(Number(process.env.PORT ?? 3000)), 'listening')

const { name, endpoint } = group.self
const url = `http://${endpoint.address}:${server.address().port}`
await services.set(`api/${name}`, { url, ...group.self.meta }, { ephemeral: true })
console.log(`serving on port ${server.address().port}`)

for await (const { type, key, value, cause } of services.watch({ prefix: 'api/', initial: true }))
  console.log(type === 'set' ? `${key} is at ${value.url}` : `${key} is gone (${cause})`)
