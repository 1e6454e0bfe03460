/**
 * A web server that shuts down gracefully: it finishes its requests, leaves the group, and exits.
 *
 *     node server.mjs
 *     curl --data 'two apples' localhost:3000
 */
import { once } from 'node:events'
import { createServer } from 'node:http'
import { text } from 'node:stream/consumers'
import { join } from 'tutti'

const group = await join('orders')
group.on('message', message => console.log(`${message.from.name}: ${message.text()}`))

const server = createServer(async (request, response) => {
  let answer = 'accepted'
  try {
    await group.send(await text(request), { safe: true }) // every member has the order now
  } catch (error) {
    response.statusCode = 503
    answer = error.message
  }
  // After the signal, an HTTP client has to send its next order to another web server.
  if (!server.listening) response.setHeader('connection', 'close')
  response.end(`${answer}\n`)
})
server.listen(Number(process.env.PORT ?? 3000), () => console.log(`orders on port ${server.address().port}`))

async function stop() {
  server.close() // stops accepting connections and closes idle ones
  setTimeout(() => server.closeAllConnections(), 5_000).unref()
  await once(server, 'close')
  await group.leave()
}

// Repeating the signal stops the process immediately.
for (const signal of ['SIGINT', 'SIGTERM']) process.once(signal, stop)
