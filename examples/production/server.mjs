import { readFileSync } from 'node:fs'
import { join } from 'tutti'
import { ReplicatedMap } from 'tutti/map'

const [name, peers] = process.argv.slice(2)

const group = await join('orders', {
  name, // unique in the group, and the same after a restart
  servers: 3, // any two keep the group running, and one server never acts alone
  peers, // the addresses of the hosts, because most clouds have no multicast
  secret: readFileSync('secret'), // encrypts the traffic, and keeps strangers out
  log: { dir: `data/${name}` }, // on a local disk, so that committed map writes survive a power cut
  confirm: 'majority', // a write waits for the server that orders it, and for one other server
  failureTimeoutMs: 3_000, // must be longer than any stall of your event loop
  leaveOn: ['SIGINT', 'SIGTERM'], // the others continue at once when this server stops
  waiting: ({ remedy }) => console.log(`waiting: ${remedy}`),
})
// Without this listener, an exception in another listener would crash the process.
group.on('error', error => console.error(error))
// The group has continued without this server. It rejoins by itself, and its maps catch up.
group.on('excluded', (_, reason) => console.log(`${name} was excluded (${reason}), and rejoins`))

const starts = await ReplicatedMap.open(group, 'starts')
// Without a majority a write waits, so give it a deadline. A write that times out may still be applied.
await starts.increment(name, 1, { signal: AbortSignal.timeout(10_000) })
console.log(`${name} is up, start number ${starts.get(name)}`)
