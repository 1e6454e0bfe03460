// An open member of a group without a size, which sends messages of every order and two sizes until it gets SIGUSR2.
import { subscribe } from 'node:diagnostics_channel'
import { setTimeout as delay } from 'node:timers/promises'
import { join } from 'tutti'
import { note, nowMs, record, watch } from './journal.mjs'

const PAUSE_MS = 200
const ORDERS = ['fifo', 'causal', 'total']
// These numbers have no common divisor with each other or with that of the orders, so all combinations occur.
const SAFE_EVERY = 2
const LARGE_EVERY = 5
const LARGE = '0123456789'.repeat(800)

const [name] = process.argv.slice(2)
let isSending = true
process.on('SIGUSR2', () => {
  isSending = false
})
subscribe('tutti:waiting', ({ waiting: { call, reason, remedy } }) => note(`waiting ${call} ${reason}: ${remedy}`))

const group = await join('hall', { secret: false, quorumMin: 1 })
watch(group)
group.on('message', message => {
  const [sender, sinceMs] = message.text().split(' ')
  if (message.safe) record('done', { task: `message from ${sender}`, sinceMs: Number(sinceMs) })
})
process.once('SIGTERM', async () => {
  isSending = false
  await group.leave()
  setImmediate(() => process.exit())
})

for (let n = 0; isSending; n++) {
  const data = `${name} ${nowMs()} ${n % LARGE_EVERY === 0 ? LARGE : ''}`
  // The trace has the error.
  await group.send(data, { order: ORDERS[n % ORDERS.length], safe: n % SAFE_EVERY === 0 }).catch(() => {})
  await delay(PAUSE_MS)
}
