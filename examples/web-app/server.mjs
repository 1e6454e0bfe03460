/**
 * Express with a rate limit, Socket.IO, a cron job, a shared map and monitoring, all in one group.
 * Start it on each host: node server.mjs
 *
 * On several machines, set TUTTI_SECRET to the same secret on each. `tutti key --secret` creates one.
 */
import { once } from 'node:events'
import { createServer } from 'node:http'
import express from 'express'
import { rateLimit } from 'express-rate-limit'
import cron from 'node-cron'
import { Server } from 'socket.io'
import { join } from 'tutti'
import { ReplicatedMap } from 'tutti/map'
import { observe } from 'tutti/observe'
import { TuttiStore } from 'tutti/rate-limit'
import { runCoordinator } from 'tutti/run-once'
import { createAdapter } from 'tutti/socket.io'

const { PORT = 3000, MONITOR_PORT = 7476, NODE_APP_INSTANCE = 0, PEERS } = process.env

// The monitor listens before `join` resolves, so that it can answer health checks while the member waits.
const joining = join('web-app', {
  partition: 'continue',
  peers: PEERS,
  secret: process.env.TUTTI_SECRET,
})
const monitor = createServer(observe(joining)).listen(Number(MONITOR_PORT) + Number(NODE_APP_INSTANCE), '127.0.0.1')
const group = await joining
const reports = await ReplicatedMap.open(group, 'reports')

const app = express()
app.use(rateLimit({ windowMs: 60_000, limit: 100, store: new TuttiStore(group) }))
app.get('/', (_request, response) => response.json(Object.fromEntries(reports)))

const http = createServer(app)
const io = new Server(http, { adapter: createAdapter(group), connectionStateRecovery: {}, transports: ['websocket'] })
io.on('connection', socket => {
  socket.emit('server', group.self.name)
  socket.on('say', text => io.emit('say', text))
})
await io.sockets.adapter.serverCount() // resolves once this process has the sessions and recent broadcasts

async function report({ date }) {
  const time = date.toISOString()
  console.log(`report of ${time}`)
  const { length: online } = await io.fetchSockets()
  await reports.set(time, online)
  io.emit('report', time, online)
  if (reports.size > 3_600) await reports.delete(reports.keys().next().value)
}

// In a partition the chat continues on both sides, but the job runs only on the side with a quorum.
const coordinator = runCoordinator(group, { primaryOnly: true })
cron.setRunCoordinator(coordinator)
cron.schedule('* * * * * *', report, { name: 'report', distributed: true })

async function stop() {
  await cron.shutdown()
  await coordinator.idle() // a running job still needs the map and Socket.IO
  await io.close() // its Socket.IO clients reconnect to another process
  await group.leave()
  monitor.close().closeAllConnections()
  process.disconnect?.() // the channel to pm2 would keep the process alive
}
for (const signal of ['SIGINT', 'SIGTERM']) process.once(signal, stop)

await once(http.listen(Number(PORT)), 'listening')
console.log(`listening on port ${PORT}`)
process.send?.('ready') // pm2 may now stop the process that this one replaces
