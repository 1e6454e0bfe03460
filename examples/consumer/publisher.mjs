/** A client of `tutti serve` that publishes one order for consumer.mjs. */
import { join } from 'tutti'
import { TopicBus } from 'tutti/bus'

const group = await join('orders', {
  voter: false, // a client: it needs no disk and no open port
  peers: process.env.PEERS, // the hosts of the servers
  secret: process.env.TUTTI_SECRET,
})
const bus = new TopicBus(group)

// Without two servers this call waits, so give it a deadline. An order that times out may still arrive.
await bus.publish('orders.new', { item: process.argv[2] }, { signal: AbortSignal.timeout(10_000) })
await group.leave()
