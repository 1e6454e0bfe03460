/** Sends each line you type to the group, and exports it to the subject `orders` of NATS JetStream. */
import { createInterface } from 'node:readline/promises'
import { connect } from 'nats'
import { join } from 'tutti'
import { exportTo, jetStream } from 'tutti/export'

const nats = await connect({ servers: process.env.NATS_URL ?? '127.0.0.1:4222', maxReconnectAttempts: -1 })
const { streams } = await nats.jetstreamManager()
await streams.info('ORDERS').catch(() => streams.add({ name: 'ORDERS', subjects: ['orders'] }))

const group = await join('orders', {
  name: process.argv[2],
  servers: 3,
  leaveOn: ['SIGINT', 'SIGTERM'],
  exitOnFailure: true,
})
const orders = exportTo(group, jetStream(nats.jetstream(), 'orders'))

group.on('message', message => console.log(`${message.from.name}: ${message.text()}`))
group.on('view', ({ members }) => console.log(`members: ${members.map(({ name }) => name).join(', ')}`))
group.on('left', () => nats.close())
orders.on('failed', error => console.error(`export: ${error.message}`))

for await (const line of createInterface({ input: process.stdin })) {
  await group.send(line, { order: 'total', safe: true }) // an export needs both
}
// Write the backlog before leaving: the remaining members may lack a quorum, and could not write it then.
await orders.flush({ signal: AbortSignal.timeout(5_000) }).catch(() => console.error('NATS lacks some orders'))
await group.leave()
