// An instance of a service with a slow subscriber, handlers that take a lock, and a leader. Arguments: name and port.
import { once } from 'node:events'
import { setTimeout as sleep } from 'node:timers/promises'
import { join } from 'tutti'
import { TopicBus } from 'tutti/bus'
import { leader } from 'tutti/leader'
import { lock } from 'tutti/lock'
import { ReplicatedMap } from 'tutti/map'

const [name, port] = process.argv.slice(2)
const network = { interface: '127.0.0.1', port: Number(port), failureTimeoutMs: 3_000 }
const group = await join('shop', { name, servers: 3, leaveOn: ['SIGTERM'], ...network })
const records = await ReplicatedMap.open(group, 'records')
// Until then, the remaining instance would lose its lease and its locks if the next one left.
while (!group.hasQuorum) await once(group, 'quorum')
const bus = new TopicBus(group)

bus.subscribe(`events.${name}`, { callback: ({ data }) => sleep(10).then(() => records.set(`${name} ${data}`, true)) })
bus.respond('order', async id => {
  await sleep(25)
  return lock(group, `order ${id}`, ({ signal }) => sleep(25, name, { signal }))
})
leader(group, 'mailer', async ({ signal }) => {
  await records.set('leader', process.pid)
  while (!signal.aborted) await sleep(60_000, undefined, { signal })
})
console.log('ready')
