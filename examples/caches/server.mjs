/** A web server with a cache. All web servers that run this file have the same entries in their caches. */
import { createServer } from 'node:http'
import { text } from 'node:stream/consumers'
import { Cacheable } from 'cacheable'
import { join } from 'tutti'
import { TopicBus } from 'tutti/bus'

const group = await join('shop', { leaveOn: ['SIGINT', 'SIGTERM'] })
const bus = new TopicBus(group)
const cache = bus.cacheable(new Cacheable({ ttl: '1h' }))

const server = createServer(async (request, response) => {
  if (request.method === 'PUT') await cache.set(request.url, await text(request))
  response.end(`${(await cache.get(request.url)) ?? 'not in the cache'}\n`)
})
server.listen(process.argv[2] ?? 8080, () => console.log(`http://localhost:${server.address().port}`))
