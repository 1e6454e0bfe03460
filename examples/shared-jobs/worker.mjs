/**
 * Polls twelve mailboxes, spread over all machines that run this file: node worker.mjs
 */
import { setTimeout as sleep } from 'node:timers/promises'
import { join } from 'tutti'
import { shards } from 'tutti/shards'

const group = await join('jobs', {
  servers: 3, // all servers and witnesses; a majority of them must run
  meta: { pid: process.pid },
  leaveOn: ['SIGINT', 'SIGTERM'],
  waiting: ({ remedy }) => console.log(`waiting: ${remedy}`),
})
group.on('left', () => setImmediate(process.exit, 1)) // after a fatal error; a signal ends the process before this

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
