// The server of examples/production.
import { readFileSync } from 'node:fs'
import { join } from 'tutti'
import { note, watch } from './journal.mjs'

const [name, peers] = process.argv.slice(2)
const console = { log: note }

export const group = await join('orders', {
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
watch(group)
