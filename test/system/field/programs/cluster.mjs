// Two workers of node:cluster are members, and share an HTTP port as usual. Each one names itself in what it receives: `w1 at w2`.
import cluster from 'node:cluster'
import { createServer } from 'node:http'
import { join } from 'tutti'

const SEND_MS = 300
const write = (event, fields) => console.log(JSON.stringify({ event, ...fields }))

async function work(name) {
  createServer((_, response) => response.end()).listen(8080)
  const group = await join('lab', { name, secret: process.env.TUTTI_SECRET ?? false })
  group.on('view', ({ lineage, id, members }) => write('view', { lineage, id, members }))
  group.on('message', message => write('message', { data: `${message.text()} at ${name}` }))
  group.on('error', error => {
    throw error
  })
  setInterval(() => group.offer(name), SEND_MS)
}

if (cluster.isPrimary) {
  // The primary ends with the first worker that fails.
  cluster.on('exit', () => process.exit(1))
  cluster.fork()
  cluster.fork()
} else {
  await work(`w${cluster.worker.id}`)
}
