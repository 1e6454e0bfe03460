/** A client of `tutti serve` with expiring sessions, a rate limit and Socket.IO. Run any number of them. */
import { randomUUID } from 'node:crypto'
import { fileURLToPath } from 'node:url'
import express from 'express'
import { rateLimit } from 'express-rate-limit'
import { Server } from 'socket.io'
import { join } from 'tutti'
import { ReplicatedMap } from 'tutti/map'
import { TuttiStore } from 'tutti/rate-limit'
import { createAdapter } from 'tutti/socket.io'

const { PEERS, PORT = 3000, SESSION_MS = 3_600_000 } = process.env

const group = await join('orders', {
  voter: false, // a client: the dedicated servers vote and keep the logs
  peers: PEERS, // the hosts of the dedicated servers
  secret: process.env.TUTTI_SECRET,
  leaveOn: ['SIGINT', 'SIGTERM'],
})
const logins = rateLimit({ windowMs: 900_000, limit: 5, store: new TuttiStore(group, 'login') })
const sessions = await ReplicatedMap.open(group, 'sessions')

const app = express()
app.get('/', (_, response) => response.sendFile(fileURLToPath(new URL('chat.html', import.meta.url))))
app.post('/login/:name', logins, async (request, response) => {
  const id = randomUUID()
  await sessions.set(id, request.params.name, { ttl: Number(SESSION_MS) })
  response.type('text').send(id)
})

const http = app.listen(Number(PORT), () => console.log(`listening on port ${PORT}`))
const io = new Server(http, { adapter: createAdapter(group), connectionStateRecovery: {}, transports: ['websocket'] })
io.on('connection', socket =>
  socket.on('say', (id, text) => {
    const name = typeof id === 'string' && typeof text === 'string' && sessions.get(id)
    if (name) io.emit('line', `${name}: ${text}`)
    else socket.emit('line', 'Log in first.')
  }),
)
