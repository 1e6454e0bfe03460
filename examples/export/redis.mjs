/** Sends each line you type to the group, and exports it to the Redis stream `orders`. */
import { createInterface } from 'node:readline/promises'
import { Redis } from 'ioredis'
import { join } from 'tutti'
import { exportTo, redisStream } from 'tutti/export'

const redis = new Redis(process.env.REDIS_URL ?? 'redis://127.0.0.1:6379')
redis.on('error', error => console.error(`Redis: ${error.message}`))

const group = await join('orders', {
  name: process.argv[2],
  servers: 3,
  leaveOn: ['SIGINT', 'SIGTERM'],
  exitOnFailure: true,
})
const orders = exportTo(group, redisStream(redis, 'orders'))

group.on('message', message => console.log(`${message.from.name}: ${message.text()}`))
group.on('view', ({ members }) => console.log(`members: ${members.map(({ name }) => name).join(', ')}`))
group.on('left', () => redis.disconnect())
orders.on('failed', error => console.error(`export: ${error.message}`))

for await (const line of createInterface({ input: process.stdin })) {
  await group.send(line, { order: 'total', safe: true }) // an export needs both
}
// Write the backlog before leaving: the remaining members may lack a quorum, and could not write it then.
await orders.flush({ signal: AbortSignal.timeout(5_000) }).catch(() => console.error('Redis lacks some orders'))
await group.leave()
