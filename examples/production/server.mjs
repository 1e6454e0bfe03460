import { readFileSync } from 'node:fs'
import { join } from 'tutti'
import { ReplicatedMap } from 'tutti/map'

const [name, peers] = process.argv.slice(2)

const group = await join('orders', {
  name, // unique, and the same after a restart
  servers: 3, // any two keep the group going, and one never acts alone
  peers, // the hosts, because most clouds lack multicast
  secret: readFileSync('secret'), // without it, anyone on the network can read and join
  log: { dir: `data/${name}` }, // on a local disk; confirmed map writes survive a power cut
  confirm: 'majority', // a write waits for the server that orders it, and one more
  failureTimeoutMs: 3_000, // longer than any stall of your event loop
  leaveOn: ['SIGINT', 'SIGTERM'], // the others go on at once when this server stops
  waiting: ({ remedy }) => console.log(`waiting: ${remedy}`),
})
group.on('left', () => setImmediate(process.exit, 1)) // after a fatal error; a signal ends the process before this
group.on('error', error => console.error(error)) // otherwise a listener that throws ends the process

const starts = await ReplicatedMap.open(group, 'starts')
// Without a majority a write waits, so give it a deadline. One that times out may still be applied.
await starts.increment(name, 1, { signal: AbortSignal.timeout(10_000) })
console.log(`${name} is up, start number ${starts.get(name)}`)
