/** A client of `tutti serve` that takes orders over HTTP. It uses a map, a lock and a leader. */
import { once } from 'node:events'
import { createServer } from 'node:http'
import { join } from 'tutti'
import { leader } from 'tutti/leader'
import { lock } from 'tutti/lock'
import { ReplicatedMap } from 'tutti/map'

const { PEERS, PORT = 3000 } = process.env

const group = await join('orders', {
  voter: false, // a client: the dedicated servers vote and keep the logs
  peers: PEERS, // the hosts of the dedicated servers
  secret: process.env.TUTTI_SECRET,
  leaveOn: ['SIGINT', 'SIGTERM'],
})
const orders = await ReplicatedMap.open(group, 'orders')

leader(group, 'mailer', () => console.log('this process leads'))

async function place(item, signal) {
  const number = String(orders.size + 1) // the lock's holder sees all earlier orders
  if (!(await orders.add(number, item, { signal }))) throw new Error(`order ${number} exists`)
  return number
}

const server = createServer(({ method, url }, response) => {
  if (method !== 'POST') return response.end(`${JSON.stringify(Object.fromEntries(orders))}\n`)
  lock(group, 'numbers', ({ signal }) => place(url.slice(1), signal), { signal: AbortSignal.timeout(10_000) }).then(
    number => response.end(`${number}\n`),
    error => response.writeHead(503).end(`${error.message}\n`),
  )
})
await once(server.listen(Number(PORT)), 'listening')
console.log(`listening on port ${PORT}`)
