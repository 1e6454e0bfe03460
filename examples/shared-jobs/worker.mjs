/**
 * Polls twelve mailboxes, spread over all workers. Start each worker with its name: node worker.mjs worker-1
 */
import { setTimeout as sleep } from 'node:timers/promises'
import { join } from 'tutti'
import { shards } from 'tutti/shards'

const group = await join('jobs', {
  name: process.argv[2],
  servers: ['worker-1', 'worker-2', 'worker-3'], // these vote, and must start; any further worker is a client
  meta: { pid: process.pid },
  leaveOn: ['SIGINT', 'SIGTERM'],
  waiting: ({ remedy }) => console.log(`waiting: ${remedy}`),
})

group.on('view', (_, { joined, departures }) => {
  for (const { name, meta } of joined) if (meta) console.log(`${name} is here, as process ${meta.pid}`)
  for (const { member, reason } of departures) if (member.meta) console.log(`${member.name} is gone: ${reason}`)
})

await shards(group, 'mailboxes', 12, async (mailbox, { signal, token }) => {
  console.log(`start mailbox ${mailbox} with the token ${token}`)
  try {
    // Fetch and store the mail here. Pass `signal` to each call, and `token` to the database.
    while (!signal.aborted) await sleep(1_000, undefined, { signal })
  } finally {
    console.log(`stop mailbox ${mailbox}`)
  }
})
