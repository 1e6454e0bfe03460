// A server process of cluster.mjs. It broadcasts what its client says, and answers each command with its CPU time.
import { createServer } from 'node:http'
import { setTimeout } from 'node:timers/promises'
import { Server } from 'socket.io'

const { kind, port, options, rank, servers } = JSON.parse(process.argv[2])
process.on('disconnect', () => process.exit())

const { adapter, brokerMicros } = await (kind === 'tutti' ? openTutti() : openRedis())
const http = createServer()
const io = new Server(http, { adapter })
io.on('connection', socket => socket.on('say', (...args) => io.emit('say', ...args)))
while ((await io.of('/').adapter.serverCount()) < servers) await setTimeout(20)
http.listen(0, '127.0.0.1', () => process.send(http.address().port))
process.on('message', async () => {
  const { user, system } = process.cpuUsage()
  process.send(user + system + (rank === 0 && brokerMicros ? await brokerMicros() : 0))
})

async function openTutti() {
  const [{ join }, { createAdapter }] = await Promise.all([import('tutti'), import('tutti/socket.io')])
  const group = await join(`bench-${port}`, { port, interface: '127.0.0.1', expect: servers })
  return { adapter: createAdapter(group, options) }
}

async function openRedis() {
  const [{ Redis }, { createAdapter }] = await Promise.all([import('ioredis'), import('@socket.io/redis-adapter')])
  const redis = new Redis(port, '127.0.0.1')
  const brokerMicros = async () => {
    const [, system, user] = /used_cpu_sys:(\S+)\s+used_cpu_user:(\S+)/.exec(await redis.info('cpu'))
    return (Number(system) + Number(user)) * 1e6
  }
  return { adapter: createAdapter(redis, redis.duplicate()), brokerMicros }
}
