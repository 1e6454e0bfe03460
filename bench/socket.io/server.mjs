// A server process of adapters.mjs. It broadcasts what its client says.
import { createServer } from 'node:http'
import { Server } from 'socket.io'

const { kind, port, servers } = JSON.parse(process.argv[2])
const http = createServer()
const io = new Server(http, { adapter: await (kind === 'tutti' ? openTutti() : openRedis()) })
io.on('connection', socket => socket.on('say', (...args) => io.emit('say', ...args)))
http.listen(0, '127.0.0.1', () => process.send(http.address().port))
process.on('disconnect', () => process.exit())

async function openTutti() {
  const [{ join }, { createAdapter }] = await Promise.all([import('tutti'), import('tutti/socket.io')])
  return createAdapter(await join(`bench-${port}`, { port, interface: '127.0.0.1', expect: servers }))
}

async function openRedis() {
  const [{ Redis }, { createAdapter }] = await Promise.all([import('ioredis'), import('@socket.io/redis-adapter')])
  const redis = new Redis(port, '127.0.0.1')
  return createAdapter(redis, redis.duplicate())
}
