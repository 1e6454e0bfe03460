// A client of `tutti serve`, as in examples/served.
import { readFileSync } from 'node:fs'
import { join } from 'tutti'
import { note, watch } from './journal.mjs'
import { work } from './tasks.mjs'

const [name, peers] = process.argv.slice(2)

const group = await join('orders', {
  name,
  voter: false,
  peers,
  secret: readFileSync('secret'),
  leaveOn: ['SIGINT', 'SIGTERM'],
  waiting: ({ remedy }) => note(`waiting: ${remedy}`),
})
watch(group)
await work(group)
