/**
 * Settings that three web servers share. A restarted one gets them from the others.
 *
 *     PORT=3000 node settings.mjs                          # in one terminal
 *     PORT=3001 node settings.mjs                          # in another one, or on another machine
 *     PORT=3002 node settings.mjs                          # the group begins once all three run
 *     curl -X PUT --data on localhost:3000/dark-mode
 *     curl localhost:3001/dark-mode
 *
 * On several machines, set TUTTI_SECRET to the same secret on each. `tutti key --secret` creates one.
 */
import { createServer } from 'node:http'
import { text } from 'node:stream/consumers'
import { join } from 'tutti'
import { ReplicatedMap } from 'tutti/map'

const group = await join('settings', {
  servers: 3,
  secret: process.env.TUTTI_SECRET,
  leaveOn: ['SIGINT', 'SIGTERM'],
})
const settings = await ReplicatedMap.open(group, 'settings')

settings.on('change', (name, value, from) => console.log(`${from.name} has set ${name} to ${value}`))

async function answer(request, response) {
  const name = request.url.slice(1)
  if (request.method === 'GET') {
    const value = settings.get(name)
    return value === undefined ? response.writeHead(404).end() : response.end(`${value}\n`)
  }
  // Without a deadline, the write would wait for as long as the other servers are missing.
  await settings.set(name, await text(request), { signal: AbortSignal.timeout(5_000) })
  response.end('saved at all servers\n')
}

const server = createServer((request, response) => {
  answer(request, response).catch(error => response.writeHead(503).end(`${error.message}\n`))
})
server.listen(Number(process.env.PORT ?? 3000), () => console.log(`settings on port ${server.address().port}`))
