// A server with a replicated map, behind as much of etcd's JSON API as the benchmark uses.
import { readFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { json } from 'node:stream/consumers'
import { join } from 'tutti'
import { ReplicatedMap } from 'tutti/map'

const [name, peers, port] = process.argv.slice(2)
// The options of examples/production, and no others.
const group = await join('orders', {
  name,
  servers: 3,
  peers,
  secret: readFileSync('secret'),
  log: { dir: `data/${name}` },
  confirm: 'majority',
  failureTimeoutMs: 3_000,
  leaveOn: ['SIGINT', 'SIGTERM'],
  waiting: ({ remedy }) => console.log(`waiting: ${remedy}`),
})
group.on('error', error => console.error(error))
const map = await ReplicatedMap.open(group, 'bench')

const ROUTES = {
  '/v3/kv/put': ({ key, value }) => map.set(key, value).then(() => ({})),
  // The write makes the read linearizable, as that of etcd is.
  '/v3/kv/range': () => map.set('', '').then(() => ({ kvs: [...map.keys()].map(key => ({ key })) })),
  '/v3/maintenance/status': async () => ({ header: { member_id: name }, leader: group.leader?.name }),
}

createServer((request, response) =>
  json(request)
    .then(ROUTES[request.url])
    .then(
      result => response.end(JSON.stringify(result)),
      () => response.writeHead(503).end(),
    ),
).listen(Number(port), '127.0.0.1')
