import { once } from 'node:events'
import { createServer } from 'node:http'
import { join } from 'tutti'
import { leader } from 'tutti/leader'
import { lock } from 'tutti/lock'
import { ReplicatedMap } from 'tutti/map'

const { PEERS, TUTTI_SECRET, PORT = 3000 } = process.env

const group = await join('orders', { voter: false, peers: PEERS, secret: TUTTI_SECRET, leaveOn: ['SIGINT', 'SIGTERM'] })
group.on('left', () => setImmediate(process.exit, 1)) // after a fatal error; a signal ends the process before this
const orders = await ReplicatedMap.open(group, 'orders')

leader(group, 'mailer', () => console.log('this process leads'))

async function place(item, signal) {
  const number = String(orders.size + 1) // the lock's holder sees all earlier orders
  if (!(await orders.add(number, item, { signal }))) throw new Error(`order ${number} exists`)
  return number
}

const server = createServer(({ method, url }, response) => {
  if (method !== 'POST') return response.end(JSON.stringify(Object.fromEntries(orders)))
  lock(group, 'numbers', ({ signal }) => place(url.slice(1), signal), { signal: AbortSignal.timeout(10_000) }).then(
    number => response.end(number),
    error => response.writeHead(503).end(error.message),
  )
})
await once(server.listen(Number(PORT)), 'listening')
console.log(`listening on port ${PORT}`)
