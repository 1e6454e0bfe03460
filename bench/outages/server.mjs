// A server with a replicated map, behind as much of etcd's JSON API as the benchmark uses.
import { createServer } from 'node:http'
import { json } from 'node:stream/consumers'
import { join } from 'tutti'
import { ReplicatedMap } from 'tutti/map'

const [name, dir, port] = process.argv.slice(2)
const group = await join('bench', { name, servers: 3, log: { dir }, interface: 'eth0', leaveOn: ['SIGTERM'] })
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
